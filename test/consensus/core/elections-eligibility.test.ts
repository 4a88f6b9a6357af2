import t from 'tap'
import { ConfChangeType, Transition } from '../../../src/consensus/core/conf-change.js'
import { EntryKind, Role } from '../../../src/consensus/core/types.js'
import {
  confState,
  entries,
  entry,
  message,
  type Network,
  type NodeOptions,
  network,
  node,
  snapshotMeta,
  type TestNode,
  typesOf
} from './support/harness.js'

const NO_CONTEXT = Buffer.alloc(0)

t.test('a leader ignores a request to campaign', async t => {
  for (const preVote of [false, true]) {
    const leader = node({ preVote }).becomeLeader()
    leader.raw.campaign()
    t.same(leader.take(), [])
    t.equal(leader.raft.role, Role.leader)
    t.equal(leader.raft.term, 1)
  }
})

const UNFIT: [name: string, options: NodeOptions][] = [
  ['without a configuration', { voters: [] }],
  ['not in the configuration', { voters: [2, 3, 4] }],
  ['a learner', { voters: [2, 3, 4], learners: [1] }]
]

/** Tries every trigger for a campaign, and delivers votes as if the node had campaigned. Returns the message types that it sends. */
function provoke(member: TestNode): string[] {
  const sent = [...member.settle().take()]
  member.raw.campaign()
  member.tick(3 * member.options.electionTicksMax)
  sent.push(...member.take())
  const { term } = member.raft
  sent.push(...member.receive(message('timeoutNow', { from: 2, to: member.id, term })))
  for (const type of ['preVoteResponse', 'voteResponse'] as const) {
    for (const from of [2, 3]) sent.push(...member.receive(message(type, { from, to: member.id, term })))
  }
  return typesOf(sent)
}

t.test('a node that is not a voter in its own configuration never campaigns', async t => {
  for (const preVote of [false, true]) {
    for (const [name, options] of UNFIT) {
      const member = node({ ...options, term: 1, preVote })
      t.equal(member.raft.isPromotable, false, name)
      t.same(provoke(member), [], name)
      t.equal(member.raft.role, Role.follower, name)
      t.equal(member.raft.term, 1, name)
    }
  }
})

t.test('both incoming and outgoing voters of a joint configuration may campaign', async t => {
  const rows: NodeOptions[] = [
    { voters: [1] },
    { voters: [1, 2, 3] },
    { voters: [2, 3], outgoing: [1, 2] },
    { voters: [2, 3], outgoing: [1, 2], learnersNext: [1] }
  ]
  for (const options of rows) {
    const member = node(options)
    t.equal(member.raft.isPromotable, true)
    member.tick(member.options.electionTicksMax)
    member.settle()
    t.not(member.raft.role, Role.follower)
  }
})

t.test('a removed or demoted node stops campaigning, and a promoted one starts', async t => {
  for (const type of [ConfChangeType.removeNode, ConfChangeType.addLearner]) {
    const member = node({ voters: [1, 2, 3] })
    member.raw.applyConfChange(1, {
      transition: Transition.auto,
      changes: [{ type, memberId: 1 }],
      context: NO_CONTEXT
    })
    t.same(provoke(member), [])
    t.equal(member.raft.role, Role.follower)
  }
  const learner = node({ voters: [2, 3], learners: [1] })
  const changes = [{ type: ConfChangeType.addVoter, memberId: 1 }]
  learner.raw.applyConfChange(1, { transition: Transition.auto, changes, context: NO_CONTEXT })
  learner.tick(learner.options.electionTicksMax)
  t.same(typesOf(learner.take()), ['vote', 'vote'])
})

t.test('learners are not asked for votes, and their votes do not count', async t => {
  const member = node({ voters: [1, 2, 3], learners: [4, 5] })
  member.raw.campaign()
  t.same(
    member.take().map(({ to }) => to),
    [2, 3]
  )
  for (const from of [4, 5]) member.receive(message('voteResponse', { from, to: 1, term: 1 }))
  t.equal(member.raft.role, Role.candidate)
})

/** Creates a network whose followers have committed, but not applied, the removal of node 3. */
function withUnappliedChange(kind: number): Network {
  const net = network([{}, {}, {}])
  net.campaign(1)
  net.beat(1)
  for (const member of net.nodes.values()) member.holdApplies = true
  const changes = [{ type: ConfChangeType.removeNode, memberId: 3 }]
  net.at(1).raw.proposeConfChange({ transition: Transition.auto, changes, context: NO_CONTEXT }, kind)
  net.pump()
  net.beat(1)
  return net
}

for (const kind of [EntryKind.confChangeV1, EntryKind.confChange]) {
  t.test(
    `a node with a committed but unapplied configuration change does not campaign (kind ${kind})`,
    async t => {
      const net = withUnappliedChange(kind)
      const follower = net.at(2)
      t.equal(follower.raft.log.committed, 2)
      t.equal(follower.raft.log.applied, 1)
      net.isolate(2)
      net.tick(2, 3 * follower.options.electionTicksMax)
      t.equal(follower.raft.role, Role.follower, 'by timeout')
      t.equal(follower.raft.term, 1)
      net.recover()
      net.transfer(2, { at: 1 })
      t.equal(net.at(1).raft.role, Role.leader, 'by transfer')
      t.equal(follower.raft.role, Role.follower)
      net.tick(1, net.at(1).options.electionTicks)
      t.equal(net.at(1).raft.leadTransferee, 0, 'the transfer is aborted')

      follower.finishApplies()
      net.pump()
      net.transfer(2, { at: 1 })
      t.equal(follower.raft.role, Role.leader, 'after applying')
      t.equal(net.at(1).raft.role, Role.follower)
      const former = net.at(1)
      former.tick(former.options.electionTicksMax)
      t.equal(former.raft.role, Role.follower, 'it has not applied the change yet')
      former.finishApplies()
      former.tick(former.options.electionTicksMax)
      t.equal(former.raft.role, Role.candidate)
    }
  )
}

