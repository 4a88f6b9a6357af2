import t, { type Test } from 'tap'
import { Message, MessageType } from '../../../src/consensus/core/index.js'
import type { GroupRole } from '../../../src/consensus/index.js'
import { ForkedStateError, IncomparableStateError } from '../../../src/storage/index.js'
import { RollbackCluster, type RollbackOptions, recorderOf, texts } from './rollback-cluster.js'
import { GROUP, outcome, type TestNode } from './test-cluster.js'

const THREE: GroupRole[] = ['PRIMARY', 'PRIMARY', 'PRIMARY']

interface Histories extends RollbackOptions {
  readonly role?: GroupRole
  readonly lost: readonly string[]
  readonly later: readonly string[]
  /** Whether the primary restarts after the copy is taken, so that both histories continue in the same term. */
  readonly isSameTerm?: boolean
}

/** Restores the sole primary `a` from a copy, and lets it continue while its backup `b`, which has the lost entries, is down. */
async function forkOfSolePrimary(histories: Histories): Promise<RollbackCluster> {
  const { role = 'PASSIVE_BACKUP', lost, later, isSameTerm, ...options } = histories
  const world = await RollbackCluster.start(['PRIMARY', role], options)
  const { a, b } = world.cluster
  await world.write(['common'])
  const copy = world.copyOf(a)
  if (isSameTerm) await world.restart(a)
  await world.write(lost)
  await world.cluster.until(() => b.machine.applied.length === 1 + lost.length)
  world.cluster.crash(b)
  await world.restart(a, copy)
  await world.write(later)
  return world
}

async function expectFork(t: Test, world: RollbackCluster, witness: TestNode, retained: readonly string[]) {
  await world.cluster.advance(2500)
  t.match(witness.status, {
    role: 'fatal',
    failure: /history has forked.*Do not delete anything/,
    fork: { kind: 'diverged', head: { index: witness.status.last }, peer: world.cluster.leader!.name }
  })
  t.strictSame(witness.machine.applied, ['common', ...retained], 'the witness keeps its own history')
  t.equal(witness.consensus.metrics.forks, 1)
}

for (const isSameTerm of [false, true])
  for (const later of [0, 2, 6, 12])
    for (const isCompacted of [false, true])
      t.test(
        `a backup with 6 lost entries stops: ${JSON.stringify({ isSameTerm, later, isCompacted })}`,
        async t => {
          const lost = texts('lost', 6)
          const world = await forkOfSolePrimary({ lost, later: texts('later', later), isSameTerm })
          const { a, b } = world.cluster
          if (isCompacted) await world.compact(a)
          await world.restart(b)
          await expectFork(t, world, b, lost)
          await world.compact(b)
          await world.restart(b)
          await expectFork(t, world, b, lost)
          t.equal(await world.cluster.propose(a, 'x'), 'result of x', 'the leader keeps running')
        }
      )

t.test(
  'detects differing entries with the same index and term, even if the backup does not know they are committed',
  async t => {
    const world = await forkOfSolePrimary({ lost: [], later: [], isSameTerm: true })
    const { a, b, network } = world.cluster
    const copy = world.copyOf(a)
    await world.restart(a)
    await world.restart(b)
    await world.cluster.advance(500)
    network.filter = (_from, to, { message }) => to === 'a' || message.entries.length > 0
    await world.write(['unconfirmed'])
    t.equal(b.status.last, b.status.commit + 1)
    world.cluster.crash(b)
    network.filter = () => true
    await world.restart(a, copy)
    await world.write(['later'])
    await world.restart(b)
    await expectFork(t, world, b, [])
  }
)

t.test(
  'a shorter backup appends nothing to its history, even if the preceding entry has the same term',
  async t => {
    const lost = texts('lost', 3)
    const world = await forkOfSolePrimary({ lost, later: texts('later', 6), isSameTerm: true })
    await world.restart(world.cluster.a)
    await world.restart(world.cluster.b)
    await expectFork(t, world, world.cluster.b, lost)
  }
)

