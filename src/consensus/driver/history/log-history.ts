import { crc32 } from 'node:zlib'
import type { Entry, Index, Term } from '../../core/index.js'
import type { GroupPosition, LogHead, TermStart } from '../../ports.js'
import { BOOTSTRAP_TERM } from '../members/membership.js'

/** Every checkpoint rewrites the term starts of all groups, at up to 60 bytes each, so the groups of a node share this many. */
const TERMS_PER_NODE_MAX = 65_536
const TERMS_PER_GROUP_MIN = 64
const TERMS_PER_GROUP_MAX = 4096
/** Digests retained per term. One is not enough: a term starts with an empty entry and metadata updates, which forks can share. */
const DIGESTS_PER_TERM = 4
const TERM_START_FIELDS = 2

/** Returns the digest of a log after appending an entry. The result is stored in checkpoints, so the algorithm must never change. */
export function nextDigest(digest: number, { term, data }: Entry): number {
  const seed = (digest ^ term) >>> 0
  // zlib returns 0 instead of the seed for some empty buffers.
  return data.length === 0 ? seed : crc32(data, seed)
}

/** Returns the term of the entry at `index`, according to a position's list of terms. Returns undefined if the entry is too old. */
export function findTerm({ terms = [] }: Pick<GroupPosition, 'terms'>, index: Index): Term | undefined {
  return findTermStart(terms, index)?.[0]
}

/** Finds the term that includes `index` by binary search, because comparing two histories looks up each of their thousands of terms. */
function findTermStart(terms: readonly TermStart[], index: Index): TermStart | undefined {
  let [low, high] = [0, terms.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (terms[middle]![1] <= index) low = middle + 1
    else high = middle
  }
  return terms[low - 1]
}

/** Returns how many term starts each group retains on a node that runs this many groups. */
export function termsPerGroup(groups: number): number {
  const share = Math.floor(TERMS_PER_NODE_MAX / groups)
  return Math.max(TERMS_PER_GROUP_MIN, Math.min(share, TERMS_PER_GROUP_MAX))
}

/**
 * Returns whether a list of terms reaches back far enough to be compared with a log that is committed up to `head`. A log that has only its
 * bootstrap entries is the start of every history. The oldest listed term may have begun before its first known entry.
 */
export function reachesBackTo({ terms = [] }: Pick<GroupPosition, 'terms'>, head: LogHead): boolean {
  const [oldestTerm, first = Number.POSITIVE_INFINITY] = terms[0] ?? []
  return head.term <= BOOTSTRAP_TERM || head.index >= first || head.term === oldestTerm
}

/** Returns whether the term starts show that two positions are in the same history. Returns false if they cannot be compared. */
export function haveSameTermStarts(a: GroupPosition, b: GroupPosition): boolean {
  const [earlier, later] = a.index <= b.index ? [a, b] : [b, a]
  const other = findTermStart(later.terms ?? [], earlier.index)
  return earlier.terms?.at(-1)?.every((value, i) => value === other?.[i]) ?? false
}

/** Returns whether the term starts show that two positions are in different histories. Returns false if they cannot be compared. */
export function haveForked(a: GroupPosition, b: GroupPosition): boolean {
  const [earlier, later] = a.index <= b.index ? [a, b] : [b, a]
  const [ours, theirs] = [earlier.terms?.at(-1), findTermStart(later.terms ?? [], earlier.index)]
  if (ours === undefined || theirs === undefined) return false
  // The oldest listed term may have begun before its first known entry.
  return (
    ours[0] !== theirs[0] ||
    (ours[1] === theirs[1] && ours.some((value, i) => value !== (theirs[i] ?? value)))
  )
}

/**
 * Identifies the contents of a replica's log. It holds a CRC-32 chain with one digest per retained entry, and the start of each
 * term. Raft identifies an entry by its index and term, but a disk rollback can reuse that pair (docs/adr/0027-history-identity.md).
 */
export class LogHistory {
  /** The digests, as signed integers so that V8 does not box them. Empty if the group started from a checkpoint without a digest. */
  #digests: number[] = []
  /** The index of `#digests[0]`. */
  #first: Index = 0
  #lastIndex: Index = 0
  #lastTerm: Term = 0
  /** The terms of the applied entries. `GroupPosition` objects share this array, so it is replaced instead of modified. */
  #terms: readonly TermStart[] = []

  /** In addition to the last applied entry's digest, the `recentMax` digests before it are retained and stored in checkpoints. */
  constructor(
    position: GroupPosition,
    private readonly recentMax = 0
  ) {
    this.reset(position)
  }

