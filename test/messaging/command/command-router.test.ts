import t from 'tap'
import { Command, CommandProviderInbound } from '../../../src/wire/generated/command.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { dispatchMany, handler } from '../command-fixtures.js'
import { CommandResponses, command, commandResponse, messagingWith } from '../fixtures.js'

t.test('delivery of commands and responses', async t => {
  t.test('a command reaches its handler unchanged, including unknown fields', async t => {
    const { messaging } = messagingWith()
    const { out, stream } = handler(messaging.commands)
    const responses = new CommandResponses()
    const sent = Buffer.concat([command({ id: 'c1' }), Buffer.from([0xa2, 0x06, 3, 1, 2, 3])])
    messaging.commands.context('default').dispatch(sent, responses.reply)
    const [received] = out.written
    t.ok(received?.includes(sent), 'the bytes are copied, not re-encoded')
    const envelope = decodeMessage(CommandProviderInbound, received!)
    t.equal(envelope.instructionId, '', 'the envelope has no instruction id')
    t.same(responses.bytes, [])
    const response = commandResponse('c1')
    stream.respond(response)
    t.equal(responses.bytes[0], response, 'the response is forwarded unchanged')
    t.equal(messaging.commands.inProgress, 0)
  })

  t.test("a handler's error response reaches the caller unchanged", async t => {
    const { messaging } = messagingWith()
    const { stream } = handler(messaging.commands)
    const responses = new CommandResponses()
    messaging.commands.context('default').dispatch(command({ id: 'c1' }), responses.reply)
    const response = commandResponse('c1', 'AXONIQ-4002')
    stream.respond(response)
    t.equal(responses.bytes[0], response)
    t.equal(messaging.commands.stats.handlerErrors, 1)
  })

  t.test('a response to an unknown or completed command is dropped', async t => {
    const { messaging } = messagingWith()
    const { stream } = handler(messaging.commands)
    const responses = new CommandResponses()
    messaging.commands.context('default').dispatch(command({ id: 'c1' }), responses.reply)
    stream.respond(commandResponse('unknown'))
    stream.respond(commandResponse('c1'))
    stream.respond(commandResponse('c1'))
    t.equal(responses.bytes.length, 1)
    t.equal(messaging.commands.stats.lateResponses, 2)
  })

  t.test(
    "a response is accepted on any stream of the command's context, but not from another context",
    async t => {
      const { messaging } = messagingWith()
      handler(messaging.commands)
      const foreign = handler(messaging.commands, { context: 'other' })
      const second = handler(messaging.commands, { names: ['something else'] })
      const responses = new CommandResponses()
      messaging.commands.context('default').dispatch(command({ id: 'c1' }), responses.reply)
      foreign.stream.respond(commandResponse('c1'))
      t.equal(responses.bytes.length, 0)
      second.stream.respond(commandResponse('c1'))
      t.equal(responses.bytes.length, 1)
    }
  )

  t.test('a command is delivered only once there are permits, and permits accumulate', async t => {
    const { messaging } = messagingWith()
    const { out, stream } = handler(messaging.commands, { permits: 0 })
    dispatchMany(messaging.commands, 5, new CommandResponses())
    t.equal(out.written.length, 0)
    stream.addPermits('handler', 2)
    t.equal(out.written.length, 2)
    stream.addPermits('handler', 10)
    t.equal(out.written.length, 5)
    t.equal(stream.queue.permits, 7)
  })

  t.test(
    'commands are delivered by priority, including negative priorities, and then in dispatch order',
    async t => {
      const { messaging } = messagingWith()
      const { out, stream } = handler(messaging.commands, { permits: 0 })
      const priorities: [string, number | undefined][] = [
        ['n', undefined],
        ['m', -1],
        ['h', 10],
        ['n2', 0],
        ['h2', 10]
      ]
      for (const [id, priority] of priorities) {
        messaging.commands
          .context('default')
          .dispatch(command(priority === undefined ? { id } : { id, priority }), () => {})
      }
      stream.addPermits('handler', 10)
      t.same(out.commandIds(), ['h', 'h2', 'n', 'n2', 'm'])
    }
  )

  t.test('backpressure pauses delivery even if there are permits', async t => {
    const { messaging } = messagingWith()
    const { out, stream } = handler(messaging.commands)
    out.flowingMax = 3
    dispatchMany(messaging.commands, 10, new CommandResponses())
    t.equal(out.written.length, 3)
    t.equal(stream.queue.waiting, 7)
    out.flowingMax = Number.POSITIVE_INFINITY
    stream.resume()
    t.equal(out.written.length, 10)
  })
})

