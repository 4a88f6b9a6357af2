import {
  jointCommittedIndex,
  jointVoteResult,
  majorityCommittedIndex,
  majorityVoteResult,
  VoteResult
} from '../../../src/consensus/core/quorum.js'
import { type Index, type MemberId, UNLIMITED } from '../../../src/consensus/core/types.js'
import type { ScriptHandler } from '../script/replay.js'
import type { Directive } from '../script/script.js'
import { ScriptError } from '../script/script-error.js'
import { drawQuorum } from './drawing.js'
import { naiveCommittedIndex } from './naive-committed-index.js'
import { type QuorumCase, readQuorumCase } from './quorum-case.js'

/** Handles `committed` and `vote`, which test the quorum rules without a cluster. Each result is cross-checked by another method. */
export class QuorumHandler implements ScriptHandler {
  handle({ command, args }: Directive): string {
    const quorum = readQuorumCase(args)
    const values = command === 'vote' ? quorum.votes : quorum.indexes
    if (quorum.ids.length !== values.length) {
      const voters = [...quorum.ids].sort((a, b) => a - b).map(id => id.toString(16))
      return `error: mismatched input (explicit or _) for voters (${voters.join(' ')}): [${values.join(' ')}]\n`
    }
    if (command === 'vote') return vote(quorum)
    if (command === 'committed') return committed(quorum)
    throw new ScriptError(`unknown command ${command}`)
  }
}

function committed(quorum: QuorumCase): string {
  const known = byVoter(quorum.ids, quorum.indexes, Number)
  const acknowledged = (id: MemberId) => known.get(id)
  const { incoming, outgoing } = quorum
  const union = new Set([...incoming, ...(outgoing ?? [])])
  const drawing = drawQuorum(union, known)
  if (outgoing === undefined) {
    const index = majorityCommittedIndex(incoming, acknowledged)
    return `${drawing}${checkMajority(incoming, known, index)}${describeIndex(index)}\n`
  }
  const index = jointCommittedIndex(incoming, outgoing, acknowledged)
  const swapped = jointCommittedIndex(outgoing, incoming, acknowledged)
  return `${drawing}${difference(index, swapped, 'via symmetry')}${describeIndex(index)}\n`
}

/** Returns a line for each alternative computation that gives a different result. */
function checkMajority(
  voters: ReadonlySet<MemberId>,
  known: ReadonlyMap<MemberId, Index>,
  index: Index
): string {
  const acknowledged = (id: MemberId) => known.get(id)
  let lines = difference(index, naiveCommittedIndex(voters, acknowledged), 'via alternative computation')
  lines += difference(index, jointCommittedIndex(voters, new Set(), acknowledged), 'via zero-joint quorum')
  lines += difference(index, jointCommittedIndex(voters, voters, acknowledged), 'via self-joint quorum')
  for (const id of voters) {
    const own = known.get(id) ?? 0
    if (own === 0 || own >= index) continue
    // This index is already below the result, so lowering it further must not change the result.
    for (const lower of [own - 1, 0]) {
      const lowered = majorityCommittedIndex(voters, other => (other === id ? lower : known.get(other)))
      lines += difference(index, lowered, `overlaying ${id}->${lower}`)
    }
  }
  return lines
}

function difference(index: Index, other: Index, way: string): string {
  return other === index ? '' : `${describeIndex(other)} <-- ${way}\n`
}

const VOTE_NAMES: Record<VoteResult, string> = {
  [VoteResult.pending]: 'VotePending',
  [VoteResult.lost]: 'VoteLost',
  [VoteResult.won]: 'VoteWon'
}

function vote({ ids, votes, incoming, outgoing }: QuorumCase): string {
  const known = byVoter(ids, votes, value => value === 'y')
  const of = (id: MemberId) => known.get(id)
  if (outgoing === undefined) return `${VOTE_NAMES[majorityVoteResult(incoming, of)]}\n`
  const result = VOTE_NAMES[jointVoteResult(incoming, outgoing, of)]
  const swapped = VOTE_NAMES[jointVoteResult(outgoing, incoming, of)]
  return `${swapped === result ? '' : `${swapped} <-- via symmetry\n`}${result}\n`
}

/** Maps voters to their values, where `_` stands for an unknown value. */
function byVoter<T>(
  ids: readonly MemberId[],
  values: readonly string[],
  read: (value: string) => T
): Map<MemberId, T> {
  const known = new Map<MemberId, T>()
  ids.forEach((id, i) => {
    if (values[i] !== '_') known.set(id, read(values[i]!))
  })
  return known
}

function describeIndex(index: Index): string {
  return index === UNLIMITED ? '∞' : String(index)
}
