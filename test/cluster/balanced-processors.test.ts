import t from 'tap'
import { createBalancingPlan } from '../../src/cluster/index.js'
import { createContext, setAutoBalancing } from '../../src/cluster/metadata/context-changes.js'
import { EMPTY_STATE } from '../../src/cluster/metadata/records.js'
import { CONTEXT, TieredNodes } from './retention/tiered-nodes.js'

t.test('a context remembers only its 1,000 most recent auto-balanced event processors', async t => {
  let state = createContext(
    { ...EMPTY_STATE, initialised: true },
    { kind: 'createContext', name: 'a', replicationGroup: 'a', metaData: {} }
  )
  const set = (name: string, isBalanced = true) =>
    setAutoBalancing(state, {
      kind: 'balanceProcessor',
      context: 'a',
      name,
      tokenStoreIdentifier: '',
      isBalanced
    })
  for (let count = 0; count <= 1000; count++) state = set(`p${count}`)
  t.has(state.contexts[0]!.balanced, { length: 1000, 0: { name: 'p1' } })
  t.has(set('p1', false).contexts[0]!.balanced, { length: 999, 0: { name: 'p2' } })
  t.throws(() => set('p'.repeat(1001)), { code: 'AXONIQ-2311' })
})

t.test(
  'a client cannot inflate the cluster metadata, or flood its log, with balancing strategies',
  async t => {
    const { cluster } = (await TieredNodes.form(t, { a: 'PRIMARY' })).nodes.node('a')
    const plan = createBalancingPlan(cluster, 'a')
    const processor = (name: string) => ({ context: CONTEXT, name, tokenStoreIdentifier: '' })
    // A control character takes six bytes in JSON.
    const large = Array.from({ length: 40 }, (_, i) => processor(`${i}`.padEnd(1000, '\u0001')))
    await Promise.all(large.map(each => plan.set(each, true)))
    t.same(large.filter(plan.includes), large.slice(-21), 'the oldest are dropped')
    await t.rejects(plan.set(processor('p'.repeat(200_000)), true), { code: 'AXONIQ-2311' } as never)
    t.equal(large.filter(plan.includes).length, 21, 'a rejected change drops none')

    const before = cluster.admin.appliedIndex
    const pending = Array.from({ length: 1000 }, () => plan.set(processor('same'), true))
    await t.rejects(plan.set(processor('other'), true), { code: 'AXONIQ-1900' } as never)
    await Promise.all(pending)
    t.equal(cluster.admin.appliedIndex, before + 1, 'equal changes are logged once')
    await plan.set(processor('other'), true)
  }
)