t.test('abandons the commands of a caller that disconnects', async t => {
  const { messaging } = messagingWith()
  const { out, stream } = handler(messaging.commands, { permits: 1 })
  const responses = new CommandResponses()
  const delivered = messaging.commands
    .context('default')
    .dispatch(command({ id: 'delivered' }), responses.reply)
  const waiting = messaging.commands.context('default').dispatch(command({ id: 'waiting' }), responses.reply)
  messaging.commands.context('default').abandon(delivered!)
  messaging.commands.context('default').abandon(waiting!)
  t.equal(messaging.commands.inProgress, 1, 'the delivered command is still being handled')
  stream.addPermits('handler', 5)
  t.same(out.commandIds(), ['delivered'], 'the waiting command is removed')
  stream.respond(commandResponse('delivered'))
  t.equal(messaging.commands.inProgress, 0)
  t.same(responses.bytes, [], 'the caller receives no response')
})

t.test('removing a context fails its commands and ends its streams', async t => {
  const { messaging } = messagingWith()
  const one = handler(messaging.commands, { permits: 1 })
  const two = handler(messaging.commands, { clientId: 'two', permits: 0 })
  const other = handler(messaging.commands, { context: 'other' })
  const responses = new CommandResponses()
  dispatchMany(messaging.commands, 20, responses)
  messaging.closeContext('default')
  t.equal(responses.bytes.length, 20, 'every pending command receives a response')
  t.same(new Set(responses.codes), new Set(['AXONIQ-4000', 'AXONIQ-4001']))
  t.equal(one.out.written.length, 1, 'nothing is sent to a stream that is about to end')
  t.equal(two.out.written.length, 0)
  t.same([one.out.ended, two.out.ended, other.out.ended], ['failed', 'failed', 'open'])
  t.equal(messaging.commands.inProgress, 0)
  handler(messaging.commands)
  dispatchMany(messaging.commands, 1, responses)
  t.equal(responses.bytes.length, 20, 'a new context with the same name has no old commands')
})

t.test('a stopped node ends all streams and accepts no more commands', async t => {
  const { messaging } = messagingWith()
  const { out } = handler(messaging.commands)
  const responses = new CommandResponses()
  dispatchMany(messaging.commands, 1, responses)
  messaging.stop()
  t.match(out.error, { code: 'AXONIQ-1400' })
  t.throws(() => dispatchMany(messaging.commands, 1, responses), { code: 'AXONIQ-1400' })
  t.same(responses.codes, ['AXONIQ-4001'])
  t.equal(messaging.commands.inProgress, 0)
})

t.test('commands are counted and timed', async t => {
  const { messaging, clock } = messagingWith()
  const { stream } = handler(messaging.commands)
  messaging.commands.context('default').dispatch(command({ id: 'c1', name: 'order' }), () => {})
  clock.advance(40)
  stream.respond(commandResponse('c1'))
  messaging.commands.context('default').dispatch(command({ name: 'unknown' }), () => {})
  const { stats } = messaging.commands
  t.match(
    [...stats.timers.values()],
    [
      {
        context: 'default',
        request: 'order',
        source: 'caller',
        target: 'handler',
        count: 1,
        totalMs: 40,
        durations: { maxMs: 40 }
      }
    ]
  )
  t.equal(stats.rates.get('default')?.count, 2)
  t.same([...stats.failures], [['AXONIQ-4000', 1]])
})

t.test('a command just below the maximum size is delivered', async t => {
  const { messaging } = messagingWith()
  const { out } = handler(messaging.commands)
  const data = Buffer.alloc(4 * 1024 * 1024 - 100, 7)
  const large = encodeMessage(Command, {
    ...decodeMessage(Command, command({ id: 'large' })),
    payload: { type: 'Large', revision: '', data }
  })
  messaging.commands.context('default').dispatch(large, () => {})
  t.ok(out.commands()[0]?.payload?.data.equals(data))
})
