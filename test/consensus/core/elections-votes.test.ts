import t from 'tap'
import { EntryKind, Role, type Term } from '../../../src/consensus/core/types.js'
import { entry, message, nameOf, node, type TestNode } from './support/harness.js'

type RoleName = keyof typeof Role

/** The voter is at the request's term, and its log ends at index 2, term 2. */
const VOTES: [role: RoleName, index: number, logTerm: Term, vote: number, reject: boolean][] = [
  ['follower', 0, 0, 0, true],
  ['follower', 0, 1, 0, true],
  ['follower', 0, 2, 0, true],
  ['follower', 0, 3, 0, false],
  ['follower', 1, 0, 0, true],
  ['follower', 1, 1, 0, true],
  ['follower', 1, 2, 0, true],
  ['follower', 1, 3, 0, false],
  ['follower', 2, 0, 0, true],
  ['follower', 2, 1, 0, true],
  ['follower', 2, 2, 0, false],
  ['follower', 2, 3, 0, false],
  ['follower', 3, 0, 0, true],
  ['follower', 3, 1, 0, true],
  ['follower', 3, 2, 0, false],
  ['follower', 3, 3, 0, false],
  ['follower', 3, 2, 2, false],
  ['follower', 3, 2, 1, true],
  ['leader', 3, 3, 1, true],
  ['preCandidate', 3, 3, 1, true],
  ['candidate', 3, 3, 1, true]
]

for (const type of ['vote', 'preVote'] as const) {
  t.test(
    `a ${type} is granted only if the candidate's log is up-to-date and the node has not voted for another`,
    async t => {
      for (const [role, index, logTerm, vote, reject] of VOTES) {
        const term = Math.max(2, logTerm)
        const member = node({ terms: [2, 2], term, vote })
        member.raft.role = Role[role]
        const [response] = member.receive(message(type, { from: 2, to: 1, term, index, logTerm }))
        const row = `${role} that voted for ${vote}, (${index}, ${logTerm})`
        t.equal(nameOf(response!.type), `${type}Response`, row)
        t.equal(response!.reject, reject, row)
        t.equal(response!.term, term, row)
      }
    }
  )

  t.test(`a follower that has a leader rejects a ${type} in the same term`, async t => {
    for (const leader of [0, 3]) {
      const member = node({ terms: [2, 2], term: 2 }).becomeFollower(2, leader)
      const [response] = member.receive(message(type, { from: 2, to: 1, term: 2, index: 5, logTerm: 2 }))
      t.equal(response!.reject, leader !== 0, `leader ${leader}`)
      t.equal(member.raft.vote, leader === 0 && type === 'vote' ? 2 : 0)
    }
  })
}

t.test('a node that has voted may still grant a pre-vote for a later term', async t => {
  for (const leader of [0, 3]) {
    const member = node({ terms: [2, 2], term: 2, vote: 3 }).becomeFollower(2, leader)
    const [response] = member.receive(message('preVote', { from: 2, to: 1, term: 3, index: 2, logTerm: 2 }))
    t.equal(response!.reject, false)
    t.equal(response!.term, 3, "a granted pre-vote carries the candidate's future term")
    t.equal(member.raft.term, 2)
    t.equal(member.raft.vote, 3)
    const [denial] = member.receive(message('preVote', { from: 2, to: 1, term: 3, index: 1, logTerm: 2 }))
    t.equal(denial!.reject, true)
    t.equal(denial!.term, 2, "a rejection carries the voter's term")
  }
})

t.test(
  'leaders and candidates reject vote requests in their own term, regardless of the stored vote',
  async t => {
    const leader = node().becomeLeader()
    const candidate = node().becomeCandidate()
    for (const member of [leader, candidate]) {
      const [response] = member.receive(message('vote', { from: 2, to: 1, term: 1, index: 9, logTerm: 9 }))
      t.equal(response!.reject, true)
      t.equal(member.raft.vote, 1)
    }
  }
)

t.test('a vote is sent only after it is durable', async t => {
  const member = node()
  member.holdWrites = true
  t.same(member.receive(message('vote', { from: 2, to: 1, term: 1 })), [])
  t.equal(member.disk.hardState.vote, 0)
  member.finishWrites()
  t.same(member.disk.hardState, { term: 1, vote: 2, commit: 0 })
  const [response] = member.take()
  t.equal(response!.reject, false)
})