t.test('an uncommitted configuration change does not prevent a campaign', async t => {
  const stored = [{ index: 1, term: 1, kind: EntryKind.confChange, data: NO_CONTEXT }]
  const uncommitted = node({ stored, commit: 0 })
  uncommitted.raw.campaign()
  t.equal(uncommitted.raft.role, Role.candidate)
  const committed = node({ stored, commit: 1, voters: [1, 2, 3], outgoing: [1, 2, 4] })
  committed.holdApplies = true
  committed.raw.campaign()
  t.equal(committed.raft.role, Role.follower, 'the change is detected again after a restart')
})

t.test('a configuration change that was truncated from the log does not prevent a campaign', async t => {
  const stored = [entry(1, 1), entry(2, 1, NO_CONTEXT, EntryKind.confChange)]
  const member = node({ stored, commit: 1, applied: 1 }).becomeFollower(2, 2)
  member.holdApplies = true
  const append = { from: 2, to: 1, term: 2, index: 1, logTerm: 1, entries: entries(2, 2), commit: 2 }
  member.receive(message('append', append))
  t.equal(member.raft.log.committed, 2)
  member.raw.campaign()
  t.equal(member.raft.role, Role.candidate)
})

t.test('a node with a pending snapshot does not campaign', async t => {
  const member = node({ voters: [1, 2, 3] }).becomeFollower(1, 2)
  member.holdWrites = true
  const snapshot = snapshotMeta(10, 1, confState([1, 2, 3]))
  member.receive(message('snapshot', { from: 2, to: 1, term: 1, snapshot }))
  t.equal(member.raft.isPromotable, false)
  member.raw.campaign()
  member.tick(3 * member.options.electionTicksMax)
  member.receive(message('timeoutNow', { from: 2, to: 1, term: 1 }))
  t.equal(member.raft.role, Role.follower)
  t.equal(member.raft.term, 1)
  member.finishWrites()
  member.tick(member.options.electionTicksMax)
  t.equal(member.raft.role, Role.candidate)
})

const E = 10

t.test('a voter ignores candidates during the lease, and votes once it expires', async t => {
  const net = network([{}, {}, {}], { checkQuorum: true })
  const b = net.at(2)
  b.raft.randomizedElectionTimeout = E + 1
  b.tick(E)
  net.campaign(1)
  t.equal(net.at(1).raft.role, Role.leader)
  net.campaign(3)
  t.equal(net.at(3).raft.role, Role.candidate)
  t.equal(b.raft.term, 1)
  b.raft.randomizedElectionTimeout = E + 1
  b.tick(E)
  net.campaign(3)
  t.equal(net.at(3).raft.role, Role.leader)
})

t.test('new nodes vote immediately, but later only after the lease expires', async t => {
  const net = network([{}, {}, {}], { checkQuorum: true })
  net.campaign(1)
  t.equal(net.at(1).raft.role, Role.leader)
  t.equal(net.at(3).raft.role, Role.follower)
  net.campaign(3)
  t.equal(net.at(3).raft.role, Role.candidate, 'during the lease')
  for (const id of [1, 2]) {
    const member = net.at(id)
    member.raft.randomizedElectionTimeout = E + id
    member.tick(E)
    member.settle()
  }
  net.campaign(3)
  t.equal(net.at(1).raft.role, Role.follower)
  t.equal(net.at(3).raft.role, Role.leader)
})

const inLease = (member: TestNode) => {
  const { term, vote, leader, role, electionElapsed, log } = member.raft
  return { term, vote, leader, role, electionElapsed, committed: log.committed }
}

for (const type of ['vote', 'preVote'] as const) {
  t.test(
    `a ${type} request is ignored within the minimum election timeout of contact with the leader`,
    async t => {
      for (const [elapsed, isHandled] of [
        [0, false],
        [5, false],
        [E - 1, false],
        [E, true]
      ] as const) {
        const member = node({ checkQuorum: true, commitInVotes: true, terms: [1] }).becomeFollower(1, 3)
        member.raft.electionElapsed = elapsed
        const before = inLease(member)
        const asked = { from: 2, to: 1, term: 2, index: 9, logTerm: 1, voteCommit: 1, voteCommitTerm: 1 }
        const sent = member.receive(message(type, asked))
        t.equal(sent.length, isHandled ? 1 : 0, `${elapsed} ticks after the last contact with the leader`)
        if (!isHandled) t.same(inLease(member), before)
      }
    }
  )

  t.test(`the lease does not block a ${type} request that is forced by a transfer`, async t => {
    const member = node({ checkQuorum: true, terms: [1] }).becomeFollower(1, 3)
    const asked = { from: 2, to: 1, term: 2, index: 9, logTerm: 1, force: true }
    const [response] = member.receive(message(type, asked))
    t.equal(response!.reject, false)
  })
}

t.test('there is no lease without CheckQuorum or without a known leader', async t => {
  const rows: [checkQuorum: boolean, leader: number][] = [
    [false, 3],
    [true, 0]
  ]
  for (const [checkQuorum, leader] of rows) {
    const member = node({ checkQuorum }).becomeFollower(1, leader)
    t.equal(member.receive(message('vote', { from: 2, to: 1, term: 2 })).length, 1)
    t.equal(member.raft.term, 2)
  }
})
