import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { ManualClock, systemClock } from '../../src/kernel/index.js'
import { Event } from '../../src/wire/generated/event.js'
import { SubscriptionQueryRequest } from '../../src/wire/generated/query.js'
import {
  ALL_RIGHTS,
  decodeMessage,
  type Hooks,
  type InterceptedEvent,
  READ,
  ROUTED,
  ServerError,
  WRITTEN,
  wrapMessage
} from '../../src/wire/index.js'
import type { MessageOrigin } from '../../src/wire/intercept/intercepted-call.js'
import { withSnapshotFlag } from '../../src/wire/scan/splice.js'
import { ErrorLog } from '../plugins/rest/fixtures.js'
import { smallAdmission, testOwner } from '../support/admission.js'
import { testEvent } from '../support/event-client.js'
import { createInterception, HOOK_TIMEOUT_MS } from '../support/interception.js'

const ORIGIN = { context: 'orders', rights: ALL_RIGHTS }
const EVENT = testEvent('order', 0)
const text = (field: number, value: string) => wrapMessage(field, Buffer.from(value))
const subscribe = (query: string) => wrapMessage(1, wrapMessage(3, text(2, query)))
const each = (hook: (event: InterceptedEvent) => void) => (events: readonly InterceptedEvent[]) =>
  events.forEach(hook)

function setUp(...hooks: Hooks[]) {
  const [log, clock] = [new ErrorLog(), new ManualClock()]
  const { interception, stats } = createInterception(hooks, { log, clock, messageBytesMax: 1000 })
  const stored: Buffer[] = []
  const keys: string[] = []
  const write = (events = [EVENT], origin: MessageOrigin = ORIGIN) =>
    interception.write(origin, WRITTEN.event, events, async (edited, key) => {
      stored.push(...edited)
      keys.push(key)
    })
  const subscription = (request: Buffer) =>
    (interception.begin(ORIGIN).edit('query', ROUTED.subscriptionRequest, [request]) as Buffer[])[0]!
  return { log, clock, interception, stats, stored, keys, write, subscription }
}

/** Returns a hook that waits until the test releases it, and the functions that release each of its calls. */
function gate() {
  const releases: (() => void)[] = []
  return { releases, hook: () => new Promise<void>(resolve => releases.push(resolve)) }
}

t.test(
  'only the kinds of call that have a hook are intercepted, and messages are decoded on demand',
  async t => {
    const { interception } = setUp({ read() {} })
    t.notOk((['write', 'command', 'query'] as const).some(kind => interception.applies('orders', kind)))
    const unreadable = Buffer.of(0xff)
    t.equal((await interception.read(ORIGIN, READ.event, [unreadable]))[0], unreadable)
    const committed = Promise.resolve()
    t.equal(
      interception.write(ORIGIN, WRITTEN.event, [unreadable], () => committed),
      committed
    )
  }
)

t.test('a read of an aggregate distinguishes its snapshot from its events', async t => {
  const kinds: string[] = []
  const { interception } = setUp({ read: each(({ kind }) => kinds.push(kind)) })
  await interception.read(ORIGIN, READ.eventOrSnapshot, [withSnapshotFlag(EVENT), EVENT])
  t.strictSame(kinds, ['snapshot', 'event'])
})

t.test('each interceptor sees the earlier changes, and all other bytes are preserved', async t => {
  const unknown = text(99, 'of a later version')
  const sent = Buffer.concat([testEvent('order', 7), unknown])
  const original = decodeMessage(Event, Buffer.from(sent))
  const { write, stored } = setUp(
    {
      async append([event]) {
        await setImmediate()
        t.equal(event!.metaData.size, 0)
        for (const [key, value] of Object.entries({ a: 'old', b: -2, c: 0.5, d: true }))
          event!.setMetaData(key, value)
        event!.setPayload({ data: Buffer.from('new') })
      }
    },
    {
      append: each(event => {
        t.match(event.head, { messageIdentifier: 'order/7', aggregateType: 'Order', sequenceNumber: 7 })
        event.setMetaData('a', event.metaData.get('d'))
        event.setMetaData('d', undefined)
      })
    }
  )
  await write([sent])
  const changed = stored[0]!
  t.same(decodeMessage(Event, changed), {
    ...original,
    payload: { ...original.payload, data: Buffer.from('new') },
    metaData: {
      a: { data: { $case: 'textValue', value: 'true' } },
      b: { data: { $case: 'numberValue', value: -2 } },
      c: { data: { $case: 'doubleValue', value: 0.5 } }
    }
  })
  t.same([changed.includes(unknown), changed.includes('old')], [true, false])
  t.same(decodeMessage(Event, sent), original, 'a retry on the next leader would get the original event')
})

