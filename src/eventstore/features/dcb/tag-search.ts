import { type EventSegments, REPLAY_EVENTS_MIN } from '../../../storage/index.js'
import { readAggregateKey, ServerError } from '../../../wire/index.js'
import { withoutFormatByte } from '../../core/append/stored-event.js'
import { type TimeSlicer, WorkCost } from '../../core/pacing/time-slicer.js'
import {
  type BatchFormat,
  batchEncoding,
  type EventBatch,
  emptyBatch,
  STORED_FORMAT,
  takeStoredEvents
} from '../../core/read/event-batch.js'
import {
  type Criteria,
  type MatchedEvent,
  matchesCriteria,
  matchesTerms,
  termCount
} from '../../core/tags/criteria.js'
import { AGGREGATE_TAG_KEY, decodeTagKey, encodeTerm, eventTerms, type Term } from '../../core/tags/terms.js'
import {
  BYTES_PER_READ,
  EVENTS_PER_READ,
  isLargeEvent,
  readEventAt,
  readMatchBatch,
  readMatches
} from './index/match-reader.js'
import { Memtable } from './index/memtable.js'
import {
  encodeLocation,
  type IndexMatch,
  mergeMatches,
  type Page,
  type SearchRange,
  searchedRangeEnd
} from './index/posting-list.js'
import { PostingListSearch, pruneCriteria } from './index/posting-list-search.js'
import { SSTable, UnusableTableError } from './index/sstable.js'
import type { TagIndex } from './index/tag-index.js'
import type { TagChanges } from './tag-changes.js'

/** The events, index and tag changes that a search runs over. */
export interface SearchScope {
  readonly segments: EventSegments
  readonly index: TagIndex
  /** Events below this token may have been renamed by a transformation. */
  readonly transformedBefore?: number
  /** If omitted, events are matched by the tags that they were stored with. */
  readonly changes?: TagChanges
  /** Whether to omit events that match only through an added tag. This saves one state store read per tag in the criteria. */
  readonly ignoresAddedTags?: boolean
}

interface PageRequest extends SearchRange {
  /** Set if the matching events will be read through the cache. See `TableSearcher.search`. */
  readonly prefetches?: boolean
}

const MATCHES_PER_PAGE = 1024
const EVENTS_PER_TICK = 512
const UNSCHEDULED_READ_BYTES_MAX = 64 * 1024

/** Finds the events that match criteria, in token order. Ranges are `from` ≤ token < `to`, and `to` must not exceed the head. */
export class TagSearch {
  constructor(
    private readonly scope: SearchScope,
    private readonly criteria: Criteria,
    private readonly slicer: TimeSlicer,
    /** Whether the criteria select an entity, which is likely to be read again. */
    private readonly usesCache = false
  ) {}

