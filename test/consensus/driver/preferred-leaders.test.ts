import t from 'tap'
import { outcome, TestCluster, type TestNode } from './test-cluster.js'

/** Advances time under load, so that b always has every entry except the latest. */
async function underLoad(cluster: TestCluster, ms: number): Promise<void> {
  cluster.b.log.hold()
  for (let passed = 0; passed < ms; passed += 50) {
    const leader = cluster.leader
    if (leader !== undefined && leader !== cluster.b) void outcome(cluster.propose(leader, `${passed}`))
    await cluster.settle()
    cluster.clock.advance(50)
    cluster.b.log.releaseWrites()
    await cluster.settle()
  }
  cluster.b.log.release()
  await cluster.settle()
}

t.test('a preferred member becomes leader after it returns, even under load', async t => {
  const cluster = await TestCluster.start({ priorities: [1, 5, 1] })
  cluster.crash(cluster.b)
  await cluster.advance(8000)
  t.equal(cluster.leader, cluster.a)
  await cluster.restart(cluster.b)
  await underLoad(cluster, 4000)
  t.equal(cluster.leader, cluster.a, 'not immediately')
  await underLoad(cluster, 6000)
  t.equal(cluster.leader, cluster.b)
})

t.test('a flapping preferred member does not become leader every time it returns', async t => {
  const cluster = await TestCluster.start({ priorities: [1, 5, 1] })
  await cluster.until(() => cluster.leader === cluster.b)
  const comesBack = async (): Promise<TestNode> => {
    cluster.crash(cluster.b)
    await cluster.until(() => cluster.leader !== undefined)
    await cluster.restart(cluster.b)
    return cluster.leader!
  }
  const next = await comesBack()
  await cluster.advance(20_000)
  t.equal(cluster.leader, next, 'the leader changed less than a minute ago')
  await cluster.until(() => cluster.leader === cluster.b, 60_000)
})

const leadsOf = (cluster: TestCluster) =>
  cluster.nodes.map(
    ({ consensus }) => consensus.groups().filter(group => consensus.status(group)?.role === 'leader').length
  )

async function allLedByOne(balanceMs: number, groups = 9): Promise<TestCluster> {
  const cluster = await TestCluster.start({
    groups,
    options: { timing: { balanceMs, preferPauseMs: 5000 } }
  })
  for (const group of cluster.a.consensus.groups().slice(1)) cluster.a.consensus.campaign(group)
  await cluster.settle()
  return cluster
}

t.test(
  'a node that leads too many groups transfers them one at a time until leadership is balanced',
  async t => {
    const cluster = await allLedByOne(1000)
    t.same(leadsOf(cluster), [9, 0, 0])
    await cluster.advance(4000)
    t.same(leadsOf(cluster), [9, 0, 0], 'a new leader is left in place for a while')
    await cluster.advance(12_000)
    t.same(leadsOf(cluster), [5, 2, 2])
    const { transfersStarted, transfersFailed } = cluster.a.consensus.metrics
    t.same([transfersStarted, transfersFailed], [4, 0])
    await cluster.advance(15_000)
    t.same(leadsOf(cluster), [5, 2, 2])
  }
)

t.test('leadership does not move if balancing is disabled', async t => {
  const cluster = await allLedByOne(0)
  await cluster.advance(15_000)
  t.same(leadsOf(cluster), [9, 0, 0])
})

t.test('leadership is not transferred to a node with a stalled disk', async t => {
  const cluster = await allLedByOne(1000)
  cluster.b.log.hold()
  t.equal(await cluster.propose(cluster.a, 'x'), 'result of x', 'the others continue')
  await cluster.advance(16_000)
  t.same(leadsOf(cluster), [6, 0, 3])
  t.equal(cluster.a.consensus.metrics.transfersFailed, 0)
  cluster.b.log.release()
})

t.test('a node that leads far too many groups transfers several per check', async t => {
  const cluster = await allLedByOne(1000, 60)
  await cluster.advance(22_000)
  t.same(leadsOf(cluster), [22, 19, 19])
  t.equal(cluster.a.consensus.metrics.transfersStarted, 38)
})