t.test("node-wide hooks run before a context's on the way in, and after them on the way out", async t => {
  const calls: string[] = []
  const recording = (name: string): Hooks =>
    Object.fromEntries(
      ['append', 'beforeCommit', 'afterCommit', 'read'].map(hook => [
        hook,
        () => calls.push(`${hook} ${name}`)
      ])
    )
  const { interception, write, keys } = setUp(recording('node'))
  interception.open('orders', 'key', [{ name: 'own', hooks: recording('context') }])
  await write()
  await interception.read(ORIGIN, READ.event, [EVENT])
  t.same(calls.splice(0), [
    ...['append', 'beforeCommit', 'afterCommit'].flatMap(hook => [`${hook} node`, `${hook} context`]),
    'read context',
    'read node'
  ])
  await write([EVENT], { ...ORIGIN, context: 'other' })
  t.same(calls, ['append node', 'beforeCommit node', 'afterCommit node'])
  t.same(keys, ['key', ''], 'a write names the interceptors that it has passed')
})

t.test('rejects an interceptor or an edit that would have no effect', async t => {
  t.throws(() => setUp({ event() {} } as never), /unknown hook event/)
  t.throws(() => setUp({}), /at least one hook/)
  const ineffective: Hooks[] = [
    { append: each(({ metaData }) => (metaData as Map<string, string>).set('a', 'b')) },
    { append: each(({ payload }) => Object.assign(payload, { data: Buffer.of() })) },
    { beforeCommit: ([event]) => (event as InterceptedEvent).setMetaData('a', 'b') }
  ]
  for (const hooks of ineffective) await t.rejects(setUp(hooks).write(), { code: 'AXONIQ-6100' })
})

t.test(
  'a failing hook fails every write, is logged once and is named in the status for a minute',
  async t => {
    for (const faulty of [() => JSON.parse('{secret'), async () => JSON.parse('{secret')]) {
      const { write, stored, log, stats, clock } = setUp({ append: faulty })
      for (let i = 0; i < 2; i++)
        await t.rejects(write(), {
          code: 'AXONIQ-6100',
          message: /interceptor tested failed; "myelin status" shows why/
        })
      t.same([stored.length, log.errors.length], [0, 1])
      t.match(stats.check().problems, [{ kind: 'interceptorFailing', context: 'orders', title: /tested/ }])
      const { quote, ...logged } = stats.check().problems![0]!
      t.match(quote, /JSON/)
      t.notMatch(JSON.stringify(logged), /JSON/, 'the error may quote a payload')
      clock.advance(61_000)
      t.equal(stats.check().status, 'UP')
    }
  }
)

t.test('rejections are counted by interceptor, hook and outcome', async t => {
  const { interception, write, stats } = setUp({
    append: () => JSON.parse('{'),
    command: command => command.refuse('no')
  })
  for (let i = 0; i < 2; i++) await t.rejects(write())
  t.throws(() => interception.begin(ORIGIN).edit('command', ROUTED.command, [Buffer.alloc(0)]), {
    code: 'AXONIQ-4004'
  })
  t.match(
    [...stats.measurements()].filter(
      one => one.name.endsWith('rejections') && 'value' in one && one.value > 0
    ),
    [
      { value: 2, tags: { interceptor: 'tested', hook: 'append', outcome: 'failed' } },
      { value: 1, tags: { interceptor: 'tested', hook: 'command', outcome: 'refused' } }
    ]
  )
})

t.test('a hook that misses its deadline is aborted, and its late result stores nothing', async t => {
  const { releases, hook } = gate()
  let signal!: AbortSignal
  const { write, stored, clock, stats } = setUp({
    append(_events, request) {
      signal = request.signal
      return hook()
    }
  })
  const written = write()
  await setImmediate()
  t.equal(stats.of('tested', 'append').pending, 1)
  clock.advance(HOOK_TIMEOUT_MS)
  await t.rejects(written, { code: 'AXONIQ-6100', message: /within 5000 ms \(myelin.interceptor.timeout\)/ })
  releases[0]!()
  await setImmediate()
  t.same([signal.aborted, stored, stats.of('tested', 'append').pending], [true, [], 0])
})

