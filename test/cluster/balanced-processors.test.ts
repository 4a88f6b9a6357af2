import t from 'tap'
import { createContext, setAutoBalancing } from '../../src/cluster/metadata/context-changes.js'
import { EMPTY_STATE } from '../../src/cluster/metadata/records.js'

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
