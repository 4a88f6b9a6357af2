import t from 'tap'
import { ConfChangeType, MessageType, Transition } from '../../../src/consensus/core/index.js'
import { type MemberChange, MembershipError, NotLeaderError } from '../../../src/consensus/index.js'
import { GROUP, outcome, TestCluster } from './test-cluster.js'

const priority = 0

/** Commits and applies a change on node a, whose disk gets the entry but not the write of its commit index. */
async function changeWithoutStoringCommit(cluster: TestCluster, change: MemberChange): Promise<void> {
  const { log, consensus } = cluster.a
  log.hold()
  const changed = consensus.proposeMembership(GROUP, [change])
  await cluster.settle()
  log.releaseWrites()
  await cluster.settle()
  await changed
}

t.test('a new primary catches up as a learner, then votes', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY'] })
  for (let i = 0; i < 20; i++) await cluster.propose(cluster.a, `${i}`)
  const b = await cluster.addNode('b', 2)
  const changed = cluster.a.consensus.proposeMembership(GROUP, [
    { kind: 'add', member: { id: 2, node: 'b', role: 'PRIMARY', priority } }
  ])
  await cluster.advance(1000)
  const { conf, members } = await changed
  t.strictSame([conf.voters, conf.learners, members.length], [[1, 2], [], 2])
  t.equal(b.machine.applied.length, 20)
  t.match(b.status, { leader: 'a', self: 2, membership: { self: 2, conf: { voters: [1, 2] } } })
  const learner = (await cluster.a.log.entries(GROUP, 1, 99, 1e6)).filter(({ kind }) => kind === 2)
  t.equal(learner.length, 3, 'bootstrap, learner, voter')
})

t.test(
  'a promotion survives a crash, so that the members can elect a leader without the old one',
  async t => {
    const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY'] })
    const c = await cluster.addNode('c', 3)
    const changed = cluster.a.consensus.proposeMembership(GROUP, [
      { kind: 'add', member: { id: 3, node: 'c', role: 'PRIMARY', priority } }
    ])
    await cluster.advance(1000)
    await changed

    // No entry follows the promotion, so no write of entries has carried its commit index to the disks.
    for (const node of cluster.nodes) cluster.crash(node)
    for (const node of [cluster.b, c]) await cluster.restart(node)
    await cluster.until(() => cluster.leader !== undefined)
    t.equal(await cluster.propose(cluster.leader!, 'x'), 'result of x')
  }
)

t.test(
  'only the leader changes the membership, one change at a time, and invalid changes are rejected with a reason',
  async t => {
    const cluster = await TestCluster.start()
    const { consensus } = cluster.a
    const change = (...args: Parameters<typeof consensus.proposeMembership>) =>
      outcome(consensus.proposeMembership(...args))
    const add = (id: number, node: string) =>
      ({ kind: 'add', member: { id, node, role: 'PASSIVE_BACKUP', priority } }) as const
    t.match(await change(GROUP, [add(2, 'z')]), { code: 'AXONIQ-2306', message: /each join needs a new id/ })
    t.match(await change(GROUP, [add(9, 'b')]), { code: 'AXONIQ-2306', message: /b is already a member/ })
    t.match(await change(GROUP, [{ kind: 'remove', id: 9 }]), { code: 'AXONIQ-2307' })
    t.match(await change(GROUP, []), { code: 'AXONIQ-2311' })
    t.match(await change(GROUP, [{ kind: 'priority', id: 2, priority: 256 }]), { code: 'AXONIQ-2311' })
    t.ok(
      (await outcome(cluster.b.consensus.proposeMembership(GROUP, [add(9, 'z')]))) instanceof NotLeaderError
    )
    const first = consensus.proposeMembership(GROUP, [{ kind: 'priority', id: 2, priority: 3 }])
    t.match(await change(GROUP, [{ kind: 'priority', id: 3, priority: 3 }]), { code: 'AXONIQ-2107' })
    await cluster.settle()
    t.match((await first).members[1], { priority: 3 })
    const alone = await TestCluster.start({ roles: ['PRIMARY', 'PASSIVE_BACKUP'] })
    t.match(await outcome(alone.a.consensus.proposeMembership(GROUP, [{ kind: 'remove', id: 1 }])), {
      code: 'AXONIQ-2310'
    })
  }
)

