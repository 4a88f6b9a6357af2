import t, { type Test } from 'tap'
import type { ConsensusOptions, Membership } from '../../../src/consensus/index.js'
import { CheckpointingRecorder } from './checkpointing-recorder.js'
import { GROUP, outcome, TestCluster, type TestNode } from './test-cluster.js'

const recorderOf = (node: TestNode) => node.machine as CheckpointingRecorder

async function startCluster(t: Test, options: Partial<ConsensusOptions> = {}): Promise<TestCluster> {
  const cluster = await TestCluster.start({ machine: () => new CheckpointingRecorder(), options })
  for (const node of cluster.nodes) recorderOf(node).connect(node.consensus, GROUP)
  t.teardown(() => cluster.close())
  return cluster
}

/** Leaves c 50 entries behind, and compacts them out of the leader's log. */
async function leftBehind(t: Test, cluster: TestCluster): Promise<string[]> {
  cluster.network.isolate('c')
  const texts = Array.from({ length: 50 }, (_, i) => `entry ${i}`)
  for (const text of texts) await cluster.propose(cluster.a, text)
  recorderOf(cluster.a).takeCheckpoint!()
  await cluster.advance(400)
  t.equal(cluster.a.log.firstIndex(GROUP), cluster.a.status.applied + 1)
  return texts
}

t.test('a member that is missing compacted entries receives the state, then the log', async t => {
  const cluster = await startCluster(t)
  const texts = await leftBehind(t, cluster)
  await cluster.propose(cluster.a, 'above the checkpoint')
  cluster.network.heal()
  await cluster.until(() => cluster.c.machine.applied.length === 51)
  t.same(cluster.c.machine.applied, [...texts, 'above the checkpoint'])
  t.equal(recorderOf(cluster.c).installs, 1)
  t.match(cluster.c.status, { self: 3, leader: 'a', membership: { self: 3, conf: { voters: [1, 2, 3] } } })
  t.equal(recorderOf(cluster.a).openSources, 0, 'the source was released')
  t.equal(cluster.a.consensus.metrics.snapshotsSent, 1)
  t.equal(cluster.c.consensus.metrics.snapshotsReceived, 1)
  t.equal(cluster.c.log.firstIndex(GROUP), cluster.a.log.firstIndex(GROUP))
  t.equal(await cluster.propose(cluster.a, 'next'), 'result of next')
  await cluster.advance(400)
  t.equal(cluster.c.machine.applied.at(-1), 'next')
  t.equal(cluster.c.consensus.applied(GROUP).digest, cluster.a.consensus.applied(GROUP).digest)
})

t.test('after a restart, the log continues from the installed state', async t => {
  const cluster = await startCluster(t)
  await leftBehind(t, cluster)
  cluster.network.heal()
  await cluster.until(() => cluster.c.machine.applied.length === 50)
  await cluster.propose(cluster.a, 'later')
  await cluster.advance(400)
  const { checkpoint } = recorderOf(cluster.c)
  cluster.crash(cluster.c)
  await cluster.restartAt(cluster.c, checkpoint!)
  await cluster.until(() => cluster.c.status.leader === 'a')
  await cluster.advance(700)
  t.equal(cluster.c.machine.applied.length, 51)
  t.equal(cluster.c.machine.applied.at(-1), 'later')
})

t.test('a new member joins a group whose first entries are compacted', async t => {
  const cluster = await startCluster(t)
  for (let i = 0; i < 30; i++) await cluster.propose(cluster.a, `${i}`)
  recorderOf(cluster.a).takeCheckpoint!()
  const d = await cluster.addNode('d', 4)
  const changed = cluster.a.consensus.proposeMembership(GROUP, [
    { kind: 'add', member: { id: 4, node: 'd', role: 'PRIMARY', priority: 0 } }
  ])
  await cluster.advance(3000)
  t.match(await changed, { conf: { voters: [1, 2, 3, 4] } })
  t.equal(d.machine.applied.length, 30)
  t.match(d.status.membership, { self: 4, conf: { voters: [1, 2, 3, 4] } })
  const { position } = recorderOf(cluster.a).checkpoint!
  t.ok(position.membership!.conf.learners.includes(4), 'a checkpoint that includes the new member was taken')
})