t.test(
  'with production settings, a candidate requests votes only after its term and vote are durable',
  async t => {
    for (const votesAfterAppend of [true, false]) {
      const member = node({ votesAfterAppend })
      member.holdWrites = true
      member.raw.campaign()
      t.equal(member.take().length, votesAfterAppend ? 0 : 2)
      member.finishWrites()
      t.same(member.disk.hardState, { term: 1, vote: 1, commit: 0 })
      t.equal(member.take().length, votesAfterAppend ? 2 : 0)
    }
    const asking = node({ votesAfterAppend: true, preVote: true })
    asking.holdWrites = true
    asking.raw.campaign()
    t.equal(asking.take().length, 2, 'a pre-vote does not depend on durable state')
  }
)

const COMPARED: [own: Term[], logTerm: Term, index: number, reject: boolean][] = [
  [[1], 1, 1, false],
  [[1], 1, 2, false],
  [[1, 1], 1, 1, true],
  [[1], 2, 1, false],
  [[1], 2, 2, false],
  [[1, 1], 2, 1, false],
  [[2], 1, 1, true],
  [[2], 1, 2, true],
  [[1, 2], 1, 1, true],
  [[1, 2], 1, 5, true]
]

t.test(
  "a vote is rejected exactly when the candidate's log is behind, comparing last term and then last index",
  async t => {
    for (const [own, logTerm, index, reject] of COMPARED) {
      const member = node({ terms: own })
      const sent = member.receive(message('vote', { from: 2, to: 1, term: 3, logTerm, index }))
      const row = `own [${own}], candidate (${index}, ${logTerm})`
      t.equal(sent.length, 1, row)
      t.equal(nameOf(sent[0]!.type), 'voteResponse', row)
      t.equal(sent[0]!.reject, reject, row)
      t.equal(sent[0]!.term, 3, row)
    }
  }
)

function atTermOne(role: RoleName): TestNode {
  const member = node()
  if (role === 'follower') return member.becomeFollower(1, 3)
  if (role === 'preCandidate') return member.becomeFollower(1).becomePreCandidate()
  return role === 'candidate' ? member.becomeCandidate() : member.becomeLeader()
}

for (const role of Object.keys(Role) as RoleName[]) {
  t.test(
    `a ${role} adopts the term of, and votes for, a candidate with a higher term and a more up-to-date log`,
    async t => {
      const member = atTermOne(role)
      const sent = member.receive(message('vote', { from: 2, to: 1, term: 2, logTerm: 2, index: 42 }))
      t.same(
        sent.map(({ type, reject, term, to }) => [nameOf(type), reject, term, to]),
        [['voteResponse', false, 2, 2]]
      )
      t.equal(member.raft.role, Role.follower)
      t.same({ ...member.disk.hardState, commit: 0 }, { term: 2, vote: 2, commit: 0 })
    }
  )

  t.test(`a ${role} grants a pre-vote for a higher term without changing its state`, async t => {
    const member = atTermOne(role)
    member.raft.electionElapsed = 4
    const { term, vote, leader } = member.raft
    const sent = member.receive(message('preVote', { from: 2, to: 1, term: 2, logTerm: 2, index: 42 }))
    t.same(
      sent.map(({ type, reject, term, to }) => [nameOf(type), reject, term, to]),
      [['preVoteResponse', false, 2, 2]]
    )
    t.equal(member.raft.role, Role[role])
    t.same([member.raft.term, member.raft.vote, member.raft.leader], [term, vote, leader])
    t.equal(member.raft.electionElapsed, 4)
  })
}

for (const preVote of [false, true]) {
  t.test(
    `a candidate's own vote does not count if it is stored after the election was lost (preVote ${preVote})`,
    async t => {
      const member = node({ preVote, terms: [1] })
      member.holdWrites = true
      member.raw.campaign()
      member.take()
      t.equal(member.raft.role, preVote ? Role.preCandidate : Role.candidate)
      member.receive(message('heartbeat', { from: 2, to: 1, term: member.raft.term }))
      t.equal(member.raft.role, Role.follower)
      member.finishWrites()
      member.take()
      t.equal(member.raft.role, Role.follower)
      t.equal(member.raft.leader, 2)
      t.equal(member.raft.tracker.tallyVotes().granted, 0)
    }
  )
}

