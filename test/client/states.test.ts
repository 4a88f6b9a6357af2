import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import { serialize } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { build } from 'esbuild'
import t, { type Test } from 'tap'
import { StateCache } from '../../plugins/eventstore/dcb/state-cache.js'
import { stateService } from '../../plugins/eventstore/dcb/state-service.js'
import { type Channel, createClient, rpcs, type State } from '../../src/client/index.js'
import { dcbFeature, retentionFeature } from '../../src/eventstore/index.js'
import { ManualClock, systemClock } from '../../src/kernel/index.js'
import { Event } from '../../src/wire/generated/event.js'
import { LoadStatesRequest, SaveStateSnapshotRequest } from '../../src/wire/generated/states.js'
import { ALL_RIGHTS, CallRights, encodeMessage, type Identity, ServerError } from '../../src/wire/index.js'
import { append, dcbDisk } from '../eventstore/dcb/dcb-fixture.js'
import { GroupHistory, transferState } from '../eventstore/transfer-fixture.js'
import { openMember, pollUntil, transform } from '../eventstore/transformations/transformation-fixture.js'
import { tagsRequest } from '../support/dcb-messages.js'
import { DcbPort, dcbServiceOf } from '../support/dcb-port.js'
import { interceptionWith } from '../support/interception.js'
import { deleteStep } from '../support/store-calls.js'
import { gate, range } from './support/helpers.js'

const { Load, SaveSnapshot } = rpcs.States
const HOUR_MS = 3_600_000

/** Serves a call in place of the node, which `serve` calls. The call fails at the first error among the responses. */
type Fault = (
  serve: (request?: Buffer) => Promise<Buffer[]>,
  request: Buffer
) => Promise<(Buffer | ServerError)[]>

/** Connects clients to the real services, without a network. The entity `a` starts with three events, which is enough for a snapshot. */
async function setUp(t: Test, cacheBytesMax = 1_000_000, messageBytesMax = 100_000) {
  const history = new GroupHistory()
  const member = await openMember(dcbDisk(history))
  const { eventStore, store } = member
  const [clock, interception] = [new ManualClock(), interceptionWith()]
  const cache = new StateCache(cacheBytesMax, { interception, clock })
  const options = {
    interception,
    clock: systemClock,
    stallTimeoutMs: 30_000,
    limits: store.limits,
    messageBytesMax
  }
  const port = new DcbPort({
    methods: [...dcbServiceOf(eventStore).methods, ...stateService(eventStore, options, cache).methods]
  })
  /** Each is used once. */
  const faults = new Map<string, Fault>()
  const calls = { open: 0, paths: [] as string[] }
  const channel: Channel = {
    async open(path, listener) {
      const fault = faults.get(path) ?? (serve => serve())
      const respond = async (request: Buffer) => {
        for (const response of await fault((sent = request) => port.call(path, sent), request)) {
          if (response instanceof Error) throw response
          listener.onMessage(response)
        }
      }
      faults.delete(path)
      calls.open++
      calls.paths.push(path)
      const write = (request: Buffer) => {
        void respond(request)
          .then(
            () => listener.onEnd(),
            error => listener.onEnd({ errorCode: error.code, description: error.message })
          )
          .finally(() => calls.open--)
        return true
      }
      return { write, end() {}, cancel() {}, pause() {}, resume() {} }
    },
    async close() {}
  }
  const errors: unknown[] = []
  const connect = (name: string) => {
    const client = createClient(channel, { name, onError: error => errors.push(error) })
    t.teardown(() => client.close())
    return client.events
  }
  const events = connect('shop')
  const add = (count: number, ...ids: string[]) =>
    append(
      store,
      range(count).map(i => ({ id: `${i}`, name: 'Added', tags: ids.map(id => `id=${id}`) }))
    )
  const saved = () => pollUntil(() => calls.open === 0)
  /** Loads a state, and returns its value and the number of events that were read for it. */
  const load = async (state: State = positions('a'), client = events) => {
    let read = 0
    const evolve: State['evolve'] = (value, event) => {
      read++
      return state.evolve(value, event)
    }
    const { value } = await client.load({ value: { ...state, evolve } })
    await saved()
    return { value, read }
  }
  await add(3, 'a')
  return {
    history,
    member,
    store,
    clock,
    interception,
    cache,
    port,
    faults,
    calls,
    errors,
    connect,
    events,
    add,
    saved,
    load
  }
}

/** The positions of an entity's events. It changes its value in place, so an event that is folded twice shows. */
function positions(id: string, key = 'positions'): State<number[]> {
  return {
    criteria: [{ tags: { id } }],
    initial: [],
    evolve(value, { position }) {
      value.push(position)
      return value
    },
    snapshot: { key, every: 3 }
  }
}

