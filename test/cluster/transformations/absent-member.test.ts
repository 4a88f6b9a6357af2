import t from 'tap'
import { aggregateFeature, transformationFeature } from '../../../src/eventstore/index.js'
import { event } from '../../eventstore/store-fixture.js'
import {
  beginApplying,
  filesWithSecret,
  isFinished,
  SECRET
} from '../../eventstore/transformations/transformation-fixture.js'
import { checkpointed, createNodes, until } from '../memory/memory-nodes.js'
import { virtualTime } from '../memory/virtual-time.js'

t.test('an erasure does not wait for the entries that the log keeps for an absent member', async t => {
  const nodes = createNodes(t)
  nodes.balancesLeaders = false
  nodes.catchUpBytesMax = 1024 * 1024
  const [a, b] = await nodes.form('a', 'b', 'c')
  const { group } = a!.cluster.admin.metadata.find('default')!
  const stateOn = (name: string) =>
    nodes.node(name).eventStore.get('default').state.stateOf(transformationFeature)
  const disk = nodes.crash('c')
  const crashedMs = virtualTime.monotonicMs()
  const store = a!.eventStore.get('default')
  await store.feature(aggregateFeature).append([event('jane', 0, 1000, SECRET)])
  const { index } = a!.consensus.applied(group)
  await until('b has the event', () => b!.consensus.applied(group).index >= index)
  for (const node of [a!, b!]) {
    await checkpointed(node, group)
    t.ok(node.journal.firstIndex(group) <= index, `${node.name} keeps the entry for c`)
  }

  await beginApplying(store, new Map([[store.lastToken(), undefined]]))
  await until('a has rewritten its file', () => isFinished(store))
  await store.feature(transformationFeature).compact()
  for (const { name, disk } of [a!, b!]) {
    await until(`${name} has compacted`, () => stateOn(name).finishedCompactions === 1)
    t.same(filesWithSecret(disk.fs), [], name)
  }
  t.ok(virtualTime.monotonicMs() - crashedMs < 30_000, 'the entries were not kept for their whole minute')

  await nodes.start('c', disk)
  await until('c has compacted', () => stateOn('c').finishedCompactions === 1)
  t.same(filesWithSecret(disk.fs), [])
})
