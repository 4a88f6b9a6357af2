import t from 'tap'
import { initialMembership } from '../../src/cluster/metadata/positions.js'
import type { ContextRecord } from '../../src/cluster/metadata/records.js'
import type { Member } from '../../src/consensus/index.js'

const member = (id: number): Member => ({ id, node: `node-${id}`, role: 'PRIMARY', priority: 0 })
const context = (founders?: readonly Member[]): ContextRecord => ({
  name: 'default',
  contextId: 1,
  group: 1,
  directory: 'default',
  replicationGroup: 'default',
  metaData: {},
  settled: 0,
  ...(founders && { founders })
})

t.test(
  'initial members start with the same configuration, and later members start with an empty one',
  async t => {
    const bootstrapped = context([member(1), member(2)])
    t.same(initialMembership(bootstrapped, member(2))?.conf.voters, [1, 2])
    t.same(initialMembership(bootstrapped, member(3))?.conf.voters, [])
  }
)

t.test(
  'a context from a version without clustering has one initial member, and a joining node does not replace it',
  async t => {
    t.equal(initialMembership(context(), member(1)), undefined, 'a single-member group')
    t.same(initialMembership(context(), member(2)), {
      self: 2,
      conf: { voters: [], outgoing: [], learners: [], learnersNext: [], autoLeave: false },
      members: []
    })
  }
)
