import t from 'tap'
import { transformationFeature } from '../../../src/eventstore/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import {
  beginApplying,
  collect,
  isFinished
} from '../../eventstore/transformations/transformation-fixture.js'
import { until } from '../memory/memory-nodes.js'
import { AT_ONCE, CONTEXT, eventually, range, TieredNodes } from '../retention/tiered-nodes.js'

const COUNT = 35
const ALL_NEW = new Map(range(0, COUNT).map(n => [n, event('long', n, 1000 + n, 'new'.repeat(n))]))
const NEW_TEXTS = [...ALL_NEW.values()].map(each => each.toString('latin1'))

async function offloadOld(tiered: TieredNodes): Promise<void> {
  await tiered.fill(COUNT)
  await tiered.admin.updateContext(CONTEXT, AT_ONCE)
  await tiered.untilFiles({ a: '---E', s: 'EEEE' })
}

async function compact(tiered: TieredNodes, names: readonly string[]): Promise<void> {
  await eventually(() => tiered.store('a').feature(transformationFeature).compact())
  for (const name of names) {
    const { fs } = tiered.nodes.node(name).disk
    await until(
      `${name} has compacted`,
      () =>
        tiered.has(name) &&
        tiered.store(name).feature(transformationFeature).progress.oldContent === 'erased' &&
        tiered.store(name).state.stateOf(transformationFeature).finishedCompactions > 0
    )
    const old = fs.paths.filter(path => fs.contentOf(path).includes('x'.repeat(100)))
    if (old.length > 0) throw new Error(`${name} has old content in ${old}`)
  }
}

t.test('offloaded events are transformed on a SECONDARY, and on members that were down', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY', p: 'PASSIVE_BACKUP' })
  await offloadOld(tiered)
  await tiered.untilFiles({ p: 'EEEE' })
  const id = await collect(tiered.store('a'), ALL_NEW)
  const disks = { s: tiered.nodes.crash('s'), p: tiered.nodes.crash('p') }
  await tiered
    .store('a')
    .feature(transformationFeature)
    .apply(id, COUNT - 1, '')
  await until('the transformation waits for the SECONDARY', () =>
    /SECONDARY/.test(tiered.store('a').feature(transformationFeature).progress.obstacle ?? '')
  )
  await tiered.nodes.start('s', disks.s)
  await until('the transformation is applied', () => isFinished(tiered.store('a')))
  await tiered.restart('a')
  await tiered.nodes.start('p', disks.p)
  await compact(tiered, ['a', 's', 'p'])
  t.match(tiered.files('a'), /^---/, 'the primary has fetched nothing')
  for (const name of ['a', 's', 'p']) {
    t.same(await eventually(() => tiered.read(name)), range(0, COUNT))
    t.same(await streamOf(tiered.store(name)), NEW_TEXTS)
  }
})

t.test('offloaded events stay readable while the SECONDARY replaces their files', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', s: 'SECONDARY' })
  await offloadOld(tiered)
  const store = tiered.store('a')
  await beginApplying(store, ALL_NEW)
  await until(
    'the SECONDARY has a new file',
    () => tiered.store('s').state.segments.segmentOf(0).version === 1
  )
  store.options.cache.invalidate()
  t.same(await tiered.read('a'), range(0, COUNT))
  await compact(tiered, ['a', 's'])
})

t.test('changes to events that retention has deleted in the meantime are skipped', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
  await tiered.fill(COUNT)
  const store = tiered.store('a')
  const id = await collect(store, ALL_NEW)
  await tiered.deleteFullSegments()
  await tiered.untilFiles({ a: 'E' })
  const late = { id, sequence: COUNT, token: 0, replacement: undefined }
  await t.rejects(store.feature(transformationFeature).change([late]), /no event with token 0/)
  await store.feature(transformationFeature).apply(id, COUNT - 1, '')
  await compact(tiered, ['a'])
  t.same(await streamOf(store), NEW_TEXTS.slice(30))
})