const constant = (value: unknown, key: string, id = 'a'): State => ({
  ...positions(id, key),
  evolve: () => value
})

t.test('a load reads only the events after the snapshot, which is renewed every few events', async t => {
  const { load, add, errors } = await setUp(t)
  for (const [i, read] of [3, 1, 2, 3, 1].entries()) {
    t.strictSame(await load(), { value: range(3 + i), read })
    await add(1, 'a')
  }
  t.strictSame(errors, [])
})

t.test('several states take one call, share events, and may fold asynchronously', async t => {
  const { events, add, load, calls } = await setUp(t)
  await load()
  await add(1, 'a', 'b')
  calls.paths.length = 0
  const count = { criteria: [{ types: ['Added'] }], initial: 0, evolve: async (n: number) => n + 1 }
  const values = await events.load({ none: positions('c'), a: positions('a'), count, b: positions('b') })
  t.strictSame(values, { none: [], a: range(4), count: 4, b: [3] })
  t.strictSame(await events.load({ count }), { count: 4 })
  t.strictSame(calls.paths, [Load.path, rpcs.DcbEventStore.Source.path])
})

t.test('the node reads all states up to the same head', async t => {
  const { port, add } = await setUp(t)
  const state = Array(2).fill({ criterion: [], snapshotKey: '' })
  const caller = port.open(Load.path, encodeMessage(LoadStatesRequest, { state }))
  caller.isReading = false
  await pollUntil(() => caller.messages.length > 0)
  await add(1, 'a')
  caller.drain()
  await pollUntil(() => caller.isOver)
  const one = [...range(3).map(sequence => ({ sequence })), 3]
  t.has(
    caller.messages.slice(1).map(message => Load.response.decode(message).result!.value),
    [...one, ...one]
  )
})

t.test('so does the client, if the node is too old for that', async t => {
  const { events, faults, add } = await setUp(t)
  faults.set(Load.path, async () => [new ServerError('AXONIQ-1002', 'unknown method')])
  faults.set(rpcs.DcbEventStore.Source.path, serve => serve().finally(() => add(1, 'a', 'b')))
  t.strictSame(await events.load({ a: positions('a'), b: positions('b') }), { a: range(3), b: [] })
})

t.test('a load that is cut off at any point folds each event once', async t => {
  const { events, faults, add, load } = await setUp(t)
  await load()
  await add(2, 'a', 'b')
  for (const count of range(8))
    for (const end of [[], [new ServerError('AXONIQ-1500', 'lost')]]) {
      faults.set(Load.path, async serve => [...(await serve()).slice(0, count), ...end])
      t.strictSame(await events.load({ a: positions('a'), b: positions('b') }), { a: range(5), b: [3, 4] })
    }
})

t.test('a decision neither waits for its snapshot nor changes it', async t => {
  const { events, faults, saved, load } = await setUp(t)
  const decided = gate()
  faults.set(SaveSnapshot.path, serve => decided.opened.then(() => serve()))
  await events.decide({ a: positions('a') }, ({ a }) => {
    a.length = 0
    return []
  })
  decided.open()
  await saved()
  t.strictSame(await load(), { value: range(3), read: 0 })
})

t.test('a snapshot that is unreadable, or has an impossible marker, only costs time', async t => {
  const { faults, load } = await setUp(t)
  for (const change of [
    { data: Buffer.from('garbage') },
    { data: Buffer.alloc(0) },
    { consistencyMarker: 4 },
    { consistencyMarker: -1 }
  ]) {
    faults.set(SaveSnapshot.path, (serve, request) =>
      serve(
        encodeMessage(SaveStateSnapshotRequest, { ...SaveStateSnapshotRequest.decode(request), ...change })
      )
    )
    for (const read of [3, 3, 0])
      t.strictSame(await load(positions('a', JSON.stringify(change))), { value: range(3), read })
  }
})

t.test('a snapshot belongs to its key, criteria, application, caller and roles', async t => {
  const { load, connect, port } = await setUp(t)
  await load()
  t.has(await load(positions('a', 'other')), { read: 3 })
  t.strictSame((await load(positions('b'))).value, [])
  t.has(await load(positions('a'), connect('billing')), { read: 3 })
  const callers: Identity[] = [
    { id: 'x', name: 'x' },
    { id: 'x', name: 'x', roles: ['READ@default'] }
  ]
  for (const identity of callers) {
    port.rights = new CallRights(
      { may: () => true, check() {}, hold: () => () => {} },
      identity,
      'LIST_EVENTS'
    )
    t.has(await load(), { read: 3 })
  }
  port.rights = ALL_RIGHTS
  t.has(await load(), { read: 0 })
})

