import { crc32 } from 'node:zlib'
import type { Entry, Index, Term } from '../../core/index.js'
import type { GroupPosition, TermStart } from '../../ports.js'

/** The starts of this many terms outlive the compaction of the log. */
export const TERMS_MAX = 16
/** A term begins with entries that can be equal in two histories: the leader's empty entry, and agreements of the members. */
const DIGESTS_PER_TERM = 4
const TERM_START_FIELDS = 2

/** The digest of a log that ends with this entry, from the digest of the log before it. Stored in checkpoints: never change it. */
export function nextDigest(digest: number, { term, data }: Entry): number {
  const seed = (digest ^ term) >>> 0
  // zlib returns 0 instead of the seed for some empty buffers.
  return data.length === 0 ? seed : crc32(data, seed)
}

/** The term of an entry at or below `position`. Undefined: it is older than the terms that the position remembers. */
export function termIn({ terms = [] }: Pick<GroupPosition, 'terms'>, index: Index): Term | undefined {
  return terms.findLast(([, first]) => first <= index)?.[0]
}

/**
 * What identifies a replica's log: a CRC-32 chain with a value (digest) for each entry that the log retains, and the start of each recent
 * term. Raft identifies an entry by index and term, but both can be used twice once a disk was rolled back
 * (docs/adr/0027-history-identity.md).
 */
export class History {
  /** Signed, so that V8 stores them unboxed. Empty: the group has no chain, because its checkpoint has no digest. */
  #digests: number[] = []
  /** The index of `#digests[0]`. */
  #first: Index = 0
  #lastIndex: Index = 0
  #lastTerm: Term = 0
  /** Of applied entries. Replaced, never modified, because positions refer to it. */
  #terms: readonly TermStart[] = []

  /** `recentMax`: how many digests before the applied entry are kept, and stored in checkpoints. */
  constructor(
    position: GroupPosition,
    private readonly recentMax = 0
  ) {
    this.reset(position)
  }

  /** The log now ends at this position. */
  reset({ index, term, digest, terms = [], recentDigests = [] }: GroupPosition): void {
    this.#digests = digest === undefined ? [] : [...recentDigests, digest].map(value => value | 0)
    this.#first = index + 1 - this.#digests.length
    this.#lastIndex = index
    this.#lastTerm = term
    this.#terms = terms
    if (index > 0 && terms.at(-1)?.[0] !== term) this.#terms = [this.#termStart(term, index)]
  }

  /**
   * Extends the chain to the end of the log. `tail` are the log's last entries, including all that were added or replaced since the
   * previous call. Those that the chain already covers cost nothing.
   */
  extend(tail: readonly Entry[]): void {
    const first = tail[0]?.index
    if (first === undefined || this.#digests.length === 0) return
    const covered = this.#lastIndex + 1 - first
    // Raft replaces an entry only by one of another term.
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

  /** Must be called for each applied entry, in order. */
  applied({ index, term }: Entry): void {
    const newest = this.#terms.at(-1)
    if (newest?.[0] !== term) {
      this.#terms = [...this.#terms.slice(1 - TERMS_MAX), this.#termStart(term, index)]
      return
    }
    const offset = index - newest[1]
    if (offset >= DIGESTS_PER_TERM || offset !== newest.length - TERM_START_FIELDS) return
    const digest = this.digestAt(index)
    if (digest !== undefined) this.#terms = this.#terms.with(-1, [...newest, digest])
  }

  /** The log has dropped the entries before this index. */
  compact(index: Index): void {
    const count = Math.min(index - this.recentMax - this.#first, this.#digests.length - 1)
    if (count <= 0) return
    this.#digests = this.#digests.slice(count)
    this.#first += count
  }

  /** Unsigned 32 bits. Undefined: the log does not reach the index, or the digest was not kept. */
  digestAt(index: Index): number | undefined {
    if (index >= this.#first) {
      const digest = this.#digests[index - this.#first]
      return digest === undefined ? undefined : digest >>> 0
    }
    const start = this.#terms.findLast(([, first]) => first <= index)
    return start?.[TERM_START_FIELDS + index - start[1]]
  }

  /** The last entry of this term whose digest outlives compaction, or will once it is applied. Undefined: no entry of the term is applied. */
  lastRememberedIn(term: Term): Index | undefined {
    const first = this.#terms.findLast(([other]) => other === term)?.[1]
    return first === undefined ? undefined : Math.min(first + DIGESTS_PER_TERM - 1, this.#lastIndex)
  }

  /** The term of an applied entry, also of a compacted one. Undefined: it is older than the remembered terms. */
  appliedTermAt(index: Index): Term | undefined {
    return termIn({ terms: this.#terms }, index)
  }

  /** What a checkpoint stores. `index` must be that of the last applied entry. */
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