t.test("a candidate's own pre-vote does not count in the real election if it is stored late", async t => {
  const member = node({ preVote: true })
  member.holdWrites = true
  member.raw.campaign()
  member.take()
  for (const from of [2, 3]) member.receive(message('preVoteResponse', { from, to: 1, term: 1 }))
  t.equal(member.raft.role, Role.candidate, 'the two other votes form a majority')
  t.equal(member.raft.tracker.tallyVotes().granted, 0)
  member.finishWrites(1)
  t.equal(member.raft.tracker.tallyVotes().granted, 0, 'the pre-vote arrives')
  member.receive(message('voteResponse', { from: 2, to: 1, term: 1 }))
  t.equal(member.raft.role, Role.candidate)
  member.finishWrites()
  t.equal(member.raft.role, Role.leader, "the node's real vote completes the majority")
})

t.test('pre-vote responses do not count as votes, and vice versa', async t => {
  const candidate = node({ voters: [1, 2, 3] }).becomeCandidate()
  for (const from of [2, 3]) candidate.receive(message('preVoteResponse', { from, to: 1, term: 1 }))
  t.equal(candidate.raft.role, Role.candidate)
  const asking = node({ voters: [1, 2, 3], preVote: true, terms: [1] }).becomePreCandidate()
  for (const from of [2, 3]) asking.receive(message('voteResponse', { from, to: 1, term: 1 }))
  t.equal(asking.raft.role, Role.preCandidate)
})

t.test('a pre-vote with a stale term is explicitly rejected with the current term', async t => {
  const member = node({ terms: [1], term: 4, preVote: true, checkQuorum: true })
  const sent = member.receive(message('preVote', { from: 2, to: 1, term: 3, logTerm: 1, index: 9 }))
  t.same(
    sent.map(({ type, reject, term, to }) => [nameOf(type), reject, term, to]),
    [['preVoteResponse', true, 4, 2]]
  )
  t.equal(member.raft.term, 4)
  const asking = node({ terms: [1], term: 2, preVote: true }).becomePreCandidate()
  asking.receive(message('preVoteResponse', { from: 2, to: 1, term: 4, reject: true }))
  t.equal(asking.raft.role, Role.follower, 'the pre-candidate learns the higher term')
  t.equal(asking.raft.term, 4)
})

t.test('a vote request with a stale term is dropped', async t => {
  const member = node({ terms: [1], term: 4, preVote: true, checkQuorum: true })
  t.same(member.receive(message('vote', { from: 2, to: 1, term: 3, logTerm: 1, index: 9 })), [])
  t.equal(member.raft.term, 4)
})

t.test('a learner votes on request, because it may have been promoted without knowing it', async t => {
  const rows: [index: number, logTerm: Term, reject: boolean][] = [
    [2, 2, false],
    [1, 2, true]
  ]
  for (const [index, logTerm, reject] of rows) {
    const member = node({ id: 2, voters: [1], learners: [2], terms: [1, 2] })
    const [response] = member.receive(message('vote', { from: 1, to: 2, term: 3, index, logTerm }))
    t.equal(nameOf(response!.type), 'voteResponse')
    t.equal(response!.reject, reject)
  }
})

const WITH_COMMIT = { commitInVotes: true }
const NOTHING = Buffer.alloc(0)
/** Entries 1 to 3, of which the third is a configuration change. */
const STORED = [entry(1, 1), entry(2, 1), entry(3, 1, NOTHING, EntryKind.confChange)]

for (const type of ['vote', 'preVote'] as const) {
  t.test(`a ${type} carries the sender's commit index`, async t => {
    for (const commitInVotes of [true, false]) {
      const member = node({ commitInVotes, preVote: type === 'preVote', terms: [1, 2, 2], commit: 2 })
      member.raw.campaign()
      for (const sent of member.take()) {
        t.equal(nameOf(sent.type), type)
        t.same([sent.voteCommit, sent.voteCommitTerm], commitInVotes ? [2, 2] : [0, 0])
      }
    }
  })

  t.test(`a rejected ${type} carries the sender's commit index, but a granted one does not`, async t => {
    const member = node({ ...WITH_COMMIT, terms: [1, 2, 2], commit: 2 })
    const [denial] = member.receive(message(type, { from: 2, to: 1, term: 3, index: 2, logTerm: 2 }))
    t.same([denial!.reject, denial!.voteCommit, denial!.voteCommitTerm], [true, 2, 2])
    const [consent] = member.receive(message(type, { from: 2, to: 1, term: 4, index: 3, logTerm: 2 }))
    t.same([consent!.reject, consent!.voteCommit], [false, 0])
  })
}

