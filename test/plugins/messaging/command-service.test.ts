import { status } from '@grpc/grpc-js'
import t from 'tap'
import { InstructionAcks } from '../../../plugins/messaging/instruction-stream.js'
import { Command, type CommandProviderInbound, CommandResponse } from '../../../src/wire/generated/command.js'
import type { StreamCall } from '../../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, wrapMessage } from '../../../src/wire/index.js'
import { command, commandResponse } from '../../messaging/fixtures.js'
import { type GrpcClient, startServer, until } from './grpc-fixture.js'

const dispatchPath = 'command.CommandService/Dispatch'

interface HandlerOptions {
  readonly clientId?: string
  readonly permits?: number
}

/** Opens a handler stream and waits for its registration to be acknowledged. */
async function handler(client: GrpcClient, { clientId = 'handler', permits = 1000 }: HandlerOptions = {}) {
  const stream = client.commandStream()
  const subscription = {
    messageId: 'm1',
    command: 'order',
    componentName: 'orders',
    clientId,
    loadFactor: 100
  }
  stream.send({ $case: 'subscribe', value: subscription }, 'm1')
  if (permits > 0) stream.send({ $case: 'flowControl', value: { clientId, permits } })
  await stream.receive(1)
  return {
    stream,
    subscription,
    commands: () => stream.received.flatMap(toCommand),
    respond: (requestId: string) => stream.sendBytes(wrapMessage(4, commandResponse(requestId)))
  }
}

function toCommand({ request }: CommandProviderInbound): Command[] {
  return request?.$case === 'command' ? [request.value] : []
}

function dispatch(client: GrpcClient, bytes: Buffer) {
  const { answer, cancel } = client.unary(dispatchPath, bytes)
  const response = answer.then(message => decodeMessage(CommandResponse, message))
  response.catch(() => {})
  return { response, cancel }
}

t.test(
  'a command reaches its handler once the registration is acknowledged, and the caller receives the response',
  async t => {
    const { connect } = await startServer(t)
    const { stream, commands, respond } = await handler(connect())
    t.match(stream.received, [{ request: { $case: 'ack', value: { instructionId: 'm1', success: true } } }])
    const { response } = dispatch(connect(), command({ id: 'c1' }))
    await until(() => commands().length === 1)
    t.match(commands(), [
      { messageIdentifier: 'c1', name: 'order', payload: { data: Buffer.from('payload') } }
    ])
    t.equal(stream.received[1]?.instructionId, '')
    respond('c1')
    t.match(await response, {
      requestIdentifier: 'c1',
      errorCode: '',
      payload: { data: Buffer.from('answer to c1') }
    })
  }
)

t.test('without a handler the call succeeds, and the response has an error code', async t => {
  const { connect } = await startServer(t)
  const { response } = dispatch(connect(), command({ id: 'c1' }))
  t.match(await response, {
    errorCode: 'AXONIQ-4000',
    errorMessage: { message: 'No Handler for command: order' }
  })
})

t.test('an unknown context and a malformed command fail the call', async t => {
  const { connect } = await startServer(t)
  const nowhere = connect('nowhere')
  await t.rejects(dispatch(nowhere, command()).response, { code: status.NOT_FOUND })
  const stream = nowhere.commandStream()
  t.match(await stream.ended(), { code: status.NOT_FOUND, errorCode: 'AXONIQ-1302' })
  await t.rejects(dispatch(connect(), Buffer.from([0x0a, 0x7f])).response, { code: status.CANCELLED })
})

t.test('a command is not sent to handlers in another context', async t => {
  const { connect } = await startServer(t)
  await handler(connect('other'))
  t.match(await dispatch(connect(), command()).response, { errorCode: 'AXONIQ-4000' })
})

t.test('instructions with an id are acknowledged in order, and those without one are not', async t => {
  const { connect } = await startServer(t)
  const { stream, subscription } = await handler(connect())
  stream.send({ $case: 'unsubscribe', value: subscription })
  for (let number = 0; number < 50; number++) {
    stream.send({ $case: number % 2 === 0 ? 'subscribe' : 'unsubscribe', value: subscription }, `i${number}`)
  }
  stream.send({ $case: 'flowControl', value: { clientId: 'handler', permits: 1 } }, 'permits')
  stream.send({ $case: 'ack', value: { instructionId: 'x', success: true, error: undefined } }, 'acked')
  const received = await stream.receive(53)
  t.same(
    received.slice(1).map(({ request }) => request?.$case === 'ack' && request.value.instructionId),
    [...Array.from({ length: 50 }, (_, number) => `i${number}`), 'permits', 'acked']
  )
})

t.test('an unknown instruction is rejected with AXONIQ-1002, and the stream stays open', async t => {
  const { connect } = await startServer(t)
  const { stream, commands, respond } = await handler(connect())
  const newer = Buffer.concat([wrapMessage(9, Buffer.from([8, 1])), wrapMessage(6, Buffer.from('new'))])
  stream.sendBytes(wrapMessage(9, Buffer.from([8, 1])))
  stream.sendBytes(newer)
  stream.send(undefined, 'empty')
  const received = await stream.receive(3)
  t.match(received.slice(1), [
    {
      request: {
        $case: 'ack',
        value: {
          instructionId: 'new',
          success: false,
          error: { errorCode: 'AXONIQ-1002', location: 'node-1', details: [/does not support/] }
        }
      }
    },
    { request: { value: { instructionId: 'empty', success: false } } }
  ])
  const { response } = dispatch(connect(), command({ id: 'c1' }))
  await until(() => commands().length === 1)
  respond('c1')
  t.match(await response, { errorCode: '' })
})

