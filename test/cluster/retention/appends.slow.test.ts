import t, { type Test } from 'tap'
import {
  aggregateFeature,
  dcbFeature,
  snapshotFeature,
  transformationFeature
} from '../../../src/eventstore/index.js'
import { wrapMessage } from '../../../src/wire/index.js'
import { append } from '../../eventstore/dcb/dcb-fixture.js'
import { event } from '../../eventstore/store-fixture.js'
import { isFinished } from '../../eventstore/transformations/transformation-fixture.js'
import { tagsRequest } from '../../support/dcb-messages.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'
import { AT_ONCE, CONTEXT, eventually, TieredNodes } from './tiered-nodes.js'

const CONFLICT = { code: 'AXONIQ-2000' }
const NEW = [{ id: 'new', name: 'Counted', tags: [] }]
/** The tag index holds only the hash of so long a type. */
const LONG_TYPE = 'T'.repeat(300)
const ofType = (type: string, bytes: Buffer) => Buffer.concat([bytes, wrapMessage(4, Buffer.from(type))])

/**
 * Creates a converted context whose first 30 events or more are offloaded. Among them are the aggregates `classic`, `both`, `tagged` and
 * `hashed`, and an event with the tag `Other=classic`.
 */
async function converted(t: Test): Promise<TieredNodes> {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' })
  const store = tiered.store('a')
  const aggregates = store.feature(aggregateFeature)
  await eventually(() => aggregates.append([event('classic', 0), event('classic', 1), event('both', 0)]))
  await tiered.admin.convertContext(CONTEXT)
  await until('the context is converted', () => store.feature(dcbFeature).isActive)
  await aggregates.append([event('tagged', 0), event('both', 1), ofType(LONG_TYPE, event('hashed', 0))])
  await append(store, [{ id: 'other', name: 'Counted', tags: ['Other=classic', 'Alien=tagged'] }])
  await tiered.fill(40)
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '---E' })
  await until('the tag index has been flushed', () => store.feature(dcbFeature).indexStats.tables > 0)
  return tiered
}

/** Stops the SECONDARY, and restarts the primary so that it has cached nothing. Returns a function that starts the SECONDARY again. */
async function stopSecondary(tiered: TieredNodes, meanwhile = async () => {}) {
  const disk = tiered.nodes.crash('s')
  await meanwhile()
  await tiered.restart('a')
  await eventually(() => append(tiered.store('a'), NEW))
  await until('the SECONDARY is reported', () => /s is a SECONDARY/.test(status(tiered)))
  return () => tiered.nodes.start('s', disk)
}

function status(tiered: TieredNodes): string {
  return tiered.admin
    .health()
    .findings.map(({ kind, meaning }) => `${kind}: ${meaning}`)
    .join('\n')
}

async function failsFast(t: Test, what: string, write: () => Promise<unknown>): Promise<void> {
  const startMs = virtualTime.monotonicMs()
  await t.rejects(write(), { code: 'AXONIQ-7000', message: /^Nothing was stored.*Start a SECONDARY/ }, what)
  t.ok(virtualTime.monotonicMs() - startMs < 1000, `${what} does not wait`)
}

t.test('appends and snapshots need no offloaded events, even after a restart', async t => {
  const tiered = await converted(t)
  await stopSecondary(tiered)
  const store = tiered.store('a')
  const aggregates = store.feature(aggregateFeature)
  const highest = { classic: 1, tagged: 3, both: 4 }
  for (const [id, sequence] of Object.entries(highest)) {
    t.equal(await aggregates.highestSequence(id), sequence, 'tags with other keys are not part of it')
    await store.feature(snapshotFeature).append(event(id, sequence))
    await t.rejects(aggregates.append([event(id, sequence)]), CONFLICT)
    await aggregates.append([event(id, sequence + 1)])
  }
  await append(store, [{ id: 'late', name: 'Counted', tags: ['Order=tagged'] }])
  const stale = ofType('Renamed', event('tagged', store.lastToken()))
  await t.rejects(aggregates.append([stale]), CONFLICT, 'the type of the offloaded event still applies')
  t.equal(await append(store, NEW, { from: 0, criteria: [] }), 'conflict')
  t.equal(await append(store, NEW, { from: 0, criteria: [{ tags: ['Other=classic'] }] }), 'conflict')
  t.match(status(tiered), 'Appends are not affected')
})