t.test('the rejection of a stale pre-vote carries the commit index too', async t => {
  const member = node({ ...WITH_COMMIT, terms: [1, 2], term: 5, commit: 1 })
  const [denial] = member.receive(message('preVote', { from: 2, to: 1, term: 3 }))
  t.same([denial!.reject, denial!.voteCommit, denial!.voteCommitTerm], [true, 1, 1])
})

const CLAIMS: [name: string, index: number, term: number, committed: number][] = [
  ['an entry that is in the log', 3, 2, 3],
  ['an entry that has a different term in the log', 3, 3, 1],
  ['an entry that is not in the log', 4, 2, 1],
  ['an entry that is already committed', 1, 1, 1],
  ['nothing', 0, 0, 1]
]

t.test('a commit index from a vote only counts if the log has that entry with the same term', async t => {
  for (const [name, voteCommit, voteCommitTerm, committed] of CLAIMS) {
    const claim = { from: 2, to: 1, term: 4, voteCommit, voteCommitTerm }
    const asked = node({ ...WITH_COMMIT, terms: [1, 2, 2], commit: 1 })
    asked.receive(message('vote', claim))
    t.equal(asked.raft.log.committed, committed, `a vote claims ${name}`)
    const denied = node({ ...WITH_COMMIT, terms: [1, 2, 2], term: 3, commit: 1 }).becomeCandidate()
    denied.receive(message('voteResponse', { ...claim, reject: true }))
    t.equal(denied.raft.log.committed, committed, `a rejection claims ${name}`)
  }
})

t.test('a leader does not take its commit index from other nodes', async t => {
  const leader = node(WITH_COMMIT).becomeLeader()
  leader.receive(message('vote', { from: 2, to: 1, term: 1, voteCommit: 1, voteCommitTerm: 1 }))
  t.equal(leader.raft.log.committed, 0)
})

for (const preVote of [true, false]) {
  t.test(
    `a candidate stops campaigning when a rejection reveals a committed configuration change (preVote ${preVote})`,
    async t => {
      const member = node({ ...WITH_COMMIT, preVote, stored: STORED, commit: 2, voters: [1, 2, 3, 4, 5] })
      member.holdApplies = true
      member.raw.campaign()
      member.take()
      const { role, term } = member.raft
      const responseType = preVote ? ('preVoteResponse' as const) : ('voteResponse' as const)
      const response = { to: 1, term: preVote ? term + 1 : term }
      member.receive(message(responseType, { ...response, from: 2 }))
      t.equal(member.raft.role, role)
      const denial = { ...response, term, reject: true, voteCommit: 3, voteCommitTerm: 1 }
      member.receive(message(responseType, { ...denial, from: 3 }))
      t.equal(member.raft.log.committed, 3)
      t.equal(member.raft.role, Role.follower)
      member.receive(message(responseType, { ...response, from: 4 }))
      t.equal(member.raft.role, Role.follower, 'votes granted later do not count')
      t.equal(member.raft.tracker.tallyVotes().granted, 0)
    }
  )
}

t.test('a commit index from a stale term counts too', async t => {
  for (const type of ['preVoteResponse', 'voteResponse', 'preVote', 'vote'] as const) {
    const ahead = node({ ...WITH_COMMIT, terms: [1, 2, 2], term: 5, commit: 1 })
    ahead.raw.campaign()
    ahead.take()
    ahead.receive(
      message(type, {
        from: 2,
        to: 1,
        term: 4,
        reject: type.endsWith('Response'),
        voteCommit: 3,
        voteCommitTerm: 2
      })
    )
    t.equal(ahead.raft.log.committed, 3, type)
  }
})

t.test('a candidate keeps campaigning when it learns of an ordinary committed entry', async t => {
  const member = node({ ...WITH_COMMIT, terms: [1, 1], commit: 1 }).becomeCandidate()
  const denial = { from: 2, to: 1, term: 2, reject: true, voteCommit: 2, voteCommitTerm: 1 }
  member.receive(message('voteResponse', denial))
  t.equal(member.raft.log.committed, 2)
  t.equal(member.raft.role, Role.candidate)
})
