import t from 'tap'
import { scrubMetrics } from '../../../plugins/cluster/metrics.js'
import { checkpointed, until } from '../memory/memory-nodes.js'
import { CONTEXT, range, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, flip, scrub, write } from './corruption.js'

t.test('a repair reads the three newest detached replicas of another node', async t => {
  const tiered = await TieredNodes.form(t, { a: 'PRIMARY', x: '' })
  const [a, x] = [tiered.nodes.node('a'), tiered.nodes.node('x')]
  const metric = ({ cluster }: typeof a, name: string) =>
    [...scrubMetrics(cluster.repair).measurements()].find(one => one.name === name)
  await tiered.fill(25)
  await checkpointed(a, tiered.group)
  const detachedFile = (generation: number, segment: number) =>
    fileOf(segment).replace(CONTEXT, `${CONTEXT}.${generation}`)
  // Only the oldest of the four directories has the segment.
  for (const [generation, segment] of [
    [5, 0],
    [4, 0],
    [3, 0],
    [2, 10]
  ] as const)
    await write(x.disk.fs, detachedFile(generation, segment), a.disk.fs.contentOf(fileOf(segment)))
  flip(a.disk.fs, 12)
  await a.eventStore.integrity.check({ name: CONTEXT, group: tiered.group }, [[12, 13]])
  t.match(metric(a, 'myelin.repair.checks'), { value: 1 })
  t.same(await scrub(tiered, 'a'), ['12'])
  t.match(metric(x, 'myelin.repair.spare.bytes'), { value: 0 })

  await x.disk.fs.remove(detachedFile(5, 0))
  await until('a has repaired its file', () => a.cluster.repair.status.filesRepaired === 1)
  t.same(await tiered.read('a'), range(0, 25))
  t.ok(x.eventStore.detachedReader.stats.bytes > 0)
})