t.test('a write that does need an offloaded event fails at once, until the SECONDARY is back', async t => {
  const tiered = await converted(t)
  const startSecondary = await stopSecondary(tiered)
  const store = tiered.store('a')
  const transformations = store.feature(transformationFeature)
  const id = await transformations.start('')
  const change = transformations.change([{ id, sequence: 0, token: 0, replacement: undefined }])
  const writes = {
    'a tag change': () => store.feature(dcbFeature).tags.add(tagsRequest(6, ['late=1'])),
    'an append': () => store.feature(aggregateFeature).append([ofType(LONG_TYPE, event('hashed', 6))])
  }
  for (const [what, write] of Object.entries(writes)) await failsFast(t, what, write)
  await until('the status reports it', () => /oldEventsMissing: Appends are affected/.test(status(tiered)))
  await startSecondary()
  t.equal(await change, 1, 'a transformation waits for it, as a read does')
  for (const write of Object.values(writes)) await eventually<unknown>(write)
  await until('the status is clear', () => !/oldEventsMissing/.test(status(tiered)))
})

t.test('the status says that appends are affected while the leader cannot rebuild its tag index', async t => {
  const tiered = await converted(t)
  const { fs } = tiered.nodes.node('a').disk
  const startSecondary = await stopSecondary(tiered, async () => {
    for (const path of fs.paths.filter(path => path.endsWith('.tags'))) await fs.remove(path)
    await fs.syncDirectory(`${tiered.store('a').options.directory}/tags`)
  })
  await until('the status reports it before any append fails', () =>
    /oldEventsMissing: Appends are affected/.test(status(tiered))
  )
  t.notMatch(status(tiered), 'not affected')
  const store = tiered.store('a')
  const criteria = [{ tags: ['Order=unused'] }]
  const next = () => store.feature(aggregateFeature).append([event('classic', 2)])
  await failsFast(t, 'a condition', () => append(store, NEW, { from: 0, criteria }))
  await failsFast(t, 'an aggregate append', next)
  await failsFast(t, 'a snapshot', () => store.feature(snapshotFeature).append(event('tagged', 3)))
  t.equal(await append(store, NEW, { from: 39, criteria }), 41, 'a recent marker needs no old events')
  await startSecondary()
  await eventually(next)
  await until('the status is clear', () => status(tiered) === '')
})

t.test('an idle context that was converted after offloading keeps its tag index over a restart', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' })
  await tiered.fill(40)
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '---E' })
  await checkpointed(tiered.nodes.node('a'), tiered.group)
  await tiered.admin.convertContext(CONTEXT)
  const dcb = tiered.store('a').feature(dcbFeature)
  await until('the index is built', () => dcb.indexStats.unindexedEvents === 0 && !dcb.indexStats.isBusy)
  await stopSecondary(tiered)
  t.equal(await append(tiered.store('a'), NEW, { from: 0, criteria: [{ tags: ['Order=unused'] }] }), 41)
})

t.test('a write does not fail because a running SECONDARY has just rewritten a segment', async t => {
  const tiered = await converted(t)
  const store = tiered.store('a')
  const transformations = store.feature(transformationFeature)
  const id = await transformations.start('')
  await transformations.change([{ id, sequence: 0, token: 0, replacement: undefined }])
  // The SECONDARY finishes between two polls of the primary, whose stub is outdated until the next one.
  void tiered.store('s').state.segments.retention.runExclusive(() => virtualTime.sleep(200))
  await transformations.apply(id, 0, '')
  const versionOn = (node: string) => tiered.store(node).state.segments.segmentOf(0).version
  await until('the SECONDARY has rewritten the segment', () => versionOn('s') > versionOn('a'))
  await t.resolves(store.feature(dcbFeature).tags.add(tagsRequest(6, ['late=1'])))
})

t.test(
  'after a transformation, only a condition on the name of a retagged event needs its bytes',
  async t => {
    const tiered = await converted(t)
    const store = tiered.store('a')
    const [transformations, dcb] = [store.feature(transformationFeature), store.feature(dcbFeature)]
    await dcb.tags.add(tagsRequest(0, ['late=1']))
    const id = await transformations.start('')
    await transformations.change([{ id, sequence: 0, token: 0, replacement: undefined }])
    await transformations.apply(id, 0, '')
    await until('the transformation is applied', () => isFinished(store))
    await until('the index is rebuilt', () => !dcb.needsOffloadedEvents && !dcb.indexStats.isBusy)
    await stopSecondary(tiered)
    const unless = (criterion: { tags?: string[]; names?: string[] }) =>
      append(tiered.store('a'), NEW, { from: 0, criteria: [criterion] })
    t.equal(await unless({ tags: ['late=1'] }), 'conflict')
    t.equal(await unless({ tags: ['Order=both'], names: ['Happened'] }), 'conflict')
    await failsFast(t, 'the condition', () => unless({ tags: ['late=1'], names: ['empty'] }))
  }
)
