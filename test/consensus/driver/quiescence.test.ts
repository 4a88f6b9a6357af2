import t, { type Test } from 'tap'
import { MessageType } from '../../../src/consensus/core/index.js'
import { TestCluster, type TestNode } from './test-cluster.js'

const GROUPS = 6
const LAST = GROUPS

const quiescentCounts = ({ nodes }: TestCluster) =>
  nodes.map(({ consensus }) => consensus.metrics.quiescentGroups)
const changesOf = ({ nodes }: TestCluster) => nodes.map(({ consensus }) => consensus.metrics.leaderChanges)
const ledBy = ({ consensus }: TestNode) =>
  consensus.groups().filter(group => consensus.status(group)?.role === 'leader').length

/** Starts a cluster in which a leads all groups, and all but the first are quiescent. */
async function quiescentCluster(t: Test): Promise<TestCluster> {
  const options = { limits: { awakeGroupsMin: 1 }, timing: { balanceMs: 0 } }
  const cluster = await TestCluster.start({ groups: GROUPS, options })
  t.teardown(() => cluster.close())
  for (const group of cluster.a.consensus.groups().slice(1)) cluster.a.consensus.campaign(group)
  await cluster.until(() => quiescentCounts(cluster).every(count => count === GROUPS - 1))
  return cluster
}

async function heartbeatsIn(cluster: TestCluster, ms: number): Promise<number> {
  cluster.network.sent.length = 0
  await cluster.advance(ms)
  return cluster.network.sent
    .flatMap(({ to, messages }) => (to === 'b' ? messages : []))
    .filter(({ group, message }) => group === LAST && message.type === MessageType.heartbeat).length
}

t.test('an idle group sends a fifth of the heartbeats, and keeps its leader', async t => {
  const cluster = await quiescentCluster(t)
  const changes = changesOf(cluster)
  t.equal(await heartbeatsIn(cluster, 30_000), 20)
  t.same(changesOf(cluster), changes)
})

t.test('a quiescent group responds without waiting for a tick, and stays awake while in use', async t => {
  const cluster = await quiescentCluster(t)
  const changes = changesOf(cluster)
  await cluster.b.consensus.readBarrier(LAST)
  for (let i = 0; i < 6; i++) {
    t.equal(await cluster.propose(cluster.a, 'x', LAST), 'result of x')
    await cluster.advance(500)
  }
  t.same(quiescentCounts(cluster), [4, 4, 4])
  t.same(changesOf(cluster), changes)
})

t.test('a leader that goes silent is replaced in time, and steps down', async t => {
  const cluster = await quiescentCluster(t)
  cluster.network.isolate('a')
  await cluster.advance(5000)
  t.equal(ledBy(cluster.b) + ledBy(cluster.c), GROUPS)
  await cluster.advance(2000)
  t.equal(ledBy(cluster.a), 0)
})

t.test('groups quiesce even with one follower down, and its return causes no leader change', async t => {
  const cluster = await quiescentCluster(t)
  const [a, b] = changesOf(cluster)
  cluster.crash(cluster.c)
  await cluster.advance(9000)
  t.match(quiescentCounts(cluster), [5, 5])
  t.match(cluster.a.consensus.status(LAST)!.peers, [{ isActive: true }, { isActive: false }])
  await cluster.restart(cluster.c)
  await cluster.advance(6000)
  t.same(quiescentCounts(cluster), [5, 5, 5])
  t.match(changesOf(cluster), [a, b])
})

t.test('a group that fails on its leader elects a new one, even though that node is still live', async t => {
  const cluster = await quiescentCluster(t)
  cluster.a.consensus.remove(LAST)
  await t.resolves(cluster.until(() => ledBy(cluster.b) + ledBy(cluster.c) === 1, 15_000))
})

t.test('a follower that ignores the quiesce flag gets all heartbeats', async t => {
  const cluster = await quiescentCluster(t)
  cluster.network.filter = (_from, to, { message }) => {
    if (to === 'b' && message.type === MessageType.heartbeat) message.logTerm = 0
    return true
  }
  await cluster.advance(3000)
  t.equal(await heartbeatsIn(cluster, 3000), 10)
})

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
