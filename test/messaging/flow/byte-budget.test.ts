import t from 'tap'
import { MessageTimers } from '../../../src/messaging/flow/message-timers.js'
import { SubscriptionCountTable } from '../../../src/messaging/subscription/subscription-stats.js'
import { dispatchMany, handler } from '../command-fixtures.js'
import { CommandResponses, defaultOptions, messagingWith } from '../fixtures.js'
import { Caller, Handler, queriesWith, queryRequest, Subscriber } from '../query/fixtures.js'

const LARGE = 'x'.repeat(100_000)
const LARGE_META_DATA = { large: { data: { $case: 'textValue', value: LARGE } } } as const
const LIMITS = { heldBytesMax: 450_000 }

t.test(
  'small commands are still accepted when large ones have exhausted their share of the budget',
  async t => {
    const { commands } = messagingWith({ commands: { ...defaultOptions.commands, ...LIMITS } }).messaging
    const { stream } = handler(commands, { permits: 0 })
    const responses = new CommandResponses()
    dispatchMany(commands, 4, responses, { routingKey: LARGE })
    dispatchMany(commands, 100, responses)
    t.same(responses.codes, ['AXONIQ-1900'])
    t.match(responses.all[0]?.errorMessage?.message, /held-bytes-max/)
    stream.close('gone')
    t.equal(commands.heldBytes, 0)
  }
)

t.test('queries and their retained error responses count against the byte budget', async t => {
  const { queries } = queriesWith(LIMITS)
  const queryHandler = new Handler(queries)
  const callers = ['a', 'b', 'c', 'd'].map(id => {
    const caller = new Caller()
    queries.query('default', queryRequest({ id, metaData: LARGE_META_DATA }), caller)
    return caller
  })
  for (const id of ['a', 'b']) {
    queryHandler.fail(id, LARGE)
    queryHandler.complete(id)
  }
  queryHandler.complete('c')
  t.same(
    callers.map(({ results }) => results[0]?.slice(0, 11)),
    ['AXONIQ-1900', 'xxxxxxxxxxx', undefined, 'AXONIQ-1900']
  )
  t.equal(queries.heldBytes, 0)
})

t.test('subscription queries count against a byte budget', async t => {
  const { queries } = queriesWith(LIMITS)
  new Handler(queries)
  const [first, second] = [new Subscriber(queries), new Subscriber(queries)]
  first.subscribe('a', { metaData: LARGE_META_DATA })
  second.subscribe('b', { metaData: LARGE_META_DATA })
  t.equal(first.outcome, 'open')
  t.match(second.error, { code: 'AXONIQ-1900' })
  first.unsubscribe('a')
  t.equal(queries.heldBytes, 0)
})

t.test('statistics do not retain huge names', async t => {
  const [timers, counts] = [new MessageTimers(), new SubscriptionCountTable()]
  timers.record('default', 'order', LARGE, 'handler', 1)
  counts.get(LARGE)
  t.same([[...timers.values()].length, [...counts.entries()].length], [0, 0])
})
