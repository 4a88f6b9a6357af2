import t from 'tap'
import { createKnownProcessors } from '../../src/cluster/index.js'
import { CONTEXT, TieredNodes } from './retention/tiered-nodes.js'

t.test(
  'the known processors of a context are bounded, and restricted clients leave room for others',
  async t => {
    const { cluster } = (await TieredNodes.form(t, { a: 'PRIMARY' })).nodes.node('a')
    const known = createKnownProcessors(cluster, 'a')
    const many = (application: string) =>
      Array.from({ length: 3000 }, (_, i) => ({ name: `p${i}`, application, tokenStoreIdentifier: 'store' }))
    const countOf = (name: string) =>
      known.of(CONTEXT).filter(({ application }) => application === name).length
    await known.save(
      CONTEXT,
      many('reader').map(processor => ({ ...processor, isRestricted: true }))
    )
    await known.save(CONTEXT, many('shop'))
    t.same([countOf('reader'), countOf('shop')], [863, 882])

    const before = cluster.admin.appliedIndex
    await known.save(CONTEXT, many('late'))
    t.equal(cluster.admin.appliedIndex, before, 'what does not fit is not logged')
    await known.save(CONTEXT, [{ ...many('shop')[0]!, position: 7 }])
    t.has(known.of(CONTEXT)[countOf('reader')], { position: 7 }, 'a known one can still be updated')
  }
)
