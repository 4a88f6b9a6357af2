import { type TimeSlicer, WorkCost } from '../../../core/pacing/time-slicer.js'
import { type Criteria, type Criterion, matchesCriteria } from '../../../core/tags/criteria.js'
import type { Term } from '../../../core/tags/terms.js'
import {
  type IndexMatch,
  type IndexTable,
  mergeMatches,
  type PostingList,
  type PostingSource,
  type SearchRange,
  searchedRangeEnd
} from './posting-list.js'

const END = Number.POSITIVE_INFINITY

/** Removes the criteria that no event in this memtable or SSTable can match. */
export function pruneCriteria(source: IndexTable, criteria: Criteria): Criteria {
  return criteria.filter(criterion => matchesCriteria([criterion], term => source.mayContain(term)))
}

/** Searches one memtable or SSTable. */
export class PostingListSearch {
  constructor(
    private readonly source: PostingSource,
    private readonly slicer: Pick<TimeSlicer, 'spend' | 'pause'>
  ) {}

  /** Returns the matches in the range, in token order. `criteria` must not be empty. */
  async find(criteria: Criteria, range: SearchRange): Promise<readonly IndexMatch[]> {
    let found: readonly IndexMatch[] = []
    for (const criterion of criteria) {
      const more = await this.#intersect(criterion, { ...range, to: searchedRangeEnd(found, range) })
      found = mergeMatches(found, more, range.limit)
      if (more.length > 0) this.slicer.spend(found.length)
    }
    return found
  }

  /**
   * Intersects posting lists with a leapfrog join. Each tag is one operand of the join, and the union of the names is another. Each operand
   * in turn advances the candidate token to its next event, until all operands agree. The rarest operand therefore determines the cost.
   */
  async #intersect({ tags, names }: Criterion, { from, to, limit }: SearchRange): Promise<IndexMatch[]> {
    const { source, slicer } = this
    const requirements = tags.map(tag => [new TermCursor(tag)])
    if (names.length > 0) requirements.push(names.map(name => new TermCursor(name)))
    slicer.spend(tags.length + names.length)
    const found: IndexMatch[] = []
    let candidate = from
    let agreeing = 0
    for (let step = 0; candidate < to && found.length < limit; step++) {
      const cursors = requirements[step % requirements.length]!
      let nearest = cursors[0]!
      for (const cursor of cursors) {
        while (!cursor.seek(candidate)) {
          if (slicer.spend(source.cost)) await slicer.pause()
          const postings = source.postings(cursor.term, candidate)
          cursor.continueWith(postings instanceof Promise ? await postings : postings)
        }
        if (cursor.token < nearest.token) nearest = cursor
      }
      agreeing = nearest.token === candidate ? agreeing + 1 : 1
      candidate = nearest.token
      if (agreeing === requirements.length && candidate < to) {
        found.push({ token: candidate++, location: nearest.location })
        agreeing = 0
      }
      if (slicer.spend(WorkCost.posting * cursors.length)) await slicer.pause()
    }
    return found
  }
}

/** Iterates forward over the posting list of one term. */
class TermCursor {
  token = -1
  #postings: PostingList | undefined
  #index = 0

  constructor(readonly term: Term) {}

  get location(): number {
    return this.#postings!.location(this.#index)
  }

  /** Advances to the first event at or after `from`. Returns false if more postings must be loaded first. */
  seek(from: number): boolean {
    if (this.token >= from) return true
    const postings = this.#postings
    if (postings === undefined) return false
    // Tokens are strictly increasing, so the target is at most `from - this.token` postings ahead.
    let high = Math.min(postings.length, this.#index + from - this.token)
    let low = this.#index
    while (low < high) {
      const middle = (low + high) >>> 1
      if (postings.token(middle) < from) low = middle + 1
      else high = middle
    }
    if (low === postings.length) return false
    this.#index = low
    this.token = postings.token(low)
    return true
  }

  continueWith(postings: PostingList | undefined): void {
    this.#postings = postings
    this.#index = 0
    this.token = postings?.token(0) ?? END
  }
}
