import t from 'tap'
import type { GroupRole } from '../../../src/consensus/index.js'
import { Recorder } from './recorder.js'
import { type ClusterOptions, GROUP, TestCluster } from './test-cluster.js'

const FIVE = new Array<GroupRole>(5).fill('PRIMARY')

const leadsOf = (cluster: TestCluster) =>
  cluster.nodes.map(
    ({ consensus }) => consensus.groups().filter(group => consensus.status(group)?.role === 'leader').length
  )

const transfersOf = ({ nodes }: TestCluster) =>
  nodes.reduce((sum, { consensus }) => sum + consensus.metrics.balancingTransfers, 0)

/** Starts one group per letter of `leaders`, led by the node of that name. The first letter must be a. */
async function ledBy(leaders: string, options: ClusterOptions = {}, balanceMs = 1000): Promise<TestCluster> {
  const cluster = await TestCluster.start({
    groups: leaders.length,
    options: { timing: { balanceMs, preferPauseMs: 5000 } },
    ...options
  })
  for (const [i, leader] of [...leaders].entries())
    cluster.nodes.find(({ name }) => name === leader)!.consensus.campaign(GROUP + i)
  await cluster.settle()
  return cluster
}

t.test(
  'a node that leads too many groups transfers them one at a time until leadership is balanced',
  async t => {
    const cluster = await ledBy('a'.repeat(9))
    t.same(leadsOf(cluster), [9, 0, 0])
    await cluster.advance(4000)
    t.same(leadsOf(cluster), [9, 0, 0], 'a new leader is left in place for a while')
    await cluster.advance(12_000)
    t.same(leadsOf(cluster), [3, 3, 3])
    const { transfersStarted, transfersFailed, ledGroups } = cluster.a.consensus.metrics
    t.same([transfersStarted, transfersFailed, ledGroups], [6, 0, 3])
    await cluster.advance(15_000)
    t.equal(transfersOf(cluster), 6)
  }
)

t.test('a few groups are spread with the fewest possible transfers', async t => {
  const cases = [
    ['a', [1, 0, 0], 0],
    ['aa', [1, 1, 0], 1],
    ['aaa', [1, 1, 1], 2],
    ['aaaa', [2, 1, 1], 2]
  ] as const
  for (const [leaders, leads, transfers] of cases) {
    const cluster = await ledBy(leaders)
    await cluster.advance(20_000)
    t.same([leadsOf(cluster), transfersOf(cluster)], [leads, transfers], leaders)
  }
})

t.test('nodes that check at the same instant do not all choose the same target', async t => {
  const cluster = await ledBy('aabbccdd', { roles: FIVE })
  await cluster.advance(20_000)
  t.same([leadsOf(cluster), transfersOf(cluster)], [[1, 2, 2, 2, 1], 1])
})

t.test('a group does not bounce between two nodes that each lead groups unknown to the other', async t => {
  const members = ['ab', 'ac', 'ac', 'bd', 'bd']
  const cluster = await ledBy('aaabb', {
    roles: FIVE.slice(1),
    priorities: [1, 1, 0, 0],
    membersOf: group => [...members[group - GROUP]!]
  })
  await cluster.advance(20_000)
  t.same([leadsOf(cluster), transfersOf(cluster)], [[3, 2, 0, 0], 0], 'nor does it move to a lower priority')
})

t.test('pinned groups stay, and do not keep other nodes from balancing', async t => {
  const cluster = await ledBy('aaabb')
  for (const group of [1, 2, 3]) await cluster.a.consensus.pinLeader(group)
  await cluster.advance(20_000)
  t.same([leadsOf(cluster), transfersOf(cluster)], [[3, 1, 1], 1])
})

t.test('lightweight groups are neither counted nor moved', async t => {
  let created = 0
  const machine = () => Object.assign(new Recorder(), { isLightweight: created++ % 3 < 2 })
  const cluster = await ledBy('aaa', { machine })
  await cluster.advance(10_000)
  t.same(leadsOf(cluster), [3, 0, 0])
})

t.test('leadership does not move if balancing is disabled', async t => {
  const cluster = await ledBy('a'.repeat(9), {}, 0)
  await cluster.advance(15_000)
  t.same(leadsOf(cluster), [9, 0, 0])
})

t.test('leadership is not transferred to a node with a stalled disk', async t => {
  const cluster = await ledBy('a'.repeat(9))
  cluster.b.log.hold()
  t.equal(await cluster.propose(cluster.a, 'x'), 'result of x', 'the others continue')
  await cluster.advance(16_000)
  t.same(leadsOf(cluster), [5, 0, 4])
  t.equal(cluster.a.consensus.metrics.transfersFailed, 0)
  cluster.b.log.release()
})

t.test('leadership is not transferred to a node that has just disconnected', async t => {
  const cluster = await ledBy('aa')
  await cluster.advance(4500)
  cluster.crash(cluster.b)
  cluster.network.receiver('a').unreachable('b', undefined)
  await cluster.advance(5000)
  t.same([leadsOf(cluster), cluster.a.consensus.metrics.transfersFailed], [[1, 0, 1], 0])
})

/** Each fault makes c unfit to lead for a short time. */
const FAULTS: Record<string, (cluster: TestCluster) => Promise<void>> = {
  async 'keeps restarting'(cluster) {
    cluster.crash(cluster.c)
    for (const name of ['a', 'b']) cluster.network.receiver(name).unreachable('c', undefined)
    await cluster.restart(cluster.c)
  },
  async 'keeps going silent'(cluster) {
    cluster.network.isolate('c')
    await cluster.advance(3000)
    cluster.network.heal()
  },
  async 'keeps running out of disk space'(cluster) {
    const setFull = (cannotWrite: boolean) => {
      for (const machine of cluster.c.machines.values()) Object.assign(machine, { cannotWrite })
    }
    setFull(true)
    await cluster.advance(500)
    setFull(false)
  }
}

for (const [name, fault] of Object.entries(FAULTS)) {
  t.test(`a node that ${name} takes no group from a healthy leader until it is stable`, async t => {
    const cluster = await ledBy('aab')
    for (let round = 0; round < 5; round++) {
      await fault(cluster)
      await cluster.advance(3500)
    }
    t.same([leadsOf(cluster), transfersOf(cluster)], [[2, 1, 0], 0])
    await cluster.advance(4000)
    t.same([leadsOf(cluster), transfersOf(cluster)], [[1, 1, 1], 1])
  })
}

t.test('a group is not moved while a new member is catching up', async t => {
  const cluster = await ledBy('aa')
  await cluster.a.consensus.pinLeader(GROUP + 1)
  const member = { id: 4, node: 'd', role: 'PRIMARY', priority: 0 } as const
  // The leader waits for a node that it can connect to, even if that node does not run the group yet.
  await cluster.addBareNode('d')
  const change = cluster.a.consensus.proposeMembership(GROUP, [{ kind: 'add', member }])
  await cluster.advance(10_000)
  t.same(leadsOf(cluster), [2, 0, 0])
  await cluster.addNode('d', 4)
  await cluster.until(() => transfersOf(cluster) === 1)
  await t.resolves(change)
})

t.test('a node that leads far too many groups transfers several per check', async t => {
  const cluster = await ledBy('a'.repeat(60))
  await cluster.advance(22_000)
  t.same(leadsOf(cluster), [20, 20, 20])
  t.equal(cluster.a.consensus.metrics.transfersStarted, 40)
})
