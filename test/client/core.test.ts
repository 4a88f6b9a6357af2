import t from 'tap'
import { connect } from '../../src/client/entry.js'
import {
  type Clock,
  ConflictError,
  createClient,
  type MyelinError,
  OutcomeUnknownError,
  rpcs
} from '../../src/client/index.js'
import { ManualClock } from '../../src/kernel/manual-clock.js'
import { until } from '../support/until.js'
import { collect, countOf, failure, range } from './support/helpers.js'
import { ScriptedChannel } from './support/scripted-channel.js'

const { Append, Source } = rpcs.DcbEventStore
const { AppendEvent, GetLastToken, ListAggregateEvents } = rpcs.EventStore
const KeyedAppend = rpcs.Receipts.Append
const CONDITION_NOT_MET = 'ConsistencyConditionException: Consistency condition is not met.'
const EMPTY = Buffer.alloc(0)

/** Creates a client whose timers fire as soon as nothing else is left to do, and records their delays. */
function setUp(options: { concurrency?: number } = {}) {
  const delaysMs: number[] = []
  let nowMs = 0
  const clock: Clock = {
    now: () => nowMs,
    monotonicMs: () => nowMs,
    after(delayMs, task) {
      delaysMs.push(delayMs)
      const immediate = setImmediate(() => {
        nowMs += delayMs
        task()
      })
      return { cancel: () => clearImmediate(immediate) }
    }
  }
  const channel = new ScriptedChannel()
  return { channel, delaysMs, client: createClient(channel, { clock, random: () => 0.5, ...options }) }
}

const marker = (value: number) => ({ result: { $case: 'consistencyMarker', value } }) as const
const sourced = (sequence: number, identifier: string) => {
  const event = { identifier, timestamp: 0, name: 'E', version: '', payload: EMPTY, metadata: {} }
  return { result: { $case: 'event', value: { sequence, event } } } as const
}

t.test('a new client makes no call and starts no timer, not even to close', async t => {
  const { client, channel, delaysMs } = setUp()
  client.events.stream()
  client.queries.query({ type: 'Unread' })
  await client.close()
  t.strictSame([channel.calls, delaysMs], [[], []])
})

t.test('bad input is a TypeError that names the argument, and nothing is sent', async t => {
  const { client, channel } = setUp()
  const { events, commands, queries } = client
  const append = (event: object, options?: object) => () => events.append([{ type: 'E', ...event }], options)
  const aggregate = { type: 'A', id: 'a', sequence: 0 }
  const bad = (value: unknown) => value as never
  const cases: [() => unknown, RegExp][] = [
    [() => events.append([]), /^events must be an array of at least one/],
    [() => events.append(bad({ type: 'E' })), /^events must be an array/],
    [() => events.append(bad([null])), /^events\[0\] must be an object/],
    [append({ type: '' }), /^events\[0\].type must be a non-empty string, but is ''/],
    [append({ tag: { a: 'b' } }), /^events\[0\] has the unknown member "tag"/],
    [append({ tags: { course: undefined } }), /^events\[0\].tags.course must be a well-formed string/],
    [append({ tags: new Map() }), /^events\[0\].tags must be an object/],
    [append({ id: '\ud800' }), /^events\[0\].id must be a well-formed string/],
    [append({ data: 1n }), /^events\[0\].data cannot be converted to JSON/],
    [append({ data: new Map() }), /^events\[0\].data must be a JSON value/],
    [append({ metadata: { user: {} } }), /^events\[0\].metadata.user must be a string, a number/],
    [
      append({ tags: {}, metadata: { n: 1 } }),
      /^events\[0\].metadata.n must be a string in an append with tags/
    ],
    [append({ tags: {}, aggregate }), /^events\[0\].aggregate must be omitted/],
    [append({ aggregate: { ...aggregate, sequence: -1 } }), /sequence must be an integer of at least 0/],
    [
      () => events.append(range(2).map(() => ({ type: 'E', aggregate }))),
      /^events\[1\].aggregate.sequence must be 1/
    ],
    [() => events.append(range(2).map(() => ({ type: 'E', id: 'same' }))), /its own id/],
    [append({}, { criteria: 'all', marker: 0 }), /^options has the unknown member "criteria"/],
    [append({}, { condition: { criteria: 'all' } }), /^condition.marker must be an integer/],
    [append({}, new AbortController().signal), /^options must be an object such as \{ signal \}/],
    [() => events.source(bad([{ type: 'E' }])), /^criteria\[0\] has the unknown member "type"/],
    [() => events.source([{ types: [] }]), /^criteria\[0\].types must be omitted or not empty/],
    [() => events.stream({ from: 1.5 }), /^from must be an integer/],
    [() => events.aggregate(''), /^id must be/],
    [() => events.saveSnapshot(bad({ type: 'S' })), /^snapshot.aggregate must be an object/],
    [
      () => events.decide(bad({ criteria: 'all', initial: 0 }), () => []),
      /^states must be an object of named states/
    ],
    [() => events.subscribe('s', () => {}, { batchSize: 0 }), /^batchSize must be an integer from 1/],
    [() => commands.dispatch(bad('Pay')), /^command must be an object/],
    [() => commands.handle('Pay', bad(undefined)), /^handler must be a function/],
    [() => queries.query({ type: 'Q' }, bad({ signal: 1 })), /^signal must be an AbortSignal/],
    [() => client.call(GetLastToken, bad({})), /^requests must be an array or an async iterable/],
    [() => client.call(AppendEvent, [bad({ id: 'x' })]), /^request has the unknown member "id"/],
    [() => client.call(AppendEvent.path, [bad({})]), /^request must be a Uint8Array/],
    [() => connect({ servers: ['http://node:8124'] }), /must be host or host:port/],
    [() => connect(bad({ server: 'node' })), /^options has the unknown member "server"/],
    [() => connect({ token: 'secret\n' }), /^token must be(?!.*secret)/],
    [() => connect({ tls: { ca: 'certs/ca.pem' } }), /^tls.ca must be the contents of a PEM file/]
  ]
  for (const [operation, message] of cases)
    t.match(await failure(operation), { name: 'TypeError', message }, String(message))
  t.strictSame(channel.calls, [])
})