  /** Resets the history to that of a log ending at this position. */
  reset({ index, term, digest, terms = [], recentDigests = [] }: GroupPosition): void {
    this.#digests = digest === undefined ? [] : [...recentDigests, digest].map(value => value | 0)
    this.#first = index + 1 - this.#digests.length
    this.#lastIndex = index
    this.#lastTerm = term
    this.#terms = terms
    if (index > 0 && terms.at(-1)?.[0] !== term) this.#terms = [this.#termStart(term, index)]
  }

  /**
   * Extends the chain to the end of the log. `tail` holds the log's last entries, and must include all that were appended or overwritten
   * since the previous call. Entries that the chain already covers are skipped.
   */
  extend(tail: readonly Entry[]): void {
    const first = tail[0]?.index
    if (first === undefined || this.#digests.length === 0) return
    const covered = this.#lastIndex + 1 - first
    // Raft only overwrites an entry with one from a different term.
    const from = covered > 0 && tail[covered - 1]?.term === this.#lastTerm ? covered : 0
    if (from === tail.length) return
    const digests = this.#digests
    if (from < covered) digests.length = first - this.#first
    let digest = digests.at(-1)!
    for (let i = from; i < tail.length; i++) {
      digest = nextDigest(digest, tail[i]!) | 0
      digests.push(digest)
    }
    this.#lastIndex = first + tail.length - 1
    this.#lastTerm = tail.at(-1)!.term
  }

  /** Records the start of each term. Must be called for every applied entry, in order. */
  applied({ index, term }: Entry): void {
    const newest = this.#terms.at(-1)
    if (newest?.[0] !== term) {
      this.#terms = [...this.#terms, this.#termStart(term, index)]
      return
    }
    const offset = index - newest[1]
    if (offset >= DIGESTS_PER_TERM || offset !== newest.length - TERM_START_FIELDS) return
    const digest = this.digestAt(index)
    if (digest !== undefined) this.#terms = this.#terms.with(-1, [...newest, digest])
  }

  /** Discards the digests before `index`, except for the last `recentMax` of them. Called after the log has been compacted. */
  compact(index: Index): void {
    const count = Math.min(index - this.recentMax - this.#first, this.#digests.length - 1)
    if (count <= 0) return
    this.#digests = this.#digests.slice(count)
    this.#first += count
  }

  /** Discards the oldest term starts beyond `termsMax`. A member that is further behind than that can no longer be compared. */
  retainTerms(termsMax: number): void {
    if (this.#terms.length > termsMax) this.#terms = this.#terms.slice(-termsMax)
  }

  /** Returns whether the retained terms can be compared with a log that is committed up to `head`. */
  reachesBackTo(head: LogHead): boolean {
    return reachesBackTo({ terms: this.#terms }, head)
  }

  /** Returns the unsigned 32-bit digest at an index, or undefined if the index is beyond the log or its digest was discarded. */
  digestAt(index: Index): number | undefined {
    if (index >= this.#first) {
      const digest = this.#digests[index - this.#first]
      return digest === undefined ? undefined : digest >>> 0
    }
    const start = findTermStart(this.#terms, index)
    return start?.[TERM_START_FIELDS + index - start[1]]
  }

  /** Returns the highest index in `term` for which a digest survives compaction, or undefined if no entry of `term` is applied yet. */
  lastRetainedDigestIndex(term: Term): Index | undefined {
    const first = this.#terms.findLast(([other]) => other === term)?.[1]
    return first === undefined ? undefined : Math.min(first + DIGESTS_PER_TERM - 1, this.#lastIndex)
  }

  /** Returns whether `term` is known to have begun so early that `index` is not among its first entries, whose digests are retained. */
  isPastStartOf(term: Term, index: Index): boolean {
    const first = this.#terms.findLast(([other]) => other === term)?.[1]
    return term > BOOTSTRAP_TERM && first !== undefined && index >= first + DIGESTS_PER_TERM
  }

  /** Returns the term of an applied entry, even a compacted one, or undefined if it predates the remembered terms. */
  appliedTermAt(index: Index): Term | undefined {
    return findTerm({ terms: this.#terms }, index)
  }

  /** Returns the fields to store in a checkpoint. `index` must be the index of the last applied entry. */
  summary(index: Index): Pick<GroupPosition, 'digest' | 'terms' | 'recentDigests'> {
    const digest = this.digestAt(index)
    const end = digest === undefined ? 0 : index - this.#first
    const recent = this.#digests.slice(Math.max(0, end - this.recentMax), end)
    return {
      ...(digest !== undefined && { digest }),
      ...(this.#terms.length > 0 && { terms: this.#terms }),
      ...(recent.length > 0 && { recentDigests: recent.map(value => value >>> 0) })
    }
  }

  #termStart(term: Term, index: Index): TermStart {
    const digest = index < this.#first ? undefined : this.digestAt(index)
    return digest === undefined ? [term, index] : [term, index, digest]
  }
}
