import t from 'tap'
import { EMPTY_CONF_STATE } from '../../../src/consensus/core/index.js'
import { HeldLog } from './held-log.js'
import { newGroup } from './new-group.js'
import { Recorder } from './recorder.js'
import { GROUP, TestCluster, type TestNode } from './test-cluster.js'

/** A log with a disk identity that survives restarts. */
class NamedLog extends HeldLog {
  constructor(readonly identity: number) {
    super()
  }

  override reopened(): HeldLog {
    const next = new NamedLog(this.identity)
    next.adopt(this)
    return next
  }
}

/** Starts a cluster whose logs have these identities. 0 simulates an older version without identities. */
async function withNamedLogs(disks = [11, 12, 13]): Promise<TestCluster> {
  const cluster = await TestCluster.start()
  for (const [i, node] of cluster.nodes.entries()) {
    cluster.crash(node)
    node.log = new NamedLog(disks[i]!)
  }
  for (const node of cluster.nodes) await cluster.restart(node)
  await cluster.elect(0)
  return cluster
}

async function wipe(cluster: TestCluster, node: TestNode): Promise<void> {
  cluster.crash(node)
  node.log = new NamedLog(99)
  await cluster.restart(node)
}

const REFUSED = /journal was lost or replaced/

t.test('members replicate the identities of their disks', async t => {
  const cluster = await withNamedLogs()
  await cluster.advance(3000)
  for (const { name, status } of cluster.nodes) t.same(status.membership.disks, { 1: 11, 2: 12, 3: 13 }, name)
})

t.test('a member without a disk identity does not keep the others from being protected', async t => {
  const cluster = await withNamedLogs([11, 12, 0])
  await cluster.advance(3000)
  t.same(cluster.b.status.membership.disks, { 1: 11, 2: 12 })
  cluster.crash(cluster.c)
  cluster.c.log = Object.assign(cluster.c.log, { identity: 13 })
  await cluster.restart(cluster.c)
  await cluster.advance(3000)
  t.same(
    cluster.b.status.membership.disks,
    { 1: 11, 2: 12, 3: 13 },
    'the upgraded member reports its identity'
  )
  await wipe(cluster, cluster.b)
  await cluster.advance(1000)
  t.match(cluster.b.status, { role: 'fatal', failure: REFUSED })
})

t.test('a member that returns with an empty disk is rejected and does not vote', async t => {
  const cluster = await withNamedLogs()
  await cluster.advance(3000)
  await cluster.propose(cluster.a, 'x')
  // The leader is down, and a member that knows the old disk requests a vote from the wiped one.
  cluster.crash(cluster.a)
  await wipe(cluster, cluster.c)
  cluster.b.consensus.campaign(GROUP)
  await cluster.advance(5000)
  t.match(cluster.c.status, { role: 'fatal', failure: REFUSED })
  t.not(cluster.b.status.role, 'leader')
  await cluster.restart(cluster.a)
  await cluster.until(() => cluster.leader !== undefined)
  t.equal(await cluster.propose(cluster.leader!, 'y'), 'result of y', 'the others continue')
  await wipe(cluster, cluster.c)
  await cluster.advance(1000)
  t.equal(cluster.c.status.role, 'fatal', 'rejected again after another restart')
})

t.test(
  'a restarted member recovers the disk identities from its log, whether or not they are committed',
  async t => {
    const cluster = await withNamedLogs()
    await cluster.until(() => cluster.a.status.membership.disks !== undefined)
    // No entry follows the identities, so b never stores their commit index.
    cluster.crash(cluster.a)
    cluster.crash(cluster.b)
    await wipe(cluster, cluster.c)
    await cluster.restart(cluster.b)
    t.equal(cluster.b.status.membership.disks, undefined, 'b does not know that the entry is committed')
    cluster.b.consensus.campaign(GROUP)
    await cluster.settle()
    t.not(cluster.b.status.role, 'leader')
    t.match(cluster.c.status, { role: 'fatal', failure: REFUSED })
    await cluster.restart(cluster.a)
    await cluster.until(() => cluster.leader !== undefined)
    t.equal(await cluster.propose(cluster.leader!, 'y'), 'result of y', 'the others continue')
  }
)

t.test(
  'a member with an empty disk is rejected, is removed, rejoins under a new id, and serves clients',
  async t => {
    const cluster = await withNamedLogs()
    await cluster.advance(3000)
    await cluster.propose(cluster.a, 'before')
    const { a, b, c } = cluster
    await wipe(cluster, c)
    await cluster.until(() => c.status.role === 'fatal')
    t.match(c.status.failure, REFUSED)
    t.match(c.status.failure, /The node keeps its events and rejoins as a new member/)

    const removed = a.consensus.proposeMembership(GROUP, [{ kind: 'remove', id: 3 }])
    await cluster.advance(1000)
    t.match(await removed, { conf: { voters: [1, 2] } })
    t.equal(c.status.role, 'removed', 'a stopped group learns of its removal too')
    t.match(c.events, [/^failed/, 'removed from 1'])

    c.consensus.remove(GROUP)
    const membership = { self: 4, conf: EMPTY_CONF_STATE, members: [] }
    c.machines.set(GROUP, new Recorder())
    await c.consensus.start(GROUP, c.machine, { index: 0, term: 0, membership })
    const added = a.consensus.proposeMembership(GROUP, [
      { kind: 'add', member: { id: 4, node: 'c', role: 'PRIMARY', priority: 0 } }
    ])
    await cluster.advance(3000)
    t.match(await added, { conf: { voters: [1, 2, 4] }, disks: { 4: 99 } })
    t.same(c.machine.applied, ['before'])

    cluster.crash(b)
    t.equal(await cluster.propose(a, 'after'), 'result of after', 'the new member counts towards the quorum')
    await cluster.advance(1000)
    // The entries that the new member has acknowledged are on its disk.
    cluster.crash(a)
    cluster.crash(c)
    await cluster.startNode(c, 4, membership)
    await cluster.restart(b)
    await cluster.until(() => cluster.leader !== undefined)
    t.equal(cluster.leader, c, 'only c has all entries')
    t.equal(await cluster.propose(c, 'served'), 'result of served')
    t.same(c.machine.applied, ['before', 'after', 'served'])
  }
)

t.test(
  'remembers a bounded number of node names for senders that are not in the membership table',
  async t => {
    const { peers } = (await newGroup()).group
    for (let id = 100; id < 1000; id++) peers.learn(id, `unknown ${id}`)
    t.equal(peers.nodeOf(999), 'unknown 999')
    t.equal(peers.nodeOf(100), undefined)
    t.equal(peers.nodeOf(1), 'n1', "a member's name comes from the table")
  }
)
