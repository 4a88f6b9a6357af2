import t, { type Test } from 'tap'
import { encodeTransferHeader } from '../../../src/consensus/transfer/transfer-header.js'
import { CheckpointingRecorder } from './checkpointing-recorder.js'
import { streamPair } from './memory-network.js'
import { type ClusterOptions, GROUP, outcome, TestCluster, type TestNode } from './test-cluster.js'

/** Far below the timeout of a stalled transfer, but enough for an election and a retry. */
const SOON_MS = 6000

const recorderOf = (node: TestNode, group = GROUP) => node.machines.get(group) as CheckpointingRecorder

/** Starts a cluster in which a leads group 1, b leads any other, and c needs a state transfer in each of them once the network heals. */
async function startWithGap(t: Test, options: ClusterOptions = {}): Promise<TestCluster> {
  const cluster = await TestCluster.start({ machine: () => new CheckpointingRecorder(), ...options })
  t.teardown(() => cluster.close())
  const { a, b, c } = cluster
  for (const group of a.consensus.groups().slice(1)) b.consensus.campaign(group)
  await cluster.advance(400)
  cluster.network.isolate('c')
  for (const group of a.consensus.groups()) {
    for (let i = 0; i < 30; i++) await cluster.propose(group === GROUP ? a : b, `entry ${i}`, group)
    await cluster.advance(400)
    for (const node of [a, b, c]) recorderOf(node, group).connect(node.consensus, group)
    for (const node of [a, b]) recorderOf(node, group).takeCheckpoint!()
  }
  return cluster
}

/** Heals the network, and waits until a's transfer to c has started and stalled. */
async function stallTransfer(cluster: TestCluster): Promise<void> {
  recorderOf(cluster.a).isSourceStuck = true
  cluster.network.heal()
  await cluster.until(() => cluster.c.consensus.transfers.stats.receivedChunks > 0)
}

t.test('a leader that freezes during a transfer does not block that of its successor', async t => {
  const cluster = await startWithGap(t)
  await stallTransfer(cluster)
  cluster.freeze(cluster.a)
  // The transport still reports a connection, so only the new term can release the transfer.
  cluster.network.filter = (from, to) => from !== 'a' && to !== 'a'
  await cluster.until(() => recorderOf(cluster.c).installs === 1, SOON_MS)
  t.equal(await cluster.propose(cluster.b, 'next'), 'result of next')
})

t.test('an unreachable sender gives up its slot to the transfer of another group', async t => {
  const cluster = await startWithGap(t, { groups: 2 })
  cluster.network.streamFilter = from => from === 'a'
  await stallTransfer(cluster)
  cluster.network.streamFilter = () => true
  // Without its messages, the first group elects no other leader, so its term stays the same.
  cluster.network.filter = (_from, _to, { group }) => group !== GROUP
  cluster.freeze(cluster.a)
  cluster.network.isolate('a')
  await cluster.until(() => recorderOf(cluster.c, GROUP + 1).installs === 1, SOON_MS)
  t.equal(recorderOf(cluster.c).aborts, 1)
})

t.test("a leader's new attempt replaces one whose end the receiver has not noticed", async t => {
  // The forgotten attempt takes the only slot.
  const cluster = await startWithGap(t, { options: { transfer: { smallInMax: 0 } } })
  const { a, c, network } = cluster
  const [near, far] = streamPair()
  const header = { group: GROUP, from: 1, to: 3, term: a.status.term }
  const source = await recorderOf(a).transfer.openSource()
  // Another node's manager plays the attempt that the leader has forgotten.
  const ghost = (await cluster.addBareNode('ghost')).consensus.transfers
  recorderOf(a).isSourceStuck = true
  const forgotten = ghost.send({ header, source, open: () => near })
  network.receiver('c').streamOpened('a', encodeTransferHeader(header), far)
  await cluster.settle()
  t.equal(c.consensus.transfers.stats.receivedChunks, 1)
  recorderOf(a).isSourceStuck = false
  network.heal()
  await cluster.until(() => recorderOf(c).installs === 1, SOON_MS)
  t.match(await forgotten, { ok: false, message: /a newer transfer has replaced it/ })
})

t.test('a leader releases the state that it sends to an unreachable member', async t => {
  const cluster = await startWithGap(t)
  await stallTransfer(cluster)
  cluster.freeze(cluster.c)
  cluster.network.isolate('c')
  await cluster.until(() => recorderOf(cluster.a).openSources === 0, SOON_MS)
  t.match(cluster.a.status.peers.at(-1)!.transferFailures, { message: /node c is unreachable/ })
})

t.test('a deposed leader releases the state that it sends', async t => {
  const cluster = await startWithGap(t)
  await stallTransfer(cluster)
  cluster.freeze(cluster.c)
  cluster.network.filter = (from, to) => from !== 'c' && to !== 'c'
  await cluster.a.consensus.transferLeadership(GROUP, 'b')
  await cluster.until(() => recorderOf(cluster.a).openSources === 0, SOON_MS)
  t.equal(cluster.a.consensus.transfers.stats.sending, 0)
})

t.test('an unreachable newcomer does not hold up the next membership change', async t => {
  const cluster = await TestCluster.start()
  t.teardown(() => cluster.close())
  const { consensus } = cluster.a
  let failure: unknown
  consensus
    .proposeMembership(GROUP, [{ kind: 'add', member: { id: 4, node: 'd', role: 'PRIMARY', priority: 0 } }])
    .catch((error: unknown) => (failure = error))
  await cluster.until(() => failure !== undefined, SOON_MS)
  t.match(failure, { message: /d is making no progress/ })
  t.match(await consensus.proposeMembership(GROUP, [{ kind: 'remove', id: 4 }]), { removed: [4] })
})

t.test('a process that was frozen during a write does not blame its disk', async t => {
  const cluster = await TestCluster.start()
  t.teardown(() => cluster.close())
  const { a } = cluster
  a.log.hold()
  void outcome(cluster.propose(a, 'in flight'))
  await cluster.until(() => a.log.held > 0)
  const { thaw } = cluster.freeze(a)
  await cluster.advance(30_000)
  thaw()
  a.log.release()
  await cluster.advance(400)
  t.same(a.events, [])
})

t.test('a group that waits for an unreachable backup leaves room in the queue for the others', async t => {
  const cluster = await TestCluster.start({
    roles: ['PRIMARY', 'ACTIVE_BACKUP'],
    groups: 2,
    membersOf: group => (group === GROUP ? ['a', 'b'] : ['a']),
    options: { limits: { queueBytesMax: 100 }, raft: { uncommittedBytesMax: 30 } }
  })
  t.teardown(() => cluster.close())
  cluster.network.isolate('b')
  await cluster.advance(SOON_MS)
  const outcomes = Array.from({ length: 10 }, () => outcome(cluster.propose(cluster.a, 'ten bytes.')))
  await cluster.advance(200)
  t.equal(await outcome(cluster.propose(cluster.a, 'other', GROUP + 1)), 'result of other')
  cluster.network.heal()
  await cluster.advance(1000)
  t.equal(await outcomes[2], 'result of ten bytes.', 'the entries in the log waited for the backup')
  t.match(await outcomes[3], { message: /commits require the active backup b/ })
})
