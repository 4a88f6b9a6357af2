import t from 'tap'
import { silentLogger } from '../../src/kernel/index.js'
import { dispatchMany, handler } from './command-fixtures.js'
import { CommandResponses, command, commandResponse, messagingInCluster, messagingWith } from './fixtures.js'
import { connect } from './platform-fixtures.js'
import { Caller, Handler, queryRequest, Subscriber } from './query/fixtures.js'

const elsewhere = { code: 'AXONIQ-1400' }
const toReconnect = [{ request: { $case: 'requestReconnect' } }]

t.test('a stopping node', async t => {
  t.test('accepts no new work, and waits for the work in progress', async t => {
    const { messaging, clock } = messagingWith()
    const { out: platform } = connect(messaging)
    const { out, stream } = handler(messaging.commands)
    const responses = new CommandResponses()
    dispatchMany(messaging.commands, 1, responses)
    let isReady = false
    const leaving = messaging.drain(5000).then(() => {
      isReady = true
    })
    t.throws(() => connect(messaging), elsewhere)
    t.throws(() => handler(messaging.commands), elsewhere)
    t.throws(() => dispatchMany(messaging.commands, 1, responses), elsewhere)
    t.throws(() => messaging.queries.query('default', queryRequest(), new Caller()), elsewhere)
    clock.advance(2000)
    await Promise.resolve()
    t.notOk(isReady, 'a command is in progress')
    stream.respond(commandResponse(out.commandIds()[0]!))
    clock.advance(20)
    await leaving
    t.same(responses.codes, [''])
    t.same(platform.written, [], 'without another node no client is asked to reconnect')
  })

  t.test('asks each client to reconnect elsewhere once its work and its calls have finished', async t => {
    const { messaging, clock } = messagingInCluster()
    const idle = connect(messaging, { clientId: 'idle' })
    const caller = connect(messaging, { clientId: 'caller' })
    const other = connect(messaging, { clientId: 'other caller' })
    const commands = connect(messaging, { clientId: 'commands' })
    const queries = connect(messaging, { clientId: 'queries' })
    const { out, stream } = handler(messaging.commands, { clientId: 'commands' })
    const asked = new Handler(messaging.queries, { clientId: 'queries' })
    dispatchMany(messaging.commands, 1, new CommandResponses(), { clientId: 'other caller' })
    messaging.queries.query('default', queryRequest({ id: 'q1' }), new Caller())
    const leaving = messaging.drain(5000)
    t.match(idle.out.instructions(), toReconnect)
    t.same([caller.out.written, commands.out.written, queries.out.written], [[], [], []])
    stream.respond(commandResponse(out.commandIds()[0]!))
    clock.advance(20)
    t.match(other.out.instructions(), toReconnect)
    t.match(commands.out.instructions(), toReconnect)
    t.same([caller.out.written, queries.out.written], [[], []], 'the caller is still waiting for its query')
    asked.stream.complete('q1')
    clock.advance(20)
    t.match(queries.out.instructions(), toReconnect)
    t.match(caller.out.instructions(), toReconnect)
    t.equal(idle.out.written.length, 1, 'once')
    const late = connect(messaging, { clientId: 'late' })
    clock.advance(20)
    t.match(late.out.instructions(), toReconnect, 'a client that connects now is also asked to reconnect')
    const responses = new CommandResponses()
    dispatchMany(messaging.commands, 1, responses)
    t.same(
      [out.commandIds().length, responses.codes],
      [1, []],
      'a later command waits for a handler on another node'
    )
    for (const { session } of [idle, caller, other, commands, queries, late]) session.close('left')
    clock.advance(520)
    t.throws(() => dispatchMany(messaging.commands, 1, responses), elsewhere, 'all clients have disconnected')
    clock.advance(5000)
    await leaving
    t.same(responses.codes, ['AXONIQ-4003'])
  })

  t.test('stops waiting at its deadline, and then ends the streams of all clients', async t => {
    const warnings: unknown[] = []
    const warn = (...what: unknown[]) => warnings.push(what[0])
    const { messaging, clock } = messagingInCluster({}, { ...silentLogger, warn })
    const { out } = connect(messaging)
    const { stream } = handler(messaging.commands, { permits: 0 })
    const responses = new CommandResponses()
    dispatchMany(messaging.commands, 1, responses)
    const leaving = messaging.drain(5000)
    clock.advance(5000)
    await leaving
    t.same(warnings, [{ commands: 1, queries: 0 }])
    stream.close('left')
    messaging.stop()
    t.same(responses.codes, ['AXONIQ-4003'], 'not "no handler", because clients do not retry after that')
    t.match(out.error, elsewhere)
  })
})

