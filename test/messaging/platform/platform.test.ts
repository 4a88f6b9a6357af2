import t from 'tap'
import {
  supportsHeartbeats,
  supportsInstructionResults
} from '../../../src/messaging/platform/client-version.js'
import { CommandResponses, command, commandResponse, FakeStream, messagingWith } from '../fixtures.js'
import { ack, connect, info, processor } from '../platform-fixtures.js'

t.test("a client's version determines whether it supports heartbeats and reports results", async t => {
  for (const version of [
    '4.2.1',
    '4.2.10',
    '4.3',
    '4.3.0',
    '4.6',
    '4.10.2-SNAPSHOT',
    '5',
    '6.1',
    '2025.2.1'
  ]) {
    t.equal(supportsHeartbeats(version), true, `${version} supports heartbeats`)
  }
  for (const version of ['', 'unknown', '4.2', '4.2.0', '4.1.9', '3.9', '4']) {
    t.equal(supportsHeartbeats(version), false, `${version} does not support heartbeats`)
  }
  for (const version of ['4.6', '4.6.0', '4.6.0+myelin-client.1.0.0', '4.7', '5.0', '2025.2.1'])
    t.equal(supportsInstructionResults(version), true, version)
  for (const version of ['', 'x', '4.5.9', '4', '3.9'])
    t.equal(supportsInstructionResults(version), false, version)
})

t.test('a platform stream', async t => {
  t.test('ignores everything before the first register, and any second register', async t => {
    const { messaging } = messagingWith()
    const out = new FakeStream()
    const session = messaging.platform.openStream('default', out)
    session.heartbeat()
    session.processorInfo(info('p'))
    session.subscribeTopology()
    session.ack(ack('x'))
    session.result(ack('x'))
    t.equal(session.lastHeartbeatMs, undefined)
    t.same(await messaging.processors.list(), [])
    t.same(out.written, [])
    session.register({ clientId: 'a', componentName: 'c', tags: new Map(), version: '' })
    session.register({ clientId: 'b', componentName: 'c', tags: new Map(), version: '' })
    t.match([...messaging.clients.all()], [{ clientId: 'a', context: 'default' }])
  })

  t.test('a newer stream of the same client does not end the older one', async t => {
    const { messaging } = messagingWith()
    const old = connect(messaging)
    connect(messaging)
    t.equal(old.out.ended, 'open')
    t.equal(messaging.clients.streams({ context: 'default', clientId: 'client' }).size, 2)
    old.session.terminate('closed by the client')
    t.equal(old.out.ended, 'ended')
    t.equal(messaging.clients.streams({ context: 'default', clientId: 'client' }).size, 1)
  })

  t.test('when it ends, its processors are removed and its pending instructions fail', async t => {
    const { messaging } = messagingWith()
    const { session } = connect(messaging)
    session.processorInfo(info('p'))
    const pausing = messaging.processors.pause(processor)
    await new Promise(setImmediate)
    session.close('connection lost')
    await t.rejects(pausing, { code: 'AXONIQ-6001' })
    t.same(await messaging.processors.list(), [])
    t.equal(messaging.clients.size, 0)
  })

  t.test('an instruction to a client that has disconnected fails', async t => {
    const { messaging } = messagingWith()
    const { session } = connect(messaging)
    const client = session.client!
    session.close('connection lost')
    const request = { $case: 'pauseEventProcessor' as const, value: { processorName: 'p' } }
    await t.rejects(messaging.platform.instruct([client.streamId], request), { code: 'AXONIQ-6001' })
  })

  t.test("when it ends, the client's handlers stay registered", async t => {
    const { messaging } = messagingWith()
    const { session } = connect(messaging)
    const handler = new FakeStream()
    const stream = messaging.commands.openHandlerStream('default', handler)
    stream.subscribe({ name: 'order', clientId: 'client', componentName: 'orders', loadFactor: 0 })
    session.close('connection lost')
    t.equal(handler.ended, 'open')
    t.equal([...messaging.commands.registrations('default')].length, 1)
  })

  t.test('fails when its context is removed, and with AXONIQ-1400 when the node stops', async t => {
    const { messaging } = messagingWith()
    const one = connect(messaging)
    const other = connect(messaging, { context: 'other' })
    messaging.closeContext('default')
    t.same([one.out.ended, other.out.ended], ['failed', 'open'])
    messaging.stop()
    t.match(other.out.error, { code: 'AXONIQ-1400' })
    t.equal(messaging.clients.size, 0)
  })
})

t.test('a reconnect request is sent on every stream of the client', async t => {
  const { messaging } = messagingWith()
  const asked: string[] = []
  messaging.platform.addListener({
    reconnectRequested: ({ context }, reason) => asked.push(`${context} ${reason}`)
  })
  const one = connect(messaging)
  const two = connect(messaging, { context: 'other' })
  const unknownClient = connect(messaging, { clientId: 'stranger' })
  t.equal(messaging.platform.requestReconnect('client', 'operator'), true)
  t.match(one.out.instructions(), [{ request: { $case: 'requestReconnect' } }])
  t.equal(two.out.written.length, 1)
  t.equal(unknownClient.out.written.length, 0)
  t.equal(messaging.platform.requestReconnect('nobody', 'operator'), false)
  t.same(asked, ['default operator', 'other operator'])
})

t.test("a client's timers are removed when its last stream closes", async t => {
  const { messaging } = messagingWith()
  const client = connect(messaging, { clientId: 'handler' })
  const stream = messaging.commands.openHandlerStream('default', new FakeStream())
  stream.subscribe({ name: 'order', clientId: 'handler', componentName: 'orders', loadFactor: 0 })
  stream.addPermits('handler', 5)
  messaging.commands.context('default').dispatch(command({ id: 'c1' }), new CommandResponses().reply)
  stream.respond(commandResponse('c1'))
  t.equal([...messaging.commands.stats.timers.values()].length, 1)
  client.session.close('gone')
  t.equal([...messaging.commands.stats.timers.values()].length, 0)
})
