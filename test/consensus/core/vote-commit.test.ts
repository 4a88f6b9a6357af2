import t from 'tap'
import { EntryKind, Role } from '../../../src/consensus/core/types.js'
import { entry, message, nameOf, node } from './support/harness.js'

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
