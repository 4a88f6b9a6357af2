import t, { type Test } from 'tap'
import { quotaHealth, quotaMetrics } from '../../plugins/cluster/quota-status.js'
import {
  aggregateFeature,
  dcbFeature,
  keyedSnapshotFeature,
  scheduleFeature,
  snapshotFeature,
  streamFeature,
  transformationFeature
} from '../../src/eventstore/index.js'
import { append } from '../eventstore/dcb/dcb-fixture.js'
import { event } from '../eventstore/store-fixture.js'
import { transform } from '../eventstore/transformations/transformation-fixture.js'
import { tagsRequest } from '../support/dcb-messages.js'
import { streamProperties } from '../support/stream-client.js'
import { until } from './memory/memory-nodes.js'
import { CONTEXT, DELETING_AT_ONCE, eventually, range, TieredNodes } from './retention/tiered-nodes.js'

const QUOTA_BYTES = 100 * 1024
const REFUSAL = {
  code: 'AXONIQ-1900',
  message: /storage quota of \d+ bytes \(context property storage\.quota\)/
}
const TEXT = 'x'.repeat(10_000)
const IN_A_YEAR_MS = Date.now() + 365 * 86_400_000
/** An encoded DCB `Snapshot` with a name of 10,000 bytes. */
const KEYED_SNAPSHOT = Buffer.concat([Buffer.of(0x0a, 0x90, 0x4e), Buffer.from(TEXT)])

async function withQuota(t: Test, { dcb = false, roles = { a: 'PRIMARY' } as Record<string, string> } = {}) {
  const tiered = await TieredNodes.form(t, roles, { dcb })
  const setQuota = (value: string) => tiered.admin.updateContext(CONTEXT, { 'storage.quota': value })
  await setQuota('100KB')
  await eventually(() => tiered.admin.transferLeadership(CONTEXT, 'a'))
  return { tiered, setQuota, store: tiered.store('a') }
}

/** Repeats a write of about 10 kB until it fails, and checks that the quota stopped it at the right time. */
async function fillWith(t: Test, write: (n: number) => Promise<unknown>): Promise<void> {
  let count = 0
  await t.rejects(async () => {
    for (; count < 50; count++) await write(count)
  }, REFUSAL)
  t.ok(count >= 4 && count <= 11, `${count} writes were accepted`)
}

t.test(
  'concurrent appends exceed the quota by at most one, and a change of the quota applies at once',
  async t => {
    const { tiered, store, setQuota } = await withQuota(t)
    const appendTo = (id: string) => store.feature(aggregateFeature).append([event(id, 0, 1, TEXT)])
    const results = await Promise.allSettled(range(0, 200).map(n => appendTo(`a${n}`)))
    t.equal(results.filter(({ status }) => status === 'fulfilled').length, 11)
    t.equal(await store.currentLastToken(), 10)
    await t.rejects(appendTo('more'), REFUSAL)

    const { cluster, eventStore } = tiered.nodes.node('a')
    const health = async () => quotaHealth(cluster, eventStore).check()
    t.match(
      [...quotaMetrics(eventStore).measurements()],
      [
        { name: 'myelin.context.storage.used', value: store.quota.usedBytes, tags: { context: CONTEXT } },
        { name: 'myelin.context.storage.quota', value: QUOTA_BYTES },
        { name: 'myelin.context.storage.rejected', value: 190 }
      ]
    )
    t.match(await health(), {
      status: 'WARN',
      problems: [{ kind: 'quotaLow', severity: 'broken', context: CONTEXT }]
    })
    await setQuota('115KB')
    const [problem] = (await health()).problems!
    t.match(problem, { kind: 'quotaLow', severity: 'degraded' })
    await setQuota(problem!.command!.at(-1)!.split('=')[1]!)
    t.match(await health(), { status: 'UP' })
    await appendTo('raised')
    await setQuota('1KB')
    await t.rejects(appendTo('lowered'), REFUSAL)
    await setQuota('')
    await appendTo('removed')
    for (const value of ['0', '-1MB', '1.5GB', 'ten', '99999999TB'])
      await t.rejects(setQuota(value), { code: 'AXONIQ-2311', message: /must be a positive size/ }, value)
  }
)