t.test('a state with the index and term of an uncommitted entry does not commit that entry', async t => {
  const same = texts('same', 8)
  const world = await RollbackCluster.start(['PRIMARY', 'PASSIVE_BACKUP'])
  const { a, b, network } = world.cluster
  await world.write(['common'])
  const copy = world.copyOf(a)
  await world.restart(a)
  await world.write(same)
  network.filter = (_from, to, { message }) => to === 'a' || message.entries.length > 0
  await world.write(['unconfirmed'])
  world.cluster.crash(b)
  network.filter = () => true
  await world.restart(a, copy)
  await world.write([...same, 'later'])
  await world.compact(a)
  await world.restart(b)
  t.match(b.status, { last: a.status.commit, commit: a.status.commit - 1 })
  await expectFork(t, world, b, same)
})

t.test(
  'a follower that has lost an acknowledged entry stops, even before that entry is committed',
  async t => {
    const world = await RollbackCluster.start(['PRIMARY', 'PRIMARY', 'ACTIVE_BACKUP'])
    const { cluster } = world
    await world.write(['common'])
    cluster.crash(cluster.c)
    const copy = world.copyOf(cluster.b)
    await world.write(['waits for the backup'])
    await world.restart(cluster.b, copy)
    await world.write(['next'])
    t.match(cluster.b.status.fork, { kind: 'rolledBack', peerHead: { index: cluster.a.status.commit + 1 } })
  }
)

t.test('entries are still compared when a leader sends no digests', async t => {
  const lost = texts('lost', 3)
  const world = await forkOfSolePrimary({ lost, later: texts('later', 6), isSameTerm: true })
  const { a, b, network } = world.cluster
  network.filter = (from, _to, { message }) => {
    if (from === a.name) message.context = 0
    return message.type !== MessageType.forkNotice
  }
  await world.restart(b)
  await expectFork(t, world, b, lost)
})

t.test('an acknowledgement from a forked active backup does not count', async t => {
  const lost = texts('lost', 3)
  const options = { raft: { messageEntriesMax: 1 } }
  const later = texts('later', 6)
  const world = await forkOfSolePrimary({ role: 'ACTIVE_BACKUP', lost, later, isSameTerm: true, options })
  await world.restart(world.cluster.b)
  await expectFork(t, world, world.cluster.b, lost)
  t.strictSame(world.cluster.a.machine.applied, ['common'])
})

t.test("a state is rejected if its term began before the backup's last committed entry", async t => {
  const world = await forkOfSolePrimary({ lost: texts('lost', 12), later: [], isSameTerm: true })
  const { a, b } = world.cluster
  // The backup forgets where its terms began, as if an older release had written its checkpoint.
  world.cluster.network.isolate(a.name)
  world.cluster.network.cut(a.name, b.name)
  await world.restart(b)
  await world.compact(b)
  const { log, checkpoint } = world.copyOf(b)
  const { terms: _, ...position } = checkpoint!.position
  await world.restart(a)
  await world.write(texts('later', 20))
  await world.compact(a)
  await world.restart(b, { log, checkpoint: { ...checkpoint!, position } })
  world.cluster.network.heal()
  await expectFork(t, world, b, texts('lost', 12))
})

/** Simulates resuming a VM snapshot: the histories diverge in the middle of a term, and the leader's log is compacted. */
async function forkWithinTerm(options: RollbackOptions = {}) {
  const lost = [...texts('same', 8), 'lost']
  const later = [...texts('same', 8), ...texts('later', 8)]
  const world = await forkOfSolePrimary({ lost, later, isSameTerm: true, ...options })
  await world.compact(world.cluster.a)
  return { world, lost, witness: world.cluster.b }
}

t.test("a fork within a compacted term is detected by the state's recent digests", async t => {
  const { world, lost, witness } = await forkWithinTerm({ recentDigestsMax: 16 })
  await world.restart(world.cluster.a)
  await world.compact(world.cluster.a)
  await world.restart(witness)
  await expectFork(t, world, witness, lost)
})

t.test("a fork within a compacted term is detected by the state machine's sink", async t => {
  const { world, lost, witness } = await forkWithinTerm()
  await world.restart(witness)
  recorderOf(witness).onCommit = () => Promise.reject(new ForkedStateError('another event'))
  await expectFork(t, world, witness, lost)
})

