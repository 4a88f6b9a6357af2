import t from 'tap'
import { TestCluster } from './test-cluster.js'

async function pass(cluster: TestCluster, ms: number): Promise<void> {
  cluster.clock.advance(ms)
  await cluster.settle()
}

t.test('under load, the next append carries the commit index and no extra message is sent', async t => {
  const cluster = await TestCluster.start({ options: { timing: { commitNoticeMs: 5 } } })
  await cluster.advance(1000)
  const before = cluster.a.consensus.metrics.commitNotices
  for (let i = 0; i < 20; i++) {
    await cluster.propose(cluster.a, String(i))
    await pass(cluster, 1)
  }
  t.equal(cluster.a.consensus.metrics.commitNotices, before)
  t.ok(cluster.b.machine.applied.length >= 18, 'the followers keep up')
})

t.test('if no append follows, peers are notified of the commit once, after the delay', async t => {
  const cluster = await TestCluster.start({ options: { timing: { commitNoticeMs: 5 } } })
  await cluster.advance(1000)
  const before = cluster.a.consensus.metrics.commitNotices
  await cluster.propose(cluster.a, 'x')
  await cluster.settle()
  await pass(cluster, 4)
  t.same(cluster.b.machine.applied, [], 'not yet')
  await pass(cluster, 1)
  t.same(cluster.b.machine.applied, ['x'])
  t.same(cluster.c.machine.applied, ['x'])
  await pass(cluster, 20)
  t.equal(cluster.a.consensus.metrics.commitNotices, before + 2)
})

t.test('with a delay of 0, commits are sent immediately', async t => {
  const cluster = await TestCluster.start({ options: { timing: { commitNoticeMs: 0 } } })
  await cluster.propose(cluster.a, 'x')
  await cluster.settle()
  t.same(cluster.b.machine.applied, ['x'])
  t.equal(cluster.a.consensus.metrics.commitNotices, 0)
})
