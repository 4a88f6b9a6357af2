import * as fc from 'fast-check'
import t from 'tap'
import {
  jointCommittedIndex,
  jointVoteResult,
  majorityCommittedIndex,
  majorityVoteResult,
  VoteResult
} from '../../../src/consensus/core/quorum.js'
import type { Index, MemberId } from '../../../src/consensus/core/types.js'
import { naiveCommittedIndex } from '../../conformance/quorum/naive-committed-index.js'

const RUNS = 50_000

const id = fc.integer({ min: 1, max: 10 })
const half = fc.array(id, { maxLength: 9 }).map(ids => new Set(ids))
const acknowledgements = fc.array(fc.tuple(id, fc.integer({ min: 0, max: 12 }))).map(pairs => new Map(pairs))
const responses = fc.array(fc.tuple(id, fc.boolean())).map(pairs => new Map(pairs))

function check<A, B, C>(
  arbitraries: [fc.Arbitrary<A>, fc.Arbitrary<B>, fc.Arbitrary<C>],
  holds: (a: A, b: B, c: C) => boolean
): void {
  const [a, b, c] = arbitraries
  fc.assert(fc.property(a, b, c, holds), { numRuns: RUNS })
}

t.test('the committed index of a quorum matches a naive count', async t => {
  t.doesNotThrow(() =>
    check([half, half, acknowledgements], (incoming, outgoing, known) => {
      const acknowledged = (id: MemberId) => known.get(id)
      const first = naiveCommittedIndex(incoming, acknowledged)
      const second = naiveCommittedIndex(outgoing, acknowledged)
      return (
        majorityCommittedIndex(incoming, acknowledged) === first &&
        jointCommittedIndex(incoming, outgoing, acknowledged) === Math.min(first, second)
      )
    })
  )
})

t.test('more acknowledgements never lower the committed index', async t => {
  t.doesNotThrow(() =>
    check([half, acknowledgements, fc.tuple(id, fc.nat(5))], (voters, known, [one, more]) => {
      const before = (id: MemberId) => known.get(id)
      const after = (id: MemberId): Index | undefined =>
        id === one ? (known.get(id) ?? 0) + more : known.get(id)
      return majorityCommittedIndex(voters, after) >= majorityCommittedIndex(voters, before)
    })
  )
})

t.test('an election is decided exactly when the missing votes cannot change the result', async t => {
  t.doesNotThrow(() =>
    check([half, half, responses], (incoming, outgoing, known) => {
      const of = (id: MemberId) => known.get(id)
      return (
        majorityVoteResult(incoming, of) === outcome([incoming], known) &&
        jointVoteResult(incoming, outgoing, of) === outcome([incoming, outgoing], known)
      )
    })
  )
})

/** Computes the expected result by treating the missing votes as all rejected, and then as all granted. */
function outcome(
  halves: readonly ReadonlySet<MemberId>[],
  known: ReadonlyMap<MemberId, boolean>
): VoteResult {
  const isWonWith = (missing: boolean) =>
    halves.every(voters => {
      const granted = [...voters].filter(id => known.get(id) ?? missing).length
      return voters.size === 0 || granted * 2 > voters.size
    })
  if (isWonWith(false)) return VoteResult.won
  return isWonWith(true) ? VoteResult.pending : VoteResult.lost
}