t.test('compensations run in reverse order, unless the write was stored', async t => {
  const undone: string[] = []
  const undoing = (name: string): Hooks => ({
    append: (_events, { onFailure }) => onFailure(error => undone.push(`${name}: ${error.message}`))
  })
  const refused = setUp(undoing('first'), undoing('second'), {
    beforeCommit: ([event]) => event!.refuse('no')
  })
  await t.rejects(refused.write(), { code: 'AXONIQ-3004' })
  const conflict = () => Promise.reject(new ServerError('AXONIQ-2000', 'conflict'))
  await setImmediate()
  await t.rejects(setUp(undoing('third')).interception.write(ORIGIN, WRITTEN.event, [EVENT], conflict), {
    code: 'AXONIQ-2000'
  })
  const late = setUp(undoing('stored'), { afterCommit: ([event]) => event!.refuse('too late') })
  await t.rejects(late.write(), { code: 'AXONIQ-6101', message: /stored nevertheless/ })
  await setImmediate()
  t.same(
    [undone, refused.stored.length, late.stored.length],
    [['second: no', 'first: no', 'third: conflict'], 0, 1]
  )
})

t.test('the hooks of one connection run concurrently, but its writes keep their order', async t => {
  const { releases, hook } = gate()
  const { write, stored } = setUp({
    append: ([event]) => (event!.head.aggregateIdentifier === 'fast' ? undefined : hook())
  })
  const send = (aggregate: string, peer: string) => write([testEvent(aggregate, 0)], { ...ORIGIN, peer })
  const storedIds = () => stored.map(event => decodeMessage(Event, event).aggregateIdentifier)
  const writes = [send('first', 'a'), send('second', 'a'), send('fast', 'a')]
  const other = send('other', 'b')
  t.equal(releases.length, 3)
  releases[1]!()
  releases[2]!()
  await other
  t.same(storedIds(), ['other'], 'another connection does not wait')
  releases[0]!()
  await Promise.all(writes)
  t.same(storedIds(), ['other', 'first', 'second', 'fast'])
})

t.test(
  "the writes that wait for a hook are bounded by the caller's memory, even if it cancels them",
  async t => {
    const { releases, hook } = gate()
    const { write } = setUp({ append: hook })
    const { memory } = smallAdmission()
    const owner = testOwner()
    const outcomes: Promise<string>[] = []
    for (let i = 0; i < 10_000 && releases.length === i; i++) {
      const reservation = memory.reserve(owner)
      outcomes.push(
        write([EVENT], { ...ORIGIN, memory: reservation }).then(
          () => 'stored',
          error => error.code
        )
      )
      reservation.close()
    }
    t.equal(await outcomes.at(-1), 'AXONIQ-1900')
    for (const release of releases) release()
    t.same(new Set(await Promise.all(outcomes.slice(0, -1))), new Set(['stored']))
    t.equal(memory.used, 0)
  }
)

t.test("calls wait while a context's plugins start, and fail if they cannot run", async t => {
  const { interception, write, stored, clock } = setUp()
  interception.hold('orders')
  const early = write()
  await setImmediate()
  interception.open('orders', 'key', [
    { name: 'own', hooks: { append: each(event => event.setMetaData('stamp', 1)) } }
  ])
  await early
  t.ok(stored.pop()!.includes('stamp'))
  interception.hold('orders')
  const late = write()
  clock.advance(HOOK_TIMEOUT_MS)
  await t.rejects(late, { code: 'AXONIQ-1400', message: /have not started/ })
  interception.refuse('orders', () => new ServerError('AXONIQ-1400', 'missing'))
  await t.rejects(write(), { message: /missing/ })
  await t.rejects(async () => interception.read(ORIGIN, READ.event, [EVENT]), { message: /missing/ })
  t.same(stored, [])
  await t.resolves(write([EVENT], { ...ORIGIN, context: 'other' }))
})

t.test('a write keeps its place behind a waiting one after the plugin has been paused', async t => {
  const { releases, hook } = gate()
  const { interception, write, stored } = setUp()
  interception.open('orders', 'key', [{ name: 'own', hooks: { append: hook } }])
  const events = [testEvent('first', 0), testEvent('second', 0)]
  const first = write([events[0]!])
  interception.open('orders', '', [])
  const second = write([events[1]!])
  releases[0]!()
  await Promise.all([first, second])
  t.same([stored, interception.applies('orders', 'write')], [events, false])
})

t.test('a waiting write does not hold up the queries of its connection', async t => {
  const { releases, hook } = gate()
  const { interception, write } = setUp({ append: hook, query() {} })
  const written = write()
  t.equal(
    interception.inOrder(ORIGIN, 'query', [], () => 'passed'),
    'passed'
  )
  releases[0]!()
  await written
})

t.test(
  'only a bounded number of reads run their hooks at once, and waiting does not count toward the deadline',
  async t => {
    const { releases, hook } = gate()
    const { interception, clock, stats } = setUp({ read: hook })
    const reads = Array.from({ length: 100 }, () => interception.read(ORIGIN, READ.event, [EVENT]))
    const other = interception.read({ ...ORIGIN, context: 'other' }, READ.event, [EVENT])
    await setImmediate()
    t.same([releases.length, stats.waitingReads], [32 + 1, 68])
    while (releases.length > 0) {
      clock.advance(HOOK_TIMEOUT_MS - 1)
      for (const release of releases.splice(0)) release()
      await setImmediate()
    }
    await t.resolves(Promise.all([...reads, other]))
  }
)