t.test('a removed member is notified and stops, and its id can never be reused', async t => {
  const cluster = await TestCluster.start()
  const changed = cluster.a.consensus.proposeMembership(GROUP, [{ kind: 'remove', id: 3 }])
  await cluster.settle()
  t.match(await changed, { conf: { voters: [1, 2] }, removed: [3] })
  t.equal(cluster.c.status.role, 'removed')
  t.same(cluster.c.events, ['removed from 1'])
  await cluster.advance(5000)
  t.equal(cluster.leader, cluster.a)
  t.equal(await cluster.propose(cluster.a, 'x'), 'result of x')
  t.match(
    await outcome(
      cluster.a.consensus.proposeMembership(GROUP, [
        { kind: 'add', member: { id: 3, node: 'c', role: 'PRIMARY', priority } }
      ])
    ),
    { code: 'AXONIQ-2306' }
  )
})

t.test('a member that was removed while disconnected is notified by any member that it contacts', async t => {
  const cluster = await TestCluster.start()
  cluster.network.isolate('c')
  await cluster.advance(3000)
  const changed = cluster.a.consensus.proposeMembership(GROUP, [{ kind: 'remove', id: 3 }])
  await cluster.settle()
  await changed
  cluster.network.heal()
  await cluster.until(() => cluster.c.status.role === 'removed')
  t.equal(cluster.leader, cluster.a)
})

t.test('a leader transfers leadership before it is removed', async t => {
  const cluster = await TestCluster.start()
  await cluster.advance(400)
  const refused = outcome(cluster.a.consensus.proposeMembership(GROUP, [{ kind: 'remove', id: 1 }]))
  await cluster.advance(200)
  const error = await refused
  t.ok(error instanceof NotLeaderError)
  const next = cluster.nodes.find(({ name }) => name === (error as NotLeaderError).leader)!
  t.equal(next.status.role, 'leader')
  const changed = next.consensus.proposeMembership(GROUP, [{ kind: 'remove', id: 1 }])
  await cluster.advance(200)
  t.match(await changed, { conf: { voters: [2, 3] } })
  t.equal(cluster.a.status.role, 'removed')
})

t.test('a leader without a possible successor stays a member, and reports why', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY'] })
  cluster.network.isolate('b')
  await cluster.until(() => cluster.a.status.peers[0]?.isActive === false)
  const refused = await outcome(
    cluster.a.consensus.proposeMembership(GROUP, [{ kind: 'role', id: 1, role: 'PASSIVE_BACKUP' }])
  )
  t.ok(refused instanceof MembershipError || refused instanceof NotLeaderError)
})

t.test('with two primaries, the live one cannot remove the dead one, and reports why', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY'] })
  cluster.crash(cluster.b)
  const remove = () => outcome(cluster.a.consensus.proposeMembership(GROUP, [{ kind: 'remove', id: 2 }]))
  const tried = remove()
  await cluster.advance(31_000)
  t.match(await tried, { code: 'AXONIQ-10003', message: /outcome unknown: the membership change/ })
  t.match(await remove(), { code: 'AXONIQ-2100', message: /has no leader/ })
  t.match(cluster.a.status.membership.conf, { voters: [1, 2] })
})

t.test('several primaries change in one joint configuration, which is left automatically', async t => {
  const cluster = await TestCluster.start()
  await cluster.addNode('d', 4)
  await cluster.addNode('e', 5)
  const changed = cluster.a.consensus.proposeMembership(GROUP, [
    { kind: 'add', member: { id: 4, node: 'd', role: 'PRIMARY', priority } },
    { kind: 'add', member: { id: 5, node: 'e', role: 'PRIMARY', priority } },
    { kind: 'remove', id: 2 },
    { kind: 'role', id: 3, role: 'PASSIVE_BACKUP' }
  ])
  await cluster.advance(1500)
  const { voters, learners, outgoing, autoLeave } = (await changed).conf
  t.strictSame(
    { voters, learners, outgoing, autoLeave },
    { voters: [1, 4, 5], learners: [3], outgoing: [], autoLeave: false }
  )
  t.equal(await cluster.propose(cluster.a, 'x'), 'result of x')
  await cluster.advance(400)
  t.same(cluster.nodes[4]!.machine.applied, ['x'])
})

t.test(
  'adding a member that never responds fails, and the member does not count towards commits',
  async t => {
    const cluster = await TestCluster.start({
      roles: ['PRIMARY'],
      options: { timing: { catchUpTimeoutMs: 3000 } }
    })
    const changed = outcome(
      cluster.a.consensus.proposeMembership(GROUP, [
        { kind: 'add', member: { id: 2, node: 'nowhere', role: 'PRIMARY', priority } }
      ])
    )
    await cluster.advance(3500)
    t.match(await changed, { code: 'AXONIQ-10003', message: /nowhere is making no progress/ })
    t.equal(await cluster.propose(cluster.a, 'x'), 'result of x')
  }
)

