import t from 'tap'
import { aggregateFeature, retentionFeature } from '../../../../src/eventstore/index.js'
import { until } from '../../../cluster/memory/memory-nodes.js'
import { fileOf, scrub, whileDown } from '../../../cluster/repair/corruption.js'
import { CONTEXT, eventually, TieredNodes } from '../../../cluster/retention/tiered-nodes.js'
import { event } from '../../../eventstore/store-fixture.js'
import { transform } from '../../../eventstore/transformations/transformation-fixture.js'
import { BackupVolume } from './memory-backups.js'

const ERASURE = new Map([[3, event('long', 3, 1003, 'erased')]])

t.test(
  'retains the last backup of events that were accepted as lost, even if their segment was rewritten',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
    const volume = new BackupVolume()
    await tiered.fill(15)
    await volume.create(tiered.nodes.node('a'), '1')
    await transform(tiered.store('a'), ERASURE)
    await whileDown(tiered, ['a'], fs => fs.remove(fileOf(0)))
    await scrub(tiered, 'a')
    t.same(await tiered.nodes.node('a').cluster.repair.acceptLoss(CONTEXT), [[0, 10]])
    await volume.create(tiered.nodes.node('a'), '2', { keep: 1 })
    t.same(await volume.directories, ['1', '2'])
  }
)

t.test(
  'retains a backup with a different history, even if the segment with the fork was rewritten',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PASSIVE_BACKUP', x: 'PRIMARY' })
    const { nodes } = tiered
    const volume = new BackupVolume()
    await tiered.fill(4)
    await tiered.untilEvent(3, 'a')
    nodes.network.filter = (_from, _to, { group }) => group !== tiered.group
    for (let n = 0; n < 2; n++)
      await tiered
        .store('x')
        .feature(aggregateFeature)
        .append([event('lost', n)])
    await volume.create(nodes.node('x'), '1')
    const disk = nodes.crash('x')
    nodes.network.filter = () => true
    const order = { context: CONTEXT, by: 'test', node: 'a', cluster: tiered.admin.cluster! }
    await eventually(() => nodes.node('a').cluster.quorumRecovery.recover(order))
    await tiered.fill(8)
    await until('a may transform', () => tiered.store('a').feature(retentionFeature).isSupported)
    await transform(tiered.store('a'), ERASURE)
    await nodes.start('x', disk)
    await eventually(() => tiered.admin.setMember(CONTEXT, { node: 'x', role: 'PASSIVE_BACKUP' }))
    await tiered.untilEvent(7, 'x')
    await nodes.settled()
    await volume.create(nodes.node('x'), '2', { keep: 1 })
    t.same(await volume.directories, ['1', '2'])
  }
)
