import { Cost, type Pace } from '../../../core/read/pace.js'
import { type Criteria, type Criterion, matches } from '../../../core/tags/criteria.js'
import type { Term } from '../../../core/tags/terms.js'
import {
  completeUpTo,
  type Match,
  type PostingSource,
  type Postings,
  type SearchRange,
  unite
} from './postings.js'

const END = Number.POSITIVE_INFINITY

/** Leaves out the criteria that certainly no event of this piece of the index meets. */
export function possibleIn(source: PostingSource, criteria: Criteria): Criteria {
  return criteria.filter(criterion => matches([criterion], term => source.mayHave(term)))
}

/** Searches one piece of the index. */
export class SourceSearch {
  constructor(
    private readonly source: PostingSource,
    private readonly pace: Pace
  ) {}

  /** There must be at least one criterion. */
  async find(criteria: Criteria, range: SearchRange): Promise<readonly Match[]> {
    let found: readonly Match[] = []
    for (const criterion of criteria) {
      const more = await this.#meeting(criterion, { ...range, to: completeUpTo(found, range) })
      found = unite(found, more, range.limit)
      if (more.length > 0) this.pace.spend(found.length)
    }
    return found
  }

  /**
   * Each tag is a requirement, and so are the names together. The requirements take turns to move the candidate on to their next event,
   * until all agree. So the rarest one sets the cost, and a stretch without it is skipped.
   */
  async #meeting({ tags, names }: Criterion, { from, to, limit }: SearchRange): Promise<Match[]> {
    const { source, pace } = this
    const requirements = tags.map(tag => [new TermCursor(tag)])
    if (names.length > 0) requirements.push(names.map(name => new TermCursor(name)))
    pace.spend(tags.length + names.length)
    const found: Match[] = []
    let candidate = from
    let agreeing = 0
    for (let turn = 0; candidate < to && found.length < limit; turn++) {
      const cursors = requirements[turn % requirements.length]!
      let nearest = cursors[0]!
      for (const cursor of cursors) {
        while (!cursor.seek(candidate)) {
          if (pace.spend(source.cost)) await pace.pause()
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
      if (pace.spend(Cost.posting * cursors.length)) await pace.pause()
    }
    return found
  }
}

/** Moves forward through the events that have one term. */
class TermCursor {
  token = -1
  #postings: Postings | undefined
  #index = 0

  constructor(readonly term: Term) {}

  get location(): number {
    return this.#postings!.location(this.#index)
  }

  /** Moves to the first event at or after `from`. False: it needs further postings. */
  seek(from: number): boolean {
    if (this.token >= from) return true
    const postings = this.#postings
    if (postings === undefined) return false
    // Tokens differ by at least one, which bounds how far the wanted one can be.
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

  continueWith(postings: Postings | undefined): void {
    this.#postings = postings
    this.#index = 0
    this.token = postings?.token(0) ?? END
  }
}
