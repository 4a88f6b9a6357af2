import t from 'tap'
import { aggregateFeature } from '../../../src/eventstore/index.js'
import { event } from '../../eventstore/store-fixture.js'
import { streamOf } from '../../eventstore/transfer-fixture.js'
import { until } from '../memory/memory-nodes.js'
import { CONTEXT, TieredNodes } from '../retention/tiered-nodes.js'
import { fileOf, scrub, write } from './corruption.js'

t.test(
  'accepting a loss takes no events from the backup of a deleted context with the same name',
  async t => {
    const tiered = await TieredNodes.form(t, { a: 'PRIMARY' })
    const { disk } = tiered.nodes.node('a')
    for (let n = 0; n < 15; n++)
      await tiered
        .store('a')
        .feature(aggregateFeature)
        .append([event('gone', n, 1000, 'secret'.repeat(1000))])
    await tiered.restart('a')
    await write(disk.fs, fileOf(0).replace('/events/', '/monday/contexts/'), disk.fs.contentOf(fileOf(0)))
    await tiered.admin.deleteContext(CONTEXT)
    await tiered.admin.createContext({ context: CONTEXT })
    await until('the context is open', () => tiered.has('a'))
    await tiered.fill(15)
    await tiered.restart('a')
    await disk.fs.remove(fileOf(0).replace(CONTEXT, `${CONTEXT}.2`))
    t.same(await scrub(tiered, 'a'), ['0-9'])
    const lost = await tiered.nodes
      .node('a')
      .cluster.repair.acceptLoss(CONTEXT, '/monday')
      .catch(() => undefined)
    t.notSame(lost, [], 'the result does not claim that nothing was lost')
    const served = await streamOf(tiered.store('a')).catch(() => [])
    t.equal(
      served.filter(text => text.includes('secret')).length,
      0,
      'no event of the deleted context is served'
    )
    const request = { aggregateId: 'long', initialSequence: 0, maxSequence: 0, allowSnapshots: false }
    const { value = [] } = await tiered
      .store('a')
      .feature(aggregateFeature)
      .events(request)
      .next()
      .catch(() => ({ value: [] }))
    t.notOk((value as Buffer[])[0]?.includes('gone'), 'an aggregate gets no events from another aggregate')
  }
)