t.test('full batches run their hooks concurrently only as far as the event loop is idle', async t => {
  const { releases, hook } = gate()
  const clock = new ManualClock()
  let idleMs = 0
  const { interception, stats } = createInterception([{ read: hook }], { clock, idleMs: () => idleMs })
  const reads = Array.from({ length: 100 }, () =>
    interception.read(ORIGIN, READ.event, Array(128).fill(EVENT))
  )
  const runningAfter = async (periods: number, idleMsEach: number) => {
    for (let i = 0; i < periods; i++) {
      idleMs += idleMsEach
      clock.advance(10)
      await setImmediate()
    }
    return releases.length
  }
  t.equal(await runningAfter(10, 1), 2, 'on a busy node')
  t.equal(await runningAfter(5, 9), 7, 'while the hooks only wait')
  t.equal(await runningAfter(40, 9), 32)
  while (releases.length > 0) {
    for (const release of releases.splice(0)) release()
    await runningAfter(1, 0)
    if (releases.length > 2) t.fail(`${releases.length} batches run on a node that is busy again`)
  }
  await Promise.all(reads)
  t.same([stats.waitingReads, clock.pending], [0, 0])
})

t.test('slow read hooks get a share of each turn of the event loop, in small batches', async t => {
  const sizes: number[] = []
  let nowMs = 0
  const clock = Object.assign(Object.create(systemClock), { monotonicMs: () => nowMs })
  const read = (events: readonly unknown[]) => {
    sizes.push(events.length)
    nowMs += 6
  }
  const { interception } = createInterception([{ read }], { clock })
  const reads = Array.from({ length: 10 }, () =>
    interception.read(ORIGIN, READ.event, Array(200).fill(EVENT))
  )
  await setImmediate()
  t.ok(sizes.length <= 4, `${sizes.length} batches in two turns`)
  t.same(
    (await Promise.all(reads)).map(({ length }) => length),
    Array(10).fill(200)
  )
  t.equal(Math.max(...sizes), 128)
})

t.test('no hook runs for a reader that has cancelled its call', async t => {
  const { interception } = setUp({ read: () => t.fail('the hook ran') })
  await t.rejects(async () => interception.read({ ...ORIGIN, cancelled: true }, READ.event, [EVENT]), {
    message: /cancelled/
  })
})

t.test('a call that outlives its context is not served without the hooks', async t => {
  const { interception } = setUp()
  interception.open('orders', 'key', [{ name: 'own', hooks: { read() {} } }])
  const call = interception.begin(ORIGIN)
  await call.edit('read', READ.event, [EVENT])
  interception.end('orders', () => new ServerError('AXONIQ-1302', 'deleted'))
  await t.rejects(async () => interception.read(ORIGIN, READ.event, [EVENT]), { code: 'AXONIQ-1302' })
  interception.open('orders', '', [])
  await t.rejects(
    async () => call.edit('read', READ.event, [EVENT]),
    { code: 'AXONIQ-1302' },
    'even if the name is reused'
  )
})

t.test('an interceptor cannot grow a message beyond the maximum message size', async t => {
  const { interception } = setUp({ command: command => command.setMetaData('a', 'x'.repeat(1000)) })
  t.throws(() => interception.begin(ORIGIN).edit('command', ROUTED.command, [text(2, 'Ship')]), {
    code: 'AXONIQ-4004',
    message: /max-message-size/
  })
})

t.test('a subscription proceeds with the intercepted query and no other', async t => {
  const { subscription } = setUp({ query: query => query.setMetaData('seen', query.head.query) })
  const request = subscription(Buffer.concat([subscribe('Hidden'), subscribe('Find')]))
  t.match(decodeMessage(SubscriptionQueryRequest, request).request?.value.queryRequest, {
    query: 'Find',
    metaData: { seen: { data: { value: 'Find' } } }
  })
  t.notOk(request.includes('Hidden'))
})

t.test('a subscription request without a query passes, and cannot smuggle one in', async t => {
  const { subscription } = setUp({ query: query => query.refuse('no') })
  const unsubscribe = wrapMessage(2, text(1, 'id'))
  t.equal(subscription(unsubscribe), unsubscribe)
  const empty = wrapMessage(1, text(1, 'id'))
  t.same(subscription(Buffer.concat([subscribe('Hidden'), empty])), empty)
})
