import { type CachePartition, REPLAY_EVENTS_MIN } from '../../../../storage/index.js'
import { type Criteria, termCount } from '../../../core/tags/criteria.js'
import { type Page, packMatches, unpackMatches } from './posting-list.js'

/** All matches with `from` ≤ token < `next`, as `packMatches` returns them. Appends cannot change them. */
interface CachedMatches {
  readonly from: number
  readonly next: number
  readonly matches: readonly number[]
  readonly byteLength: number
}

/** Keeps a key short enough for V8 to hash its content. */
const TERMS_MAX = 32
/** Estimated heap usage of an entry, apart from its key and its matches. */
const ENTRY_BYTES = 300
const MATCH_BYTES = 16

/** Keeps the results of index searches in the read cache, so that the next source of an entity has to search only the newer events. */
export class MatchCache {
  readonly #id: number

  constructor(private readonly cache: CachePartition) {
    this.#id = cache.shared.newId()
  }

  /** Returns all matches of a range that starts at or before `from`, and ends at or after it. On a miss, that range is empty. */
  get(criteria: Criteria, from: number): Page & { readonly from: number } {
    const key = this.#keyOf(criteria)
    const cached = key === undefined ? undefined : this.cache.get<CachedMatches>(key)
    if (cached === undefined || from < cached.from || from > cached.next)
      return { from, found: [], next: from }
    return { from: cached.from, found: unpackMatches(cached.matches), next: cached.next }
  }

  /** `generation` is that of the cache before the search. */
  set(criteria: Criteria, from: number, { found, next }: Page, generation: number): void {
    const key = this.#keyOf(criteria)
    if (key === undefined || found.length >= REPLAY_EVENTS_MIN || generation !== this.cache.generation) return
    const byteLength = ENTRY_BYTES + key.length + MATCH_BYTES * found.length
    const cached: CachedMatches = { from, next, matches: packMatches(found), byteLength }
    this.cache.set(key, cached)
  }

  get generation(): number {
    return this.cache.generation
  }

  /** The fields of a term begin with their lengths, so different criteria never have the same key. */
  #keyOf(criteria: Criteria): string | undefined {
    if (termCount(criteria) > TERMS_MAX) return undefined
    const parts: (number | string)[] = [this.#id]
    for (const { tags, names } of criteria) parts.push(tags.length, names.length, ...tags, ...names)
    return parts.join(':')
  }
}