const REPLACEMENT = encodeMessage(Event, {
  ...Event.decode(Buffer.alloc(0)),
  messageIdentifier: '0',
  timestamp: 1000,
  payload: { type: 'Added', revision: '1', data: Buffer.from('{}') }
})
const CHANGES: Record<string, (fixture: Awaited<ReturnType<typeof setUp>>) => unknown> = {
  'a transformation': ({ store }) => transform(store, new Map([[0, REPLACEMENT]])),
  'a tag change': ({ store }) => store.feature(dcbFeature).tags.remove(tagsRequest(0, ['id=a'])),
  'a plugin': ({ interception }) =>
    interception.open('default', 'key', [{ name: 'p', hooks: { read() {} } }]),
  'a loss of events': ({ store }) => store.state.eventsLost(0),
  async 'deletion by age'({ store }) {
    const retention = store.feature(retentionFeature)
    await retention.ignoreDeleted(true)
    await retention.sealSegment()
    await deleteStep(store, 1)
  },
  async 'a state transfer'({ history, member }) {
    const other = await openMember(dcbDisk(history))
    await append(other.store, [{ id: 'x', name: 'Other', tags: [] }])
    await other.checkpoint()
    await transferState(other, member)
  }
}

for (const [name, change] of Object.entries(CHANGES))
  t.test(`no snapshot outlives ${name}`, async t => {
    const stored = await setUp(t)
    await stored.load()
    await change(stored)
    t.strictSame(await stored.load(), await stored.load({ ...positions('a'), snapshot: undefined }))

    const racing = await setUp(t)
    racing.faults.set(SaveSnapshot.path, async serve => {
      await change(racing)
      await racing.events.load({ b: positions('b') })
      return serve()
    })
    await racing.load()
    t.strictSame([racing.cache.bytes, racing.errors], [0, []], 'not even one that was on its way')
  })

t.test('a snapshot of the remaining events does not hide that others were deleted', async t => {
  const fixture = await setUp(t)
  const retention = fixture.store.feature(retentionFeature)
  await retention.sealSegment()
  await deleteStep(fixture.store, 1)
  await retention.ignoreDeleted(true)
  await fixture.add(3, 'a')
  await fixture.load()
  await retention.ignoreDeleted(false)
  await t.rejects(fixture.load(), { code: 'AXONIQ-9000' })
})

t.test('a load ignores a snapshot that has overtaken its head', async t => {
  const { load, cache, store } = await setUp(t)
  await load()
  const { id, snapshots } = cache.open(store, 'anonymous')
  cache.save(
    store,
    id,
    { caller: 'anonymous', key: [...snapshots!.keys()][0]! },
    { marker: 4, data: serialize(range(4)) }
  )
  t.strictSame(await load(), { value: range(3), read: 3 })
})

t.test('stale snapshots leave the memory within a second, even if nobody reads', async t => {
  const { load, store, member, cache, clock } = await setUp(t)
  for (const change of [() => store.invalidateReads(), () => member.deleteContext()]) {
    await load()
    t.ok(cache.bytes > 0)
    await change()
    clock.advance(1000)
    t.equal(cache.bytes, 0)
  }
})

t.test('snapshots expire only if there are read hooks, and renewing them does not help', async t => {
  const { load, clock, interception, add } = await setUp(t)
  await load()
  clock.advance(HOUR_MS)
  t.has(await load(), { read: 0 })
  await add(3, 'a')
  interception.open('default', 'key', [{ name: 'p', hooks: { read() {} } }])
  await load()
  clock.advance(HOUR_MS - 1)
  await add(3, 'a')
  t.has(await load(), { read: 3 })
  clock.advance(1)
  t.has(await load(), { read: 9 })
})

t.test('a full cache evicts the oldest snapshots of the largest caller in the largest context', async t => {
  const { cache, store, load } = await setUp(t, 10_000)
  const other = (await openMember(dcbDisk())).store
  await load()
  const save = (caller: string, key: string, bytes: number) =>
    cache.save(other, cache.open(other, caller).id, { caller, key }, { marker: 1, data: Buffer.alloc(bytes) })
  save('modest', 'only', 1)
  for (const i of range(100)) save('greedy', `${i}`, 1980)
  t.strictSame([...cache.open(other, 'greedy').snapshots!.keys()], ['99', '98', '97'])
  t.equal(cache.open(other, 'modest').snapshots?.size, 1)
  t.equal(cache.open(store, 'anonymous').snapshots?.size, 1)
})