  /** Returns the token of the first match. */
  async first(from: number, to: number): Promise<number | undefined> {
    if (this.criteria.length > 0) return (await this.#firstMatch(from, to))?.token
    const token = Math.max(from, this.scope.segments.firstToken)
    return token < to ? token : undefined
  }

  /** Returns the first matching event, in stored form. */
  async firstEvent(from: number, to: number): Promise<Buffer | undefined> {
    const match = await this.#firstMatch(from, to, this.usesCache)
    if (match === undefined) return undefined
    try {
      // No loan covers this read, so a permit limits how many of them can be ahead of other reads from the disk.
      if (isLargeEvent(match, UNSCHEDULED_READ_BYTES_MAX)) await this.slicer.pause()
      await this.slicer.beforeRead?.(match.token)
      const batch = await readMatchBatch(this.scope.segments, STORED_FORMAT, [match], this.usesCache)
      return takeStoredEvents(batch)[0]!.event
    } finally {
      this.slicer.release()
    }
  }

  /** Returns the token of the last match. The index can only be read forward, so this visits every earlier match. */
  async last(from: number, to: number): Promise<number | undefined> {
    let token: number | undefined
    for (let at = Math.max(from, this.scope.segments.firstToken); at < to;) {
      const { found, next } = await this.#page({ from: at, to, limit: MATCHES_PER_PAGE })
      token = found.at(-1)?.token ?? token
      at = next
    }
    return token
  }

  /** Returns the tokens of the first `count` matches. */
  async firstTokens(from: number, to: number, count: number): Promise<number[]> {
    const tokens: number[] = []
    for (let at = from; at < to && tokens.length < count;) {
      const { found, next } = await this.#page({ from: at, to, limit: count - tokens.length })
      tokens.push(...found.map(({ token }) => token))
      at = next
    }
    return tokens
  }

  /** Returns the tokens of the last `count` matches before `to`. It steps back in ranges that grow while they have few matches. */
  async lastTokens(to: number, count: number): Promise<number[]> {
    const tokens: number[] = []
    for (let end = to, span = MATCHES_PER_PAGE; end > 0 && tokens.length < count;) {
      const found = await this.firstTokens(Math.max(0, end - span), end, MATCHES_PER_PAGE + 1)
      if (found.length > MATCHES_PER_PAGE) span /= 2
      else {
        tokens.unshift(...found)
        end -= span
        span *= 2
      }
    }
    return tokens.slice(-count)
  }

  /**
   * Yields all matches in batches. An empty batch signals that a large event follows, so that the caller can wait for memory. If the search
   * reaches deleted events, it awaits `onDeleted` before yielding any later match. This also applies to events deleted during the search.
   */
  async *batches(
    format: BatchFormat,
    from: number,
    to: number,
    onDeleted?: (from: number) => Promise<void>
  ): AsyncGenerator<EventBatch> {
    const { segments } = this.scope
    let delivered = 0
    let matched = 0
    let isEntity = this.usesCache
    for (let at = from; at < to;) {
      const all =
        this.criteria.length === 0 ? await segments.jobs.range(batchEncoding(format), at, to) : undefined
      if (all !== undefined) {
        at = all.nextToken
        yield all
        continue
      }
      const { found, next } = await this.#page({
        from: at,
        to,
        limit: MATCHES_PER_PAGE,
        prefetches: isEntity
      })
      matched += found.length
      isEntity &&= matched < REPLAY_EVENTS_MIN
      if (at < segments.firstToken) await onDeleted?.(at)
      while (found.length > 0) {
        if (isLargeEvent(found[0]!)) yield emptyBatch()
        if (this.slicer.beforeRead) await this.slicer.beforeRead(found[0]!.token)
        const batch = await readMatchBatch(segments, format, found, isEntity)
        // The matches of a scan hold their events, which the suspended generator must not retain.
        found.splice(0, batch.count)
        delivered += batch.count
        yield batch
        if (delivered < EVENTS_PER_TICK) continue
        // Yield to the event loop, but do not queue for a permit. If readers with many matches had to wait behind other searches,
        // projections would fall behind the appends when many of them are running.
        delivered = 0
        await this.slicer.yield()
      }
      at = next
    }
  }

  /** Like `batches`, with the events in stored form. */
  async *events(from: number, to: number): AsyncGenerator<MatchedEvent[]> {
    for await (const batch of this.batches(STORED_FORMAT, from, to)) yield takeStoredEvents(batch)
  }

  async #firstMatch(from: number, to: number, prefetches = false): Promise<IndexMatch | undefined> {
    for (let at = Math.max(from, this.scope.segments.firstToken); at < to;) {
      const { found, next } = await this.#page({ from: at, to, limit: 1, prefetches })
      if (found[0] !== undefined) return found[0]
      at = next
    }
    return undefined
  }

  async #page(range: PageRequest): Promise<Page> {
    const { changes, segments } = this.scope
    // Retention has deleted events since the previous page.
    if (range.from < segments.firstToken) return { found: [], next: segments.firstToken }
    try {
      const hasStaleNames = range.from < this.scope.index.staleNamesBefore && this.#hasNames
      const page = await (hasStaleNames ? this.#searchWithStaleNames(range) : this.#searchCached(range))
      if (changes === undefined || range.from >= changes.unchangedFrom || this.criteria.length === 0)
        return page
      return await this.#applyTagChanges(changes, page.found, { ...range, to: page.next })
    } finally {
      this.slicer.release()
    }
  }

  /** Like `#searchIndex`, but continues where the last search with the same criteria ended. */
  async #searchCached(range: PageRequest): Promise<Page> {
    const { criteria } = this
    const { index } = this.scope
    const { matchCache } = index
    const { generation } = matchCache
    const isCacheable = this.usesCache && criteria.length > 0
    if (!isCacheable || !(index.sourceOf(range.from) instanceof SSTable)) return this.#searchIndex(range)
    const { from, to, limit } = range
    const known = matchCache.get(criteria, from)
    if (this.slicer.spend(WorkCost.posting * known.found.length)) await this.slicer.pause()
    const found = known.found.filter(({ token }) => token >= from && token < to).slice(0, limit)
    const next = searchedRangeEnd(found, { from, to: Math.min(to, known.next), limit })
    if (next === to || found.length === limit || !index.sourceOf(next)) return { found, next }
    if (index.rulesOut(criteria, next)) return { found, next: to }
    const more = await this.#searchIndex({ ...range, from: next, limit: limit - found.length })
    matchCache.set(
      criteria,
      known.from,
      { found: known.found.concat(more.found), next: more.next },
      generation
    )
    return { found: found.concat(more.found), next: more.next }
  }

  /** Queries the index by tags only, and reads the names from the events. */
  async #searchWithStaleNames({ prefetches: _, ...range }: PageRequest): Promise<Page> {
    const { scope, criteria, slicer } = this
    if (criteria.some(({ tags }) => tags.length === 0)) return this.#scan(range)
    const byTags = criteria.map(({ tags }) => ({ tags, names: [] }))
    const { found: candidates, next } = await new TagSearch(scope, byTags, slicer).#searchIndex(range)
    const found: IndexMatch[] = []
    for (let read = 0; read < candidates.length;) {
      for (const { event } of await this.#read(candidates, read)) {
        if (matchesTerms(criteria, eventTerms(event))) found.push(candidates[read]!)
        read++
        if (slicer.spend(WorkCost.event + termCount(criteria))) await slicer.pause()
      }
    }
    return { found, next }
  }

  /** Reads the event's current name. Returns undefined, without a read, if no name matters or no transformation has reached the event. */
  async #currentName(match: IndexMatch): Promise<Term | undefined> {
    const { transformedBefore = 0 } = this.scope
    if (match.token >= transformedBefore || !this.#hasNames) return undefined
    return eventTerms((await this.#read([match], 0))[0]!.event)[0]
  }

  get #hasNames(): boolean {
    return this.criteria.some(({ names }) => names.length > 0)
  }

  async #read(matches: readonly IndexMatch[], start: number): Promise<MatchedEvent[]> {
    await this.slicer.beforeRead?.(matches[start]!.token)
    return readMatches(this.scope.segments, matches, start)
  }

  /**
   * Matches events by their original names and tags. A long search returns a page after each memtable or SSTable, so that a waiting search
   * can take over its permit.
   */
  async #searchIndex(range: PageRequest): Promise<Page> {
    const { scope, criteria, slicer } = this
    const { index } = scope
    let source = criteria.length === 0 ? undefined : index.sourceOf(range.from)
    if (source === undefined) return this.#scan(range)
    const found: IndexMatch[] = []
    let next = range.from
    try {
      do {
        const rest = { from: next, to: range.to, limit: range.limit - found.length }
        const page =
          source instanceof Memtable
            ? await searchMemtable(source, criteria, rest, slicer)
            : await index.tableSearcher.search(criteria, rest, slicer, range.prefetches)
        found.push(...page.found)
        next = page.next
        source = index.sourceOf(next)
      } while (source !== undefined && next < range.to && found.length < range.limit && !slicer.hasPermit)
    } catch (error) {
      if (!(error instanceof UnusableTableError)) throw error
      index.discard(error)
    }
    return { found, next }
  }

  async #scan({ from, to, limit }: SearchRange): Promise<Page> {
    const { criteria, slicer } = this
    const positions: number[] = []
    await slicer.beforeRead?.(from)
    const { events } = await this.scope.segments
      .cursor(from)
      .next(Math.min(to - from, EVENTS_PER_READ), BYTES_PER_READ, positions)
    const criteriaCost = termCount(criteria)
    const found: IndexMatch[] = []
    let token = from
    for (const event of events) {
      const terms = criteria.length === 0 ? undefined : eventTerms(event)
      if (terms === undefined || matchesTerms(criteria, terms)) {
        // Keep only the location of a large event. The event is read again once the reader has memory for it.
        found.push(
          event.length < BYTES_PER_READ
            ? { token, event }
            : { token, location: encodeLocation(positions[token - from]!, event.length) }
        )
      }
      token++
      if (found.length === limit) break
      if (terms !== undefined && slicer.spend(WorkCost.event + terms.length * WorkCost.term + criteriaCost))
        await slicer.pause()
    }
    return { found, next: token }
  }

  /**
   * Applies tag changes to a page. The candidates are the events that matched when they were stored, plus the events that later received
   * one of the criteria's tags. Each candidate is evaluated against its current tags.
   */
  async #applyTagChanges(
    changes: TagChanges,
    stored: readonly IndexMatch[],
    range: SearchRange
  ): Promise<Page> {
    const { criteria, slicer } = this
    let candidates = stored
    const requestedTags = this.scope.ignoresAddedTags ? [] : criteria.flatMap(({ tags }) => tags)
    for (const tag of new Set(requestedTags)) {
      const tokens = await changes.tokensWithAddedTag(tag, {
        ...range,
        to: searchedRangeEnd(candidates, range)
      })
      const added = tokens.map(token => ({ token }))
      candidates = mergeMatches(candidates, added, range.limit)
      if (slicer.spend(WorkCost.key)) await slicer.pause()
    }
    const cost = WorkCost.key + termCount(criteria)
    const found: IndexMatch[] = []
    for (const candidate of candidates) {
      const now = await changes.current(candidate.token)
      const name = now && ((await this.#currentName(candidate)) ?? now.name)
      if (now === undefined || matchesCriteria(criteria, term => term === name || now.tags.has(term)))
        found.push(candidate)
      if (slicer.spend(cost)) await slicer.pause()
    }
    return { found, next: searchedRangeEnd(candidates, range) }
  }
}

async function searchMemtable(
  memtable: Memtable,
  criteria: Criteria,
  range: SearchRange,
  slicer: TimeSlicer
): Promise<Page> {
  const within = { ...range, to: Math.min(range.to, memtable.nextToken) }
  const possible = pruneCriteria(memtable, criteria)
  if (slicer.spend(WorkCost.term * termCount(criteria))) await slicer.pause()
  const found =
    possible.length === 0 ? [] : await new PostingListSearch(memtable, slicer).find(possible, within)
  return { found: [...found], next: searchedRangeEnd(found, within) }
}

const KEYS_MAX = 1000

/**
 * Returns the sorted keys of all tags that have this value. Searches the events with `from` ≤ token < `to`, but may also return keys from
 * outside that range. Omits tags that were added after an event was stored, and keys that the index holds only as a hash. Throws
 * AXONIQ-2001 if there are more than 1,000 keys.
 */
export async function findTagKeysByValue(
  { segments, index }: SearchScope,
  value: Buffer,
  { from, to, slicer }: { readonly from: number; readonly to: number; readonly slicer: TimeSlicer }
): Promise<Buffer[]> {
  const prefix = encodeTerm(value)
  const tags = new Set<Term>()
  const add = (term: Term) => {
    if (term.length > prefix.length && term.startsWith(prefix) && tags.add(term).size > KEYS_MAX)
      throw new ServerError(
        'AXONIQ-2001',
        `More than ${KEYS_MAX} tag keys have the value ${value}, so it does not identify an aggregate. Read its events by tag instead`
      )
  }
  for (let at = Math.max(from, segments.firstToken); at < to;) {
    const source = index.sourceOf(at)
    try {
      if (source === undefined) {
        await slicer.beforeRead?.(at)
        const { firstToken, events } = await segments.cursor(at).next(EVENTS_PER_READ, BYTES_PER_READ)
        events.flatMap(eventTerms).forEach(add)
        at = firstToken + events.length
      } else {
        const { nextToken } = source
        for await (const term of source.tagsWithValue(prefix)) add(term)
        at = nextToken
      }
      if (slicer.spend(source?.cost ?? EVENTS_PER_READ * WorkCost.event)) await slicer.pause()
    } catch (error) {
      if (!(error instanceof UnusableTableError)) throw error
      index.discard(error)
    } finally {
      slicer.release()
    }
  }
  return [...tags].flatMap(tag => decodeTagKey(tag) ?? []).sort(Buffer.compare)
}

/**
 * Returns the aggregate type of an event of the aggregate `id`. The index has the type as the key of the event's only visible tag, so the
 * event is read only if the key was hashed, or if `findTagKeysByValue` finds too many.
 */
export async function findAggregateType(
  { segments, index }: SearchScope,
  id: Buffer,
  token: number,
  slicer: TimeSlicer
): Promise<Buffer | undefined> {
  const keys = await findTagKeysByValue({ segments, index }, id, {
    from: token,
    to: token + 1,
    slicer
  }).catch((error: unknown) =>
    error instanceof ServerError && error.code === 'AXONIQ-2001' ? [] : Promise.reject(error)
  )
  for (const key of keys.filter(key => !key.equals(AGGREGATE_TAG_KEY))) {
    const search = new TagSearch({ segments, index }, [{ tags: [encodeTerm(id, key)], names: [] }], slicer)
    if ((await search.first(token, token + 1)) !== undefined) return key
  }
  // The tombstones have the type of an event that was deleted in the meantime.
  if (token < segments.firstToken) return undefined
  await slicer.beforeRead?.(token)
  return readAggregateKey(withoutFormatByte(await readEventAt(segments, token)))?.type
}