t.test('retries back off, and end with the last error after the timeout', async t => {
  const { client, channel, delaysMs } = setUp()
  for (const _ of range(100)) channel.fail(KeyedAppend, 'AXONIQ-2100')
  t.has(await failure(client.events.append([{ type: 'E' }])), {
    name: 'UnavailableError',
    code: 'AXONIQ-2100'
  })
  t.strictSame(delaysMs, [10, 20, 40, 80, 160, 320, 640, ...range(19).map(() => 1000)])
})

t.test('only the errors that leave a commit open make an outcome unknown', async t => {
  const cases = [
    ['AXONIQ-10003', 'no quorum', true],
    ['AXONIQ-1500', 'a node was lost', true],
    ['AXONIQ-0001', 'something unexpected', true],
    ['AXONIQ-9100', 'the disk is full', false],
    ['AXONIQ-1900', 'overloaded', false],
    ['AXONIQ-3004', 'rejected', false]
  ] as const
  for (const [code, description, isUnknown] of cases) {
    const { client, channel } = setUp()
    // A server without receipts is not sent the append again.
    channel.fail(KeyedAppend, 'AXONIQ-1002').fail(AppendEvent, code, description)
    const error = await failure(client.events.append([{ type: 'E' }]))
    t.strictSame(
      [error instanceof OutcomeUnknownError, (error as MyelinError).code],
      [isUnknown, code],
      description
    )
    t.equal(channel.calls.length, 2)
  }
})

t.test('a server without receipts is asked for one only once a minute', async t => {
  const [channel, clock] = [new ScriptedChannel(), new ManualClock()]
  const { events } = createClient(channel, { clock })
  for (const asks of [true, false, true]) {
    if (asks) channel.fail(KeyedAppend, 'AXONIQ-1002')
    channel.respond(AppendEvent, AppendEvent.response.decode(EMPTY))
    await events.append([{ type: 'E' }])
    clock.advance(30_000)
  }
  t.equal(channel.calls.length, 5)
})

t.test('an append that may have been stored never does without its automatic key', async t => {
  for (const code of ['AXONIQ-1002', 'AXONIQ-2011']) {
    const { client, channel } = setUp()
    channel.fail(KeyedAppend, 'AXONIQ-3001').fail(KeyedAppend, code)
    t.has(await failure(client.events.append([{ type: 'E' }])), { name: 'OutcomeUnknownError', code })
    const [first, ...others] = channel.calls.map(({ requests }) => KeyedAppend.request.decode(requests[0]!))
    t.strictSame(others, [first])
    t.equal(first!.expiresAt, 20_000, 'the key expires with the retry timeout')
  }
})

t.test('a replica that does not show the events yet does not make them a conflict', async t => {
  const { client, channel } = setUp()
  channel.fail(Append, 'AXONIQ-10003')
  for (const _ of range(3)) channel.respond(Source, marker(5)).fail(Append, 'AXONIQ-0001', CONDITION_NOT_MET)
  channel.respond(Source, sourced(7, 'mine'), sourced(8, 'other'), marker(9))
  const appended = client.events.append([{ type: 'E', id: 'mine' }], {
    condition: { criteria: 'all', marker: 5 }
  })
  t.strictSame(await appended, { ids: ['mine'], marker: 8 })
  t.equal(
    new Set(channel.calls.filter(({ path }) => path === Append.path).map(({ requests }) => requests[0])).size,
    1
  )
})