t.test('nothing is committed before an active backup has it', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY', 'ACTIVE_BACKUP'] })
  t.equal(cluster.a.status.gateRequired, 1)
  await cluster.propose(cluster.a, 'with backup')
  cluster.network.isolate('c')
  let result: unknown
  void cluster.propose(cluster.a, 'without').then(value => {
    result = value
  })
  await cluster.advance(5000)
  t.equal(result, undefined)
  t.equal(cluster.leader, cluster.a, 'the leader is unchanged')
  cluster.network.heal()
  await cluster.advance(1000)
  t.equal(result, 'result of without')
})

t.test('an append blocked by an unresponsive active backup fails with its name and a remedy', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY', 'ACTIVE_BACKUP'] })
  await cluster.propose(cluster.a, 'with backup')
  cluster.network.isolate('c')
  const waiting = outcome(cluster.propose(cluster.a, 'without'))
  await cluster.advance(12_000)
  t.match(await waiting, {
    code: 'AXONIQ-10003',
    message: /commits require the active backup c, .* change its role to PASSIVE_BACKUP/
  })
})

t.test('an operator can relax the commit gate temporarily', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY', 'ACTIVE_BACKUP'] })
  cluster.network.isolate('c')
  const waiting = cluster.propose(cluster.a, 'x')
  await cluster.settle()
  cluster.a.consensus.relaxGate(GROUP, { required: 0, reason: 'maintenance', forMs: 3000 })
  await cluster.settle()
  t.equal(await waiting, 'result of x')
  await cluster.advance(4200)
  t.equal(cluster.a.status.gateRequired, 1, 'the relaxation has expired')
})

t.test('a leader change ends a relaxation of the gate, even if the old leader is elected again', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY', 'ACTIVE_BACKUP'] })
  await cluster.advance(400)
  cluster.a.consensus.relaxGate(GROUP, { required: 0, reason: 'maintenance', forMs: 60_000 })
  t.equal(cluster.a.status.gateRequired, 0)
  for (const [from, to] of [
    [cluster.a, 'b'],
    [cluster.b, 'a']
  ] as const) {
    const moved = cluster.leader!.consensus.transferLeadership(GROUP, to)
    await cluster.settle()
    t.equal(await moved, to)
    t.equal(from.status.gateRequired, 1)
  }
  t.equal(cluster.a.status.gateRequired, 1)
})

t.test('a dead active backup can be removed', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY', 'ACTIVE_BACKUP'] })
  cluster.network.isolate('c')
  await cluster.until(() => cluster.a.status.peers.some(({ id, isActive }) => id === 3 && !isActive))
  const changed = cluster.a.consensus.proposeMembership(GROUP, [{ kind: 'remove', id: 3 }])
  await cluster.settle()
  const { conf } = await changed
  t.strictSame([conf.voters, conf.learners], [[1, 2], []])
  t.equal(cluster.a.status.gateRequired, 0)
})

t.test('a dead active backup can be removed or replaced while entries wait for it', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY', 'ACTIVE_BACKUP'] })
  await cluster.addNode('d', 4)
  await cluster.advance(400)
  cluster.network.isolate('c')
  // The new leader's first entry cannot be committed, so neither can a membership change after it.
  const moved = cluster.a.consensus.transferLeadership(GROUP, 'b')
  await cluster.settle()
  await moved
  const waiting = cluster.propose(cluster.b, 'x')
  await cluster.advance(3000)
  const changed = cluster.b.consensus.proposeMembership(GROUP, [
    { kind: 'remove', id: 3 },
    { kind: 'add', member: { id: 4, node: 'd', role: 'ACTIVE_BACKUP', priority } }
  ])
  await cluster.advance(5000)
  t.match(await changed, { conf: { voters: [1, 2], learners: [4] }, gate: [4] })
  t.equal(await waiting, 'result of x')
  t.equal(cluster.b.status.gateRequired, 1, 'commits require the new backup immediately')
})