for (const stateOnJoin of [true, false]) {
  const first = stateOnJoin ? 'the state and then the log' : 'the log alone'
  t.test(`a new member receives ${first}, depending on force-snapshot-on-join`, async t => {
    const cluster = await startCluster(t, { stateOnJoin })
    for (let i = 0; i < 30; i++) await cluster.propose(cluster.a, `${i}`)
    const d = await cluster.addNode('d', 4)
    const member = { id: 4, node: 'd', role: 'PASSIVE_BACKUP', priority: 0 } as const
    const changed = cluster.a.consensus.proposeMembership(GROUP, [{ kind: 'add', member }])
    await cluster.advance(3000)
    t.match(await changed, { conf: { learners: [4] } })
    t.equal(cluster.a.log.firstIndex(GROUP) > 1, stateOnJoin, 'a checkpoint was taken')
    t.equal(recorderOf(d).installs, stateOnJoin ? 1 : 0)
    await cluster.propose(cluster.a, 'next')
    await cluster.advance(400)
    t.same(d.machine.applied, cluster.a.machine.applied)
  })
}

t.test('a failed transfer is retried, and the old state stays in place until then', async t => {
  const cluster = await startCluster(t)
  await cluster.propose(cluster.a, 'old')
  await cluster.advance(400)
  await leftBehind(t, cluster)
  recorderOf(cluster.a).failsAtChunk = 2
  cluster.network.heal()
  await cluster.until(() => cluster.a.consensus.metrics.snapshotsFailed > 0)
  t.same(cluster.c.machine.applied, ['old'])
  t.equal(recorderOf(cluster.c).installs, 0)
  t.equal(recorderOf(cluster.a).openSources, 0)
  recorderOf(cluster.a).failsAtChunk = Number.POSITIVE_INFINITY
  await cluster.until(() => cluster.c.machine.applied.length === 51)
})

t.test('nothing is applied and the term does not change while a state is being installed', async t => {
  const cluster = await startCluster(t)
  await leftBehind(t, cluster)
  let go = () => {}
  recorderOf(cluster.c).onCommit = () =>
    new Promise(resolve => {
      go = resolve
    })
  cluster.network.heal()
  await cluster.until(() => cluster.c.consensus.transfers.stats.receivedChunks === 5)
  await cluster.advance(5000)
  const { term } = cluster.c.status
  t.equal(term, cluster.a.status.term, 'the member did not campaign')
  t.equal(cluster.c.status.role, 'follower', 'the member did not even start a pre-vote')
  t.equal(recorderOf(cluster.c).installs, 0)
  go()
  await cluster.until(() => cluster.c.machine.applied.length === 50)
})

t.test('a read times out as usual while a state is being installed', async t => {
  const cluster = await startCluster(t)
  await leftBehind(t, cluster)
  let go = () => {}
  recorderOf(cluster.c).onCommit = () =>
    new Promise(resolve => {
      go = resolve
    })
  cluster.network.heal()
  await cluster.until(() => cluster.c.consensus.transfers.stats.receivedChunks === 5)
  const read = outcome(cluster.c.consensus.readBarrier(GROUP))
  await cluster.advance(5500)
  t.equal(cluster.c.status.pendingReads, 0)
  go()
  t.match(await read, { code: 'AXONIQ-1100', message: /could not be confirmed and can be retried/ })
  await cluster.until(() => cluster.c.machine.applied.length === 50)
})

t.test('a state from a stale term is rejected before it is installed', async t => {
  const cluster = await startCluster(t)
  await leftBehind(t, cluster)
  recorderOf(cluster.b).takeCheckpoint!()
  let go = () => {}
  const inner = recorderOf(cluster.c).transfer.openSink
  let isSlow = true
  Object.assign(recorderOf(cluster.c).transfer, {
    openSink: async () => {
      const sink = await inner()
      if (!isSlow) return sink
      isSlow = false
      return {
        ...sink,
        begin: () =>
          new Promise<Buffer>(resolve => {
            go = () => resolve(Buffer.alloc(0))
          })
      }
    }
  })
  cluster.network.heal()
  await cluster.until(() => !isSlow)
  const moved = cluster.a.consensus.transferLeadership(GROUP, 'b')
  await cluster.advance(200)
  t.equal(await moved, 'b')
  await cluster.advance(400)
  go()
  await cluster.until(() => cluster.c.machine.applied.length === 50)
  t.equal(recorderOf(cluster.c).installs, 1)
  t.equal(recorderOf(cluster.c).aborts, 1)
  t.equal(cluster.leader, cluster.b)
})

t.test('the log is not compacted past a state that is being sent', async t => {
  const cluster = await startCluster(t)
  await leftBehind(t, cluster)
  let go = () => {}
  recorderOf(cluster.c).onCommit = () =>
    new Promise(resolve => {
      go = resolve
    })
  cluster.network.heal()
  await cluster.until(() => cluster.c.consensus.transfers.stats.receivedChunks === 5)
  const first = cluster.a.log.firstIndex(GROUP)
  for (let i = 0; i < 10; i++) await cluster.propose(cluster.a, `more ${i}`)
  recorderOf(cluster.a).takeCheckpoint!()
  t.equal(cluster.a.log.firstIndex(GROUP), first)
  go()
  await cluster.until(() => cluster.c.machine.applied.length === 60)
  t.equal(recorderOf(cluster.c).installs, 1)
})