/** Sets up a node that starts draining while `worker` handles one command. `finish(index)` responds to the command with that index. */
function atWork() {
  const { messaging, clock } = messagingWith()
  const { commands, queries } = messaging
  const { out, stream } = handler(commands, { clientId: 'worker', names: ['order', 'pay'] })
  const stock = new Handler(queries, { clientId: 'stock' })
  const responses = new CommandResponses()
  const send = (options: Parameters<typeof command>[0]) =>
    commands.context('default').dispatch(command(options), responses.reply)
  send({ id: 'first' })
  let isReady = false
  const leaving = messaging.drain(5000).then(() => {
    isReady = true
  })
  const finish = (index: number) => stream.respond(commandResponse(out.commandIds()[index]!))
  const passMs = async (ms: number) => {
    clock.advance(ms)
    await Promise.resolve()
    return isReady
  }
  return { messaging, queries, stock, send, finish, passMs, responses, leaving }
}

const causedBy = (key: string, value: string) => ({
  metaData: { [key]: { data: { $case: 'textValue' as const, value } } }
})

t.test('messages that a stopping node still accepts', async t => {
  t.test('commands and queries from clients that are handling a command', async t => {
    const { queries, stock, send, finish, passMs, responses, leaving } = atWork()
    send({ clientId: 'worker', name: 'pay' })
    queries.query('default', queryRequest({ id: 'q1', clientId: 'worker' }), new Caller())
    const subscriber = new Subscriber(queries)
    subscriber.permits(1)
    subscriber.subscribe('s1', { clientId: 'worker' })
    const unnamed = queryRequest({ id: 'q2', clientId: '' })
    queries.query('default', unnamed, new Caller(), 'worker')
    t.throws(() => queries.query('default', unnamed, new Caller()), elsewhere)
    t.same(stock.calls, ['query q1', 'subscribe s1', 'query q2'])
    t.throws(() => send({ clientId: 'stranger' }), elsewhere)
    const strange = new Subscriber(queries)
    strange.subscribe('s2')
    t.match(strange.error, elsewhere)
    stock.complete('q1')
    stock.complete('q2')
    finish(1)
    t.notOk(await passMs(20))
    finish(0)
    await passMs(20)
    await leaving
    t.same(responses.codes, ['', ''])
  })

  t.test('messages whose metadata refers to a message in progress', async t => {
    const { messaging, send, finish, passMs, leaving } = atWork()
    for (const key of ['correlationId', 'causationId', 'traceId']) {
      send({ clientId: 'stranger', name: 'pay', id: key, ...causedBy(key, 'first') })
    }
    t.throws(() => send({ clientId: 'stranger', ...causedBy('correlationId', 'other') }), elsewhere)
    t.throws(() => send({ clientId: 'stranger', ...causedBy('tenant', 'first') }), elsewhere)
    const caller = new Caller()
    const byQuery = causedBy('correlationId', 'q1')
    messaging.queries.query('default', queryRequest({ id: 'q1', ...causedBy('traceId', 'first') }), caller)
    send({ clientId: 'unrelated', id: 'by query', ...byQuery })
    for (let index = 0; index < 5; index++) finish(index)
    t.equal(messaging.commands.inProgress, 0)
    await passMs(5000)
    await leaving
  })

  t.test(
    'not messages that only later work needs, so that a client that sends commands to itself can finish',
    async t => {
      const { send, finish, passMs, leaving } = atWork()
      await passMs(1)
      send({ clientId: 'worker', id: 'second' })
      finish(0)
      t.notOk(await passMs(20))
      t.throws(() => send({ clientId: 'worker' }), elsewhere)
      send({ clientId: 'worker', name: 'pay', ...causedBy('correlationId', 'second') })
      finish(1)
      t.notOk(await passMs(20))
      finish(2)
      await passMs(20)
      await leaving
    }
  )
})

t.test('an endless streaming query does not prevent a node from stopping', async t => {
  const { messaging, clock } = messagingWith()
  const { queries, commands } = messaging
  const ticker = new Handler(queries, { clientId: 'ticker' })
  const caller = new Caller()
  queries.query('default', queryRequest({ id: 'q1', streaming: true }), caller)
  ticker.respond('q1')
  const leaving = messaging.drain(5000)
  const ofTicker = command({ clientId: 'ticker' })
  t.throws(
    () => commands.context('default').dispatch(ofTicker, () => {}),
    elsewhere,
    'a command from the streaming handler is not needed by work in progress'
  )
  clock.advance(980)
  ticker.respond('q1', 'last')
  clock.advance(20)
  await leaving
  messaging.stop()
  t.same(caller.results, ['answer', 'last'])
  t.match(
    caller.error,
    elsewhere,
    'the query ends after one second, so that the caller can retry on another node'
  )
  t.same(ticker.calls, ['query q1', 'cancel q1'])
})