for (const change of [
  { kind: 'remove', id: 2 },
  { kind: 'role', id: 2, role: 'PASSIVE_BACKUP' }
] as const) {
  t.test(
    `a leader that lost the commit of a backup's departure does not wait for it (${change.kind})`,
    async t => {
      const cluster = await TestCluster.start({ roles: ['PRIMARY', 'ACTIVE_BACKUP'] })
      const { a, b } = cluster
      await changeWithoutStoringCommit(cluster, change)
      cluster.crash(b)
      cluster.crash(a)
      await cluster.restart(a)
      await cluster.until(() => a.status.role === 'leader')
      t.same(a.status.membership.gate, [2], 'the commit index was not durable')
      await cluster.until(() => a.status.membership.gate === undefined)
      await cluster.propose(a, 'x')
      t.same(a.machine.applied, ['x'])
    }
  )
}

t.test('a membership change waits until an earlier metadata update is applied', async t => {
  const cluster = await TestCluster.start()
  await cluster.addNode('d', 4)
  cluster.network.isolate('d')
  const changed = cluster.a.consensus.proposeMembership(GROUP, [
    { kind: 'add', member: { id: 4, node: 'd', role: 'PRIMARY', priority } }
  ])
  await cluster.settle()
  cluster.network.filter = (from, _to, { message }) =>
    from === 'd' || message.type !== MessageType.appendResponse
  cluster.a.consensus.raftOf(GROUP)!.proposeConfChange({
    transition: Transition.auto,
    changes: [{ type: ConfChangeType.update, memberId: 1 }],
    context: Buffer.alloc(0)
  })
  cluster.network.heal()
  await cluster.advance(1000)
  t.match(cluster.a.status.membership.conf, { voters: [1, 2, 3], learners: [4] })
  cluster.network.filter = () => true
  await cluster.advance(1000)
  t.match(await changed, { conf: { voters: [1, 2, 3, 4] } })
})

t.test('a new active backup joins the gate only after it has caught up', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY'] })
  await cluster.propose(cluster.a, 'x')
  await cluster.addNode('b', 2)
  const changed = cluster.a.consensus.proposeMembership(GROUP, [
    { kind: 'add', member: { id: 2, node: 'b', role: 'ACTIVE_BACKUP', priority } }
  ])
  await cluster.advance(1000)
  t.match(await changed, { conf: { voters: [1], learners: [2] }, gate: [2] })
  t.equal(cluster.a.status.gateRequired, 1)
})

t.test('a restarted member recovers its own id and the membership', async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY'] })
  const b = await cluster.addNode('b', 2)
  const changed = cluster.a.consensus.proposeMembership(GROUP, [
    { kind: 'add', member: { id: 2, node: 'b', role: 'PRIMARY', priority } }
  ])
  await cluster.advance(1000)
  await changed
  cluster.crash(b)
  await cluster.startNode(b, 2, {
    self: 2,
    conf: { voters: [], outgoing: [], learners: [], learnersNext: [], autoLeave: false },
    members: []
  })
  await cluster.advance(1000)
  t.match(b.status.membership, { self: 2, conf: { voters: [1, 2] }, members: { length: 2 } })
  await cluster.propose(cluster.leader!, 'both')
})

for (const change of [
  { kind: 'remove', id: 2 },
  { kind: 'role', id: 2, role: 'PASSIVE_BACKUP' }
] as const)
  t.test(
    `after a crash, the last primary becomes leader without the one that left through "${change.kind}"`,
    async t => {
      const cluster = await TestCluster.start({ roles: ['PRIMARY', 'PRIMARY'] })
      const changed = cluster.a.consensus.proposeMembership(GROUP, [change])
      await cluster.settle()
      t.strictSame((await changed).conf.voters, [1])
      cluster.crash(cluster.b)
      cluster.crash(cluster.a)
      await cluster.restart(cluster.a)
      await cluster.until(() => cluster.leader === cluster.a)
      t.strictSame(cluster.a.status.membership.conf.voters, [1])
    }
  )

t.test("a leader that lost the commit of a backup's departure still waits for one that stays", async t => {
  const cluster = await TestCluster.start({ roles: ['PRIMARY', 'ACTIVE_BACKUP', 'ACTIVE_BACKUP'] })
  const { a, b, c } = cluster
  await changeWithoutStoringCommit(cluster, { kind: 'remove', id: 2 })
  for (const node of [b, c, a]) cluster.crash(node)
  await cluster.restart(a)
  await cluster.until(() => a.status.role === 'leader')
  await cluster.advance(10_000)
  t.same(a.status.membership.gate, [2, 3], 'nothing is committed without a backup')
  await cluster.restart(c)
  await cluster.until(() => a.status.membership.gate?.length === 1)
})