t.test('a conflict with an attempt that is never committed leaves the outcome unknown', async t => {
  const { client, channel } = setUp()
  channel.fail(AppendEvent, 'AXONIQ-10003')
  // The leader refuses a sequence number that an uncommitted attempt has reserved.
  for (const _ of range(100)) channel.respond(ListAggregateEvents).fail(AppendEvent, 'AXONIQ-2000')
  const error = await failure(
    client.events.append([{ type: 'E', aggregate: { type: 'A', id: 'a', sequence: 0 } }])
  )
  t.ok(error instanceof OutcomeUnknownError && error.cause instanceof ConflictError)
})

t.test('a refusal while an append is being settled does not hide the first attempt', async t => {
  const { client, channel } = setUp()
  channel.fail(Append, 'AXONIQ-3001').respond(Source, marker(0)).fail(Append, 'AXONIQ-1900')
  channel.script.unshift(channel.script[1]!)
  t.has(await failure(client.events.decide({ count: countOf('all') }, () => [{ type: 'E', tags: {} }])), {
    name: 'OutcomeUnknownError',
    code: 'AXONIQ-1900'
  })
})

t.test('a call is paused while its reader is behind', async t => {
  const { client, channel } = setUp()
  const responses = client.call('/a.B/C', [])[Symbol.asyncIterator]()
  const first = responses.next()
  await until('the call is open', () => channel.calls.length === 1)
  await new Promise(setImmediate)
  const call = channel.calls[0]!
  let sent = 0
  for (; !call.isPaused && sent < 100_000; sent++) call.listener.onMessage(EMPTY)
  t.equal(sent, 8192)
  await first
  for (const _ of range(sent - 1)) await responses.next()
  t.notOk(call.isPaused)
})

t.test('requests wait for the channel to drain', async t => {
  const { client, channel } = setUp()
  const appended = client.events.append(range(3).map(() => ({ type: 'E' })))
  const call = channel.calls[0]!
  call.isFull = true
  await new Promise(setImmediate)
  t.equal(call.requests.length, 1)
  call.listener.onEnd({ errorCode: 'AXONIQ-0001', description: 'before the half-close' })
  t.has(await failure(appended), { name: 'MyelinError' }, 'the outcome of an incomplete transaction is known')
})

t.test(
  'updates that are emitted without waiting fail their stream instead of filling the memory',
  async t => {
    const channel = new ScriptedChannel()
    const errors: unknown[] = []
    const clock = new ManualClock()
    const client = createClient(channel, {
      clock,
      onError: error => errors.push(error),
      randomId: () => 'id'
    })
    const registering = client.queries.handle('Q', () => 0)
    const call = channel.calls[0]!
    const { response } = rpcs.QueryService.OpenStream
    const send = (request: Parameters<typeof response.encode>[0]['request']) =>
      call.listener.onMessage(Buffer.from(response.encode({ request, instructionId: '' }).finish()))
    let registration: Awaited<typeof registering> | undefined
    void registering.then(registered => (registration = registered))
    await until('the handler is registered', () => {
      send({ $case: 'ack', value: { instructionId: 'id', success: true, error: undefined } })
      return registration !== undefined
    })
    const queryRequest = { ...rpcs.QueryService.Query.request.decode(EMPTY), query: 'Q' }
    const value = {
      subscriptionIdentifier: 's',
      numberOfPermits: 0,
      queryRequest,
      updateResponseType: undefined
    }
    send({ $case: 'subscriptionQueryRequest', value: { request: { $case: 'subscribe', value } } })
    await new Promise(setImmediate)
    call.isFull = true
    call.requests.length = 0
    const update = Buffer.alloc(1024 * 1024)
    await Promise.all(range(100).map(() => registration!.emit(update)))
    t.equal(call.requests.length, 64)
    await until('the failure is reported', () => errors.length > 0)
    t.match(errors, [{ code: 'AXONIQ-1900' }])
  }
)

t.test('a registration that the server never acknowledges fails', async t => {
  const { client } = setUp()
  t.match(await failure(client.commands.handle('C', () => {})), { message: /did not acknowledge/ })
})

t.test('closing waits five seconds for a call that does not end, whose outcome is then unknown', async t => {
  const { client, delaysMs } = setUp()
  const failures = [
    failure(client.commands.dispatch({ type: 'C' })),
    failure(collect(client.events.aggregate('a')))
  ]
  await client.close()
  t.strictSame(delaysMs, [5000])
  t.match(await Promise.all(failures), [{ name: 'OutcomeUnknownError' }, { name: 'ClosedError' }])
})