t.test('a malformed message is logged and rejected in its ack, and the stream stays open', async t => {
  const { connect, log } = await startServer(t)
  const { stream, commands, respond } = await handler(connect())
  stream.sendBytes(Buffer.from([0x0a, 0x7f]))
  stream.sendBytes(wrapMessage(4, Buffer.from([0x0a, 0x7f])))
  stream.sendBytes(wrapMessage(1, Buffer.from([0x0a, 0x7f]), { field: 6, value: 'broken' }))
  const { response } = dispatch(connect(), command({ id: 'c1' }))
  await until(() => commands().length === 1)
  const acks = (await stream.receive(3))
    .map(({ request }) => request)
    .filter(request => request?.$case === 'ack')
  t.match(acks[1], {
    $case: 'ack',
    value: {
      instructionId: 'broken',
      success: false,
      error: { errorCode: 'AXONIQ-0001', location: 'node-1' }
    }
  })
  respond('c1')
  t.match(await response, { errorCode: '' })
  t.equal(log.lines.filter(line => line.includes('failed to process a message')).length, 3)
})

t.test('a half-close ends the stream normally, and fails its outstanding commands', async t => {
  const { connect, messaging } = await startServer(t)
  const { stream, commands } = await handler(connect())
  const { response } = dispatch(connect(), command())
  await until(() => commands().length === 1)
  stream.call.end()
  t.match(await response, {
    errorCode: 'AXONIQ-4001',
    errorMessage: { message: /handler.*closed by the client/ }
  })
  t.match(await stream.ended(), { code: status.OK })
  t.same([...messaging.commands.registrations('default')], [])
})

t.test('after a broken connection, waiting commands go to another handler', async t => {
  const { connect, connectByWire } = await startServer(t)
  const leaving = await connectByWire()
  const first = await handler(leaving.client, { clientId: 'first', permits: 1 })
  const caller = connect()
  const responses = [dispatch(caller, command({ id: 'c1' })).response]
  await until(() => first.commands().length === 1)
  responses.push(dispatch(caller, command({ id: 'c2' })).response)
  const second = await handler(connect(), { clientId: 'second' })
  leaving.cut()
  t.match(await responses[0], { errorCode: 'AXONIQ-4001', errorMessage: { message: /connection lost/ } })
  await until(() => second.commands().length === 1)
  second.respond('c2')
  t.match(await responses[1], { errorCode: '', requestIdentifier: 'c2' })
})

t.test('commands in progress complete while their handler disconnects gracefully', async t => {
  const { connect } = await startServer(t)
  const { stream, subscription, commands, respond } = await handler(connect())
  const caller = connect()
  const responses = Array.from({ length: 10 }, () => dispatch(caller, command()).response)
  await until(() => commands().length === 10)
  stream.send({ $case: 'unsubscribe', value: subscription }, 'u1')
  await stream.receive(12)
  for (const { messageIdentifier } of commands()) respond(messageIdentifier)
  stream.call.end()
  for (const response of await Promise.all(responses)) t.equal(response.errorCode, '')
})

t.test('a queued command is removed when its caller cancels', async t => {
  const { connect, messaging } = await startServer(t)
  const { stream, commands } = await handler(connect(), { permits: 0 })
  const { response, cancel } = dispatch(connect(), command())
  await until(() => messaging.commands.inProgress === 1)
  cancel()
  await t.rejects(response, { code: status.CANCELLED })
  await until(() => messaging.commands.inProgress === 0)
  stream.send({ $case: 'flowControl', value: { clientId: 'handler', permits: 5 } }, 'after')
  await stream.receive(2)
  t.same(commands(), [])
})

t.test('commands for a handler that does not read wait in its queue, and none is lost', async t => {
  const { connect, messaging } = await startServer(t)
  const { stream, commands } = await handler(connect(), { permits: 100_000 })
  stream.call.pause()
  const caller = connect()
  const template = decodeMessage(Command, command())
  const data = Buffer.alloc(50_000, 1)
  const count = 300
  for (let number = 0; number < count; number++) {
    const payload = { type: 'Large', revision: '', data }
    dispatch(caller, encodeMessage(Command, { ...template, messageIdentifier: `c${number}`, payload }))
  }
  await until(() => messaging.commands.inProgress === count)
  const [registered] = messaging.commands.handlers()
  t.ok(
    registered!.queue.waiting > count / 2,
    `most wait in the queue: ${registered!.queue.waiting} of ${count}`
  )
  stream.call.resume()
  await until(() => commands().length === count)
  t.equal(new Set(commands().map(({ messageIdentifier }) => messageIdentifier)).size, count)
})

t.test('a client that does not read its acks is paused until it does', async t => {
  let isWritable = true
  let written = 0
  const flowCalls: string[] = []
  const call = {
    write: () => {
      written++
      return isWritable
    },
    pause: () => flowCalls.push('pause'),
    resume: () => flowCalls.push('resume')
  }
  const acks = new InstructionAcks(call as unknown as StreamCall, 1, 'node-1')
  const acknowledge = (count: number) => {
    for (let number = 0; number < count; number++) acks.send(`i${number}`)
  }
  acknowledge(5000)
  t.same(flowCalls, [], 'there is no limit while the transport accepts acks')
  isWritable = false
  acknowledge(999)
  t.same(flowCalls, [])
  acknowledge(1)
  t.same(flowCalls, ['pause'])
  acknowledge(3)
  t.equal(written, 6003, 'instructions that were already read are still acknowledged')
  isWritable = true
  acks.resume()
  t.same(flowCalls, ['pause', 'resume'])
  acknowledge(5000)
  acks.resume()
  t.same(flowCalls, ['pause', 'resume'])
})