t.test('limits', async t => {
  const { events, load, errors, calls, saved } = await setUp(t)
  for (const _ of range(2)) t.has(await load(constant('x'.repeat(50_000), 'large')), { read: 3 })
  t.match(errors.join('|'), /^[^|]*state large.*the limit is 50000[^|]*$/)

  const named = (states: State[]) => Object.fromEntries(states.entries())
  for (const i of range(3)) await load(constant('x'.repeat(40_000), `${i}`))
  const values = await events.load(named(range(3).map(i => constant('folded', `${i}`))))
  t.strictSame(
    Object.values(values).map(value => value === 'folded'),
    [false, false, true],
    'one message of snapshots'
  )
  await saved()

  calls.paths.length = 0
  await events.load(named(range(20).map(i => positions('a', `many-${i}`))))
  t.equal(calls.paths.filter(path => path === SaveSnapshot.path).length, 16)
  await t.resolves(events.load(named(Array(1000).fill(positions('b')))))
  await t.rejects(events.load(named(Array(1001).fill(positions('b')))), /at most 1000 states/)
  const wide = { ...positions('b'), criteria: [{ types: range(6000).map(String) }] }
  await t.rejects(events.load(named([wide, wide])), /max-criteria-terms/)

  const roomy = await setUp(t, 8_000_000, 4_000_000)
  for (const read of [3, 0]) t.has(await roomy.load(constant('x'.repeat(1_500_000), 'large')), { read })

  const disabled = await setUp(t, 0)
  await disabled.load()
  t.strictSame([disabled.calls.paths, disabled.errors], [[Load.path], []])
})

t.test('values come back as they were, even from another realm', async t => {
  const { load, errors } = await setUp(t)
  const shared = { at: new Date(5), bytes: Buffer.from('x'), ['__proto__']: 1, constructor: 2 }
  const rich = { map: new Map([[1n, new Set([shared])]]), list: [shared, undefined, Number.NaN], shared }
  for (const [i, value] of [undefined, null, 0, rich].entries()) {
    await load(constant(value, `${i}`))
    t.ok(isDeepStrictEqual(await load(constant(value, `${i}`)), { value, read: 0 }))
  }
  const copy = (await load(constant(rich, '3'))).value as typeof rich
  t.equal(copy.list[0], copy.shared)
  const foreign = constant(runInNewContext('({ a: [new Map([[1, new Date(5)]])] })'), 'foreign')
  await load(foreign)
  t.strictSame(await load(foreign), { value: { a: [new Map([[1, new Date(5)]])] }, read: 0 })
  t.strictSame(errors, [])
})

t.test('in a sandbox like that of Jest, a snapshot is made of the objects of that realm', async t => {
  const entryPoints = [fileURLToPath(new URL('../../src/client/events/snapshots.js', import.meta.url))]
  const { outputFiles } = await build({ entryPoints, bundle: true, platform: 'node', write: false })
  const globals = {
    module: {},
    require: createRequire(import.meta.url),
    Buffer,
    data: serialize({ at: new Date() })
  }
  const check = 'module.exports.decodeSnapshot(data).at instanceof Date'
  t.ok(runInNewContext(`${outputFiles[0]!.text};${check}`, globals))
})

t.test('a value that would change is never saved, and is reported once, from the first event on', async t => {
  const { load, add, errors, cache } = await setUp(t)
  await add(1, 'short')
  const cases = {
    'an instance of Money': new Map([[1, [new (class Money {})()]]]),
    'an instance of Counts': new (class Counts extends Map {})(),
    'a function': { total() {} },
    'a getter': {
      get total() {
        return 1
      }
    },
    'named by a symbol': { [Symbol('s')]: 1 },
    'without a prototype': Object.create(null),
    'a derived object': Object.create({ total: 1 }),
    'properties of its own': Object.assign(new Set(), { total: 1 })
  }
  for (const [i, [reason, value]] of Object.entries(cases).entries()) {
    await load(constant(value, `${i}`, 'short'))
    t.match(String(errors.pop()), reason)
    t.equal((await load(constant(value, `${i}`))).value, value)
  }
  t.strictSame([errors, cache.bytes], [[], 0])
})

t.test('only the first loads pay for checking a value that needs no snapshot yet', async t => {
  const { events, errors } = await setUp(t)
  const unsupported = { ...positions('empty'), initial: () => new WeakMap(), evolve: () => new WeakMap() }
  for (const _ of range(100)) await events.load({ value: positions('empty') })
  await events.load({ unsupported })
  t.strictSame(errors, [])
  await t.rejects(events.load({ value: positions('a', '') }), /^snapshot.key must be/)
})