t.test('snapshots count, also after a change of leader and a restart', async t => {
  const { tiered, store } = await withQuota(t, { roles: { a: 'PRIMARY', b: 'PRIMARY', c: 'PRIMARY' } })
  await store.feature(aggregateFeature).append(range(0, 50).map(n => event('one', n)))
  const snapshot = (node: string, n: number) =>
    tiered
      .store(node)
      .feature(snapshotFeature)
      .append(event('one', n, 1, TEXT))
  await fillWith(t, n => snapshot('a', n))
  await tiered.restart('b')
  await until('b has the cluster metadata', () => tiered.store('b').quota.quotaBytes !== undefined)
  await eventually(() => tiered.admin.transferLeadership(CONTEXT, 'b'))
  await tiered.store('b').caughtUp()
  // A measurement is slightly below the estimate that it replaces, so one more snapshot may fit.
  await snapshot('b', 48).catch(() => {})
  await t.rejects(snapshot('b', 49), REFUSAL)
})

t.test('schedules count, but can still be published and cancelled, which frees space', async t => {
  const { store } = await withQuota(t)
  const schedules = store.feature(scheduleFeature)
  const tokens: string[] = []
  const schedule = async (n: number) =>
    tokens.push(await schedules.schedule(IN_A_YEAR_MS, event(`s${n}`, 0, 1, TEXT)))
  await fillWith(t, schedule)
  t.same(await schedules.fire([tokens.pop()!]), [undefined])
  for (const token of tokens) await schedules.cancel(token)
  await until('the space is free', () => store.quota.usedBytes < QUOTA_BYTES / 2)
  await t.resolves(schedule(99))
})

t.test('DCB snapshots and tags count, and can be deleted at the quota', async t => {
  const { store } = await withQuota(t, { dcb: true })
  const snapshots = store.feature(keyedSnapshotFeature)
  const { tags } = store.feature(dcbFeature)
  const tagged = [{ id: '1', name: 'Tagged', tags: ['seat=1'] }]
  const key = Buffer.from('key')
  await append(store, tagged)
  await fillWith(t, n => snapshots.add(key, { sequence: BigInt(n), snapshot: KEYED_SNAPSHOT }, false))
  await t.rejects(append(store, tagged), REFUSAL)
  await t.rejects(tags.add(tagsRequest(0, ['seat=2'])), REFUSAL)
  await tags.remove(tagsRequest(0, ['seat=1']))
  await snapshots.delete(key, 100n)
  await until('the space is free', () => store.quota.usedBytes < QUOTA_BYTES / 2)
  await t.resolves(tags.add(tagsRequest(0, ['seat=2'])))
})

t.test('far above its quota, a context can use streams, erase events and delete them by age', async t => {
  const { tiered, store, setQuota } = await withQuota(t)
  await setQuota('')
  await tiered.fill(200)
  await setQuota('100KB')
  await store.feature(streamFeature).create('stream', streamProperties({ segments: 1 }))
  await store.feature(streamFeature).reset('stream', { $case: 'position', value: 3 })
  await transform(store, new Map([[0, undefined]]))
  await store.feature(transformationFeature).compact()
  await t.rejects(store.feature(aggregateFeature).append([event('new', 0)]), REFUSAL)
  await tiered.admin.updateContext(CONTEXT, DELETING_AT_ONCE)
  await until('the space is free', () => store.quota.usedBytes < QUOTA_BYTES / 2)
  await t.resolves(store.feature(aggregateFeature).append([event('new', 0)]))
})

t.test('transformations cannot grow a context beyond its headroom', async t => {
  const { store } = await withQuota(t)
  await store.feature(aggregateFeature).append(range(0, 20).map(n => event('one', n)))
  await t.rejects(async () => {
    for (const n of range(0, 20)) await transform(store, new Map([[n, event('one', n, 1, TEXT.repeat(20))]]))
  }, REFUSAL)
  t.ok(store.state.segments.stats.bytes < QUOTA_BYTES + 1.5 * 1024 * 1024)
})

t.test('new persistent streams cannot grow a context beyond its headroom', async t => {
  const { store } = await withQuota(t)
  const sequencingPolicy = { policyName: 'MetaDataSequencingPolicy', parameter: [TEXT.repeat(3)] }
  const create = (id: string) =>
    store.feature(streamFeature).create(id, streamProperties({ sequencingPolicy }))
  await t.rejects(async () => {
    for (const n of range(0, 60)) await create(`s${n}`)
  }, REFUSAL)
  t.equal(await create('s0'), false, 'an existing stream can still be opened')
})
