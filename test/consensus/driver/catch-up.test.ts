import t, { type Test } from 'tap'
import { CheckpointingRecorder } from './checkpointing-recorder.js'
import { GROUP, TestCluster, type TestNode } from './test-cluster.js'

const BYTES_MAX = 1000
const ENTRY = 'ten bytes.'

const recorderOf = (node: TestNode, group = GROUP) => node.machines.get(group) as CheckpointingRecorder
const isCompacted = ({ log, consensus }: TestNode, group = GROUP) =>
  log.firstIndex(group) > consensus.applied(group).index

async function startCluster(t: Test, groups = 1): Promise<TestCluster> {
  const cluster = await TestCluster.start({
    groups,
    machine: () => new CheckpointingRecorder(),
    options: { limits: { catchUpBytesMax: BYTES_MAX }, timing: { balanceMs: 0 } }
  })
  t.teardown(() => cluster.close())
  for (const group of cluster.a.consensus.groups()) {
    if (group !== GROUP) cluster.a.consensus.campaign(group)
    for (const node of cluster.nodes) recorderOf(node, group).connect(node.consensus, group)
  }
  await cluster.advance(2000)
  return cluster
}

/** Appends entries, and then takes a checkpoint on a and b. */
async function appendAndCheckpoint(cluster: TestCluster, count: number, group = GROUP): Promise<void> {
  for (let i = 0; i < count; i++) await cluster.propose(cluster.a, ENTRY, group)
  await cluster.advance(400)
  for (const node of [cluster.a, cluster.b]) recorderOf(node, group).takeCheckpoint!()
}

t.test('a healthy group keeps no entries beyond its checkpoint', async t => {
  const cluster = await startCluster(t)
  await appendAndCheckpoint(cluster, 50)
  t.ok(isCompacted(cluster.a) && isCompacted(cluster.b))
})

t.test('a member that has paused catches up from the log, which is then compacted', async t => {
  const cluster = await startCluster(t)
  const { a, b, c } = cluster
  cluster.network.isolate('c')
  await appendAndCheckpoint(cluster, 50)
  await cluster.advance(5000)
  await appendAndCheckpoint(cluster, 10)
  cluster.network.heal()
  await cluster.until(() => c.machine.applied.length === 60)
  t.equal(recorderOf(c).installs, 0)
  await cluster.until(() => isCompacted(a) && isCompacted(b), 2000)
})

t.test('the next leader has kept the entries too', async t => {
  const cluster = await startCluster(t)
  cluster.network.isolate('c')
  await appendAndCheckpoint(cluster, 50)
  cluster.crash(cluster.a)
  await cluster.advance(5000)
  cluster.network.heal()
  await cluster.until(() => cluster.c.machine.applied.length === 50)
  t.equal(recorderOf(cluster.c).installs, 0)
})

t.test('a member that is silent for a minute keeps no entries in any log', async t => {
  const cluster = await startCluster(t)
  const { a, b, c } = cluster
  cluster.network.isolate('c')
  await appendAndCheckpoint(cluster, 50)
  await cluster.advance(55_000)
  t.notOk(isCompacted(a) || isCompacted(b))
  await cluster.until(() => isCompacted(a) && isCompacted(b), 8000)
  cluster.network.heal()
  await cluster.until(() => c.machine.applied.length === 50)
  t.equal(recorderOf(c).installs, 1)
})

t.test('a follower without a leader keeps the entries for a minute', async t => {
  const cluster = await startCluster(t)
  cluster.network.isolate('c')
  await appendAndCheckpoint(cluster, 50)
  cluster.crash(cluster.a)
  await cluster.until(() => isCompacted(cluster.b), 62_000)
  t.equal(cluster.b.consensus.leaderOf(GROUP), undefined)
})

t.test('the entries of a group are limited in bytes', async t => {
  const cluster = await startCluster(t)
  cluster.network.isolate('c')
  await appendAndCheckpoint(cluster, BYTES_MAX / ENTRY.length - 1)
  t.notOk(isCompacted(cluster.a) || isCompacted(cluster.b))
  await appendAndCheckpoint(cluster, 1)
  t.ok(isCompacted(cluster.a) && isCompacted(cluster.b))
})

t.test('so are those of all groups together', async t => {
  const cluster = await startCluster(t, 10)
  const groups = cluster.a.consensus.groups()
  for (const group of groups) await appendAndCheckpoint(cluster, 1, group)
  cluster.network.isolate('c')
  for (const group of groups) await appendAndCheckpoint(cluster, BYTES_MAX / ENTRY.length - 1, group)
  t.equal(groups.filter(group => !isCompacted(cluster.a, group)).length, 8)
})

t.test('an erasure or a full disk removes the entries', async t => {
  const cluster = await startCluster(t)
  const { a, b } = cluster
  cluster.network.isolate('c')
  await appendAndCheckpoint(cluster, 50)
  a.consensus.releaseLog()
  t.same([isCompacted(a), isCompacted(b)], [true, false])
  Object.assign(b.log, { refusal: () => new Error('the disk is full') })
  await cluster.until(() => isCompacted(b), 2000)
})
