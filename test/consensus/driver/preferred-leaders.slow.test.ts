import t from 'tap'
import { GROUP, outcome, TestCluster, type TestNode } from './test-cluster.js'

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

t.test(
  'a pinned leader outranks every priority, and returns after a restart of the whole cluster',
  async t => {
    const cluster = await TestCluster.start({
      priorities: [1, 5, 1],
      options: { timing: { preferPauseMs: 5000 } }
    })
    const { a, b, c } = cluster
    await t.rejects(b.consensus.pinLeader(GROUP), { code: 'AXONIQ-1100' })
    await a.consensus.pinLeader(GROUP)
    await cluster.advance(12_000)
    t.equal(cluster.leader, a)
    for (const node of cluster.nodes) cluster.crash(node)
    for (const node of [b, c]) await cluster.restart(node)
    await cluster.elect(1)
    t.equal(cluster.leader, b, 'another member leads while it is down')
    await cluster.restart(a)
    await cluster.until(() => cluster.leader === a)
    await cluster.advance(100)
    for (const { consensus } of cluster.nodes) t.strictSame(consensus.pinnedLeaderOf(GROUP), { node: 'a' })
  }
)

t.test(
  'a pin ends when it is replaced, when it expires, and when its member stops being a primary',
  async t => {
    const cluster = await TestCluster.start({
      priorities: [1, 5, 1],
      options: { timing: { preferPauseMs: 1000 } }
    })
    const { a, b, c } = cluster
    await a.consensus.pinLeader(GROUP)
    const transfer = a.consensus.transferLeadership(GROUP, 'c')
    await cluster.until(() => cluster.leader === c, 500)
    await transfer
    await c.consensus.pinLeader(GROUP, 10_000)
    await cluster.settle()
    t.strictSame(a.consensus.pinnedLeaderOf(GROUP), { node: 'c', untilMs: cluster.clock.now() + 10_000 })
    await cluster.advance(9900)
    t.equal(cluster.leader, c)
    await cluster.until(() => cluster.leader === b)
    t.equal(a.consensus.pinnedLeaderOf(GROUP), undefined)

    await b.consensus.pinLeader(GROUP)
    cluster.crash(b)
    await cluster.until(() => cluster.leader !== undefined)
    const { consensus } = cluster.leader!
    t.match(consensus.pinnedLeaderOf(GROUP), { node: 'b' })
    await consensus.proposeMembership(GROUP, [{ kind: 'role', id: 2, role: 'PASSIVE_BACKUP' }])
    t.equal(consensus.pinnedLeaderOf(GROUP), undefined)
  }
)
