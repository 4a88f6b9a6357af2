import { type Index, type MemberId, UNLIMITED } from '../../../src/consensus/core/types.js'

/** Computes the committed index naively, by counting the voters at or above each acknowledged index. */
export function naiveCommittedIndex(
  voters: ReadonlySet<MemberId>,
  acknowledged: (id: MemberId) => Index | undefined
): Index {
  if (voters.size === 0) return UNLIMITED
  const indexes = [...voters].map(id => acknowledged(id) ?? 0)
  const hasQuorum = (index: Index) => indexes.filter(other => other >= index).length * 2 > voters.size
  return Math.max(0, ...indexes.filter(hasQuorum))
}