t.test('a forked replica applies its committed entries before it stops, and startup succeeds', async t => {
  const lost = texts('lost', 3)
  const world = await forkOfSolePrimary({ lost, later: texts('later', 6) })
  const { cluster } = world
  const { machine } = cluster.options
  let release = () => {}
  const slow = new Promise<void>(resolve => {
    release = resolve
  })
  const slowRound = slow.then(() => cluster.advance(500))
  Object.assign(cluster.options, { machine: () => Object.assign(machine!(), { slow, slowRound }) })
  const started = outcome(world.restart(cluster.b))
  await cluster.advance(500)
  t.equal(cluster.b.status.role, 'follower')
  release()
  t.equal(await started, undefined)
  await slowRound
  await expectFork(t, world, cluster.b, lost)
})

/** Restores `b` from a copy and lets it continue with `c`, which missed what `a` and `b` had committed. `a` is down. */
async function forkOfThree(lost: readonly string[], elections = 0): Promise<RollbackCluster> {
  const world = await RollbackCluster.start(THREE)
  const { cluster } = world
  await world.write(['common'])
  const copy = world.copyOf(cluster.b)
  cluster.crash(cluster.c)
  for (let i = 0; i < elections; i++) {
    await world.restart(cluster.a)
    await world.restart(cluster.b)
    await cluster.elect(0)
  }
  await world.write(lost)
  cluster.crash(cluster.a)
  await world.restart(cluster.b, copy)
  await world.restart(cluster.c)
  await world.write(texts('later', 3))
  return world
}

t.test('a forked primary with a longer log and a higher term does not depose the majority', async t => {
  const lost = texts('lost', 12)
  const world = await forkOfThree(lost, 3)
  const { cluster } = world
  await world.restart(cluster.b)
  await world.restart(cluster.c)
  await world.restart(cluster.a)
  await cluster.elect(0)
  await cluster.until(() => cluster.a.status.role === 'fatal')
  await expectFork(t, world, cluster.a, lost)
  t.equal(await cluster.propose(cluster.leader!, 'x'), 'result of x')
})

/** Compacts a node's log, and restarts it with only the last `count` term starts. Old checkpoints have 16. */
async function forgetTerms(world: RollbackCluster, node: TestNode, count: number): Promise<void> {
  await world.compact(node)
  const { log, checkpoint } = world.copyOf(node)
  const position = { ...checkpoint!.position, terms: checkpoint!.position.terms!.slice(-count) }
  await world.restart(node, { log, checkpoint: { ...checkpoint!, position } })
}

/** Lets `a` and `b` go through 20 elections while `c` is down, and compacts their logs. `a` ends up as the leader. */
async function longHistory(termsMax: number) {
  const world = await RollbackCluster.start(THREE)
  const { cluster } = world
  await world.write(['common'])
  const copy = world.copyOf(cluster.b)
  cluster.crash(cluster.c)
  for (let i = 0; i < 20; i++) {
    for (const node of [cluster.a, cluster.b]) await world.restart(node)
    await cluster.elect(0)
    await world.write([`term${i}`])
  }
  for (const node of [cluster.a, cluster.b]) await forgetTerms(world, node, termsMax)
  await cluster.elect(0)
  return { world, cluster, copy }
}

for (const termsMax of [100, 16])
  t.test(`a forked primary that remembers up to ${termsMax} of its 20 terms is not elected`, async t => {
    const { world, cluster, copy } = await longHistory(termsMax)
    const { a, b, c, network } = cluster
    cluster.crash(a)
    await world.restart(b, copy)
    await world.restart(c)
    await world.write(['later'])
    network.filter = (from, _to, { message }) => from === a.name || message.type !== MessageType.preVote
    for (const node of [b, c, a]) await world.restart(node)
    await cluster.advance(6000)
    t.equal(cluster.leader, undefined)
    t.same(
      [a.status.fork?.kind, a.status.fork?.isIncomparable],
      ['blockedElection', termsMax === 16 || undefined]
    )
    network.filter = () => true
    await cluster.until(() => a.status.role === 'fatal')
    await expectFork(t, world, a, texts('term', 20))
  })