t.test('removing a group while an installation waits for the state machine closes the transfer', async t => {
  const cluster = await startCluster(t)
  let finish = () => {}
  cluster.c.machine.slow = new Promise(resolve => {
    finish = resolve
  })
  await cluster.propose(cluster.a, 'slow')
  await cluster.advance(400)
  await leftBehind(t, cluster)
  const { consensus } = cluster.c
  const { stats } = consensus.transfers
  cluster.network.heal()
  await cluster.until(() => stats.receivedChunks === 6)
  consensus.remove(GROUP)
  finish()
  await cluster.until(() => stats.receiving === 0)
  t.equal(recorderOf(cluster.c).installs, 0)
})

t.test(
  'a member that has only missed elections needs no state transfer, even after a checkpoint',
  async t => {
    const cluster = await startCluster(t)
    const { a, b, c } = cluster
    await cluster.propose(a, 'before')
    await cluster.advance(3000)
    cluster.network.isolate('c')
    for (const [from, to] of [
      [a, b],
      [b, a]
    ] as const) {
      await from.consensus.transferLeadership(GROUP, to.name)
      await cluster.advance(400)
      for (const node of [a, b]) recorderOf(node).takeCheckpoint!()
    }
    t.equal(a.log.firstIndex(GROUP), c.status.last + 3, 'the journal does not have the two entries')
    cluster.network.heal()
    await cluster.until(() => c.status.applied === a.status.applied)
    t.equal(recorderOf(c).installs, 0)
    t.equal(c.consensus.applied(GROUP).digest, a.consensus.applied(GROUP).digest)
  }
)

t.test('a node keeps only a few states open, and waiting groups follow without delay', async t => {
  const machine = () => {
    const recorder = new CheckpointingRecorder()
    recorder.transfer.isSmall = () => true
    return recorder
  }
  const cluster = await TestCluster.start({ groups: 10, machine, options: { transfer: { smallOutMax: 3 } } })
  t.teardown(() => cluster.close())
  const { a, c } = cluster
  const recordersOf = ({ machines }: TestNode) => [...machines.values()] as CheckpointingRecorder[]
  const openSources = () => recordersOf(a).reduce((sum, recorder) => sum + recorder.openSources, 0)
  for (const group of a.consensus.groups().slice(1)) a.consensus.campaign(group)
  await cluster.advance(400)
  cluster.network.isolate('c')
  for (const [i, recorder] of recordersOf(a).entries()) {
    await cluster.propose(a, 'missed', GROUP + i)
    recorder.connect(a.consensus, GROUP + i)
    recorder.takeCheckpoint!()
  }
  let release = () => {}
  const held = new Promise<void>(resolve => {
    release = resolve
  })
  for (const recorder of recordersOf(c)) recorder.onCommit = () => held
  cluster.network.heal()
  await cluster.advance(900)
  t.same([openSources(), a.consensus.transfers.waiting, c.consensus.transfers.stats.receiving], [3, 7, 3])
  release()
  await cluster.until(() => recordersOf(c).every(({ installs }) => installs === 1), 200)
  t.same([openSources(), a.consensus.metrics.snapshotsFailed], [0, 0])
})

const UNUSABLE: [RegExp, (membership: Membership) => Membership][] = [
  [/requires feature version 99/, membership => ({ ...membership, rules: 99 })],
  [
    /the membership in that state does not include this node/,
    membership => ({ ...membership, conf: { ...membership.conf, voters: [1, 2] } })
  ]
]

t.test('a member rejects a state that excludes it or requires a newer feature version', async t => {
  const cluster = await startCluster(t)
  await leftBehind(t, cluster)
  const { transfers } = cluster.a.consensus
  const send = transfers.send.bind(transfers)
  cluster.network.heal()
  for (const [reason, change] of UNUSABLE) {
    transfers.send = request => {
      const { position } = request.source
      const source = {
        ...request.source,
        position: { ...position, membership: change(position.membership!) }
      }
      return send({ ...request, source })
    }
    await cluster.until(() =>
      cluster.a.status.peers.some(peer => reason.test(peer.transferFailures?.message ?? ''))
    )
    t.equal(recorderOf(cluster.c).installs, 0)
  }
})