t.test('a forked primary is not elected if it does not know that its entries are committed', async t => {
  const world = await forkOfThree([], 5)
  const { cluster } = world
  const { a, b, c, network } = cluster
  const { log } = world.copyOf(a)
  const hardState = { ...log.hardState(GROUP)!, commit: 3 }
  await log.append([{ group: GROUP, entries: [], hardState }])
  network.filter = (from, _to, { message }) => from === a.name || message.type !== MessageType.preVote
  for (const node of [b, c]) await world.restart(node)
  await world.restart(a, { log, checkpoint: undefined })
  await cluster.advance(6000)
  t.same([cluster.leader?.name, a.status.fork?.kind], [undefined, 'blockedElection'])
  network.filter = () => true
  await world.write(['x'])
  for (const node of [b, c]) t.strictSame(node.machine.applied, ['common', ...texts('later', 3), 'x'])
})

t.test('a late vote from a member that has since caught up with the leader is not a fork', async t => {
  const world = await RollbackCluster.start(THREE)
  const { cluster } = world
  const { a, c, network } = cluster
  await cluster.elect(0)
  network.filter = (from, to) => from !== c.name && to !== c.name
  await world.write(texts('later', 3))
  await cluster.until(() => c.status.leader === undefined)
  // A grant carries the commit index from when it is sent, which may be long after it was decided.
  const { term, commit } = a.status
  const grant = {
    type: MessageType.preVoteResponse,
    term: term + 1,
    voteCommit: commit,
    voteCommitTerm: term
  }
  let grants = 0
  network.filter = (from, to, { message }) => {
    if (to !== c.name) return from !== c.name
    Object.assign(message, new Message(grant.type, message.to, message.from), grant)
    return ++grants === 1
  }
  await cluster.until(() => grants > 0)
  await cluster.advance(100)
  t.equal(c.status.fork, undefined)
})

t.test('a forked primary is not elected if a term began later in the other history', async t => {
  const world = await RollbackCluster.start(THREE)
  const { cluster } = world
  const { a, b, c, network } = cluster
  const nextTerm = async (nodes: TestNode[], entries: readonly string[]) => {
    for (const node of nodes) await world.restart(node)
    await cluster.elect(0)
    await world.write(entries)
    return cluster.leader!.status.term
  }
  await world.write(['common'])
  const copy = world.copyOf(b)
  cluster.crash(c)
  await nextTerm([a, b], [])
  const term = await nextTerm([a, b], texts('lost', 20))
  await nextTerm([a, b], texts('last', 2))
  await forgetTerms(world, a, 100)
  cluster.crash(a)
  await world.restart(b, copy)
  await nextTerm([c], texts('later', 8))
  t.equal(await nextTerm([b, c], texts('latest', 3)), term)
  network.filter = (from, _to, { message }) => from === a.name || message.type !== MessageType.preVote
  for (const node of [b, c, a]) await world.restart(node)
  await cluster.advance(6000)
  t.equal(cluster.leader?.name, undefined)
  t.equal(a.status.fork?.kind, 'blockedElection')
})

t.test('a member that has missed 20 elections can vote, and catches up without further proof', async t => {
  const { world, cluster } = await longHistory(100)
  cluster.crash(cluster.b)
  await world.restart(cluster.a)
  await world.restart(cluster.c)
  recorderOf(cluster.c).prove = () => Promise.reject(new IncomparableStateError('nothing to compare'))
  await cluster.until(() => cluster.c.machine.applied.length === 21)
  t.equal(await cluster.propose(cluster.a, 'x'), 'result of x')
})

t.test(
  'a state whose terms do not reach back far enough is installed only if the sink has proof',
  async t => {
    const { world, cluster } = await longHistory(16)
    const { c } = cluster
    await world.restart(c)
    recorderOf(c).prove = () => Promise.reject(new IncomparableStateError('nothing to compare'))
    await cluster.until(() => c.status.role === 'fatal')
    t.match(c.status, { failure: /too old to be compared/, fork: { kind: 'diverged', isIncomparable: true } })
    t.strictSame(c.machine.applied, ['common'])
    await world.restart(c)
    await cluster.until(() => c.machine.applied.length === 21)
  }
)

// Both histories continue in the same term. In the majority's history, the term starts `offset` entries later.
for (const { offset, later, isCommitted = true } of [
  { offset: 0, later: 6 },
  { offset: 6, later: 6 },
  { offset: -6, later: 12 },
  { offset: 0, later: 1, isCommitted: false }
])
  t.test(
    `a forked primary with a compacted log gets no votes: ${JSON.stringify({ offset, later, isCommitted })}`,
    async t => {
      const world = await RollbackCluster.start(THREE)
      const { cluster } = world
      const { a, b, c, network } = cluster
      const copyAll = () => new Map([a, b, c].map(node => [node, world.copyOf(node)]))
      const restartOnly = async (nodes: readonly TestNode[], copies = copyAll()) => {
        for (const node of [a, b, c]) if (node.isUp) cluster.crash(node)
        for (const node of nodes) await world.restart(node, copies.get(node))
        await world.write([])
      }
      await world.write(['common'])
      const early = copyAll()
      await world.write(texts('common', 6))
      const late = copyAll()
      await restartOnly([a, b, c], offset > 0 ? early : late)
      await world.write(texts('lost', 30))
      const { term } = a.status
      await world.compact(a)
      await restartOnly([b, c], offset < 0 ? early : late)
      if (!isCommitted)
        network.filter = (_from, _to, { message }) => message.type !== MessageType.appendResponse
      await world.write(texts('later', later))
      t.match(b.status, { lastTerm: term, commit: b.status.last - (isCommitted ? 0 : later) })
      for (const node of [b, c]) await world.compact(node)

      network.filter = (from, _to, { message }) => from === a.name || message.type !== MessageType.preVote
      for (const node of [a, b, c]) await world.restart(node)
      await cluster.advance(6000)
      t.equal(a.status.term, term, 'no pre-vote has succeeded')
      network.filter = () => true
      await cluster.until(() => a.status.role === 'fatal')
      t.equal(await cluster.propose(cluster.leader!, 'x'), 'result of x')
    }
  )

t.test('two primaries with different histories elect no leader, and report why', async t => {
  const world = await forkOfThree(texts('lost', 2))
  const { cluster } = world
  cluster.crash(cluster.c)
  await world.restart(cluster.b)
  await world.restart(cluster.a)
  await cluster.advance(6000)
  t.equal(cluster.leader, undefined)
  t.match(cluster.b.status, { failure: undefined, fork: { kind: 'blockedElection', peer: 'a' } })
  await world.restart(cluster.c)
  await cluster.until(() => cluster.a.status.role === 'fatal')
  t.equal(cluster.b.status.fork, undefined)
})

t.test('a follower that has lost acknowledged entries stops, and does so again after a restart', async t => {
  const world = await RollbackCluster.start(THREE)
  const { a, b } = world.cluster
  const copy = world.copyOf(b)
  await world.write(texts('acknowledged', 3))
  for (let start = 0; start < 2; start++) {
    await world.restart(b, copy)
    await world.cluster.advance(500)
    t.match(b.status, {
      failure: /has lost entries that it had acknowledged.*move only its journal directory elsewhere/,
      fork: { kind: 'rolledBack', head: { index: 4 }, peer: 'a', peerHead: { index: a.status.commit } }
    })
  }
})

t.test(
  'a restored follower does not commit an entry that was overwritten after the copy was taken',
  async t => {
    const world = await RollbackCluster.start(THREE)
    const { cluster } = world
    const { a, b, network } = cluster
    network.isolate(a.name)
    for (const text of texts('never committed', 4)) void outcome(cluster.propose(a, text))
    await cluster.settle()
    const copy = world.copyOf(a)
    await cluster.until(() => cluster.leader !== a && cluster.leader !== undefined)
    network.heal()
    await world.write(['committed'])
    await cluster.until(() => a.machine.applied.length === 1 && b.machine.applied.length === 1)
    await world.restart(a, copy)
    await cluster.advance(500)
    t.match(a.status.fork, { kind: 'rolledBack' })
    t.strictSame(a.machine.applied, [])
  }
)

t.test('a checkpoint without a digest gets one only while its group has a single member', async t => {
  for (const [roles, hasDigest] of [
    [['PRIMARY'], true],
    [THREE, false]
  ] as const) {
    const world = await RollbackCluster.start(roles)
    const { a } = world.cluster
    await world.write(['before'])
    await world.compact(a)
    const { log, checkpoint } = world.copyOf(a)
    const { index, term, membership } = checkpoint!.position
    await world.restart(a, {
      log,
      checkpoint: { ...checkpoint!, position: { index, term, membership: membership! } }
    })
    await world.write(['after'])
    t.strictSame(a.machine.applied, ['before', 'after'])
    t.equal(a.consensus.applied(GROUP).digest !== undefined, hasDigest)
  }
})
