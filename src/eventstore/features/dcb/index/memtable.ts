import { type TimeSlicer, WorkCost } from '../../../core/read/time-slicer.js'
import { eventTerms, type Term, termKeyField } from '../../../core/tags/terms.js'
import { encodeLocation, type IndexPart, type PostingList, type PostingSource } from './posting-list.js'

/** Estimated memory overhead of a term (excluding its characters), and of one number in a growing array. */
const TERM_BYTES = 120
const NUMBER_BYTES = 12
/** Sorting this many terms takes about a millisecond. */
const SORT_BATCH_TERMS = 2048

/** The in-memory level of the tag index. It holds the posting lists for a range of recent events. */
export class Memtable implements IndexPart, PostingSource {
  readonly cost = WorkCost.term
  memoryBytes = 0
  /** Total size of the indexed events. After a restart, this many bytes must be read to rebuild the memtable. */
  eventBytes = 0
  /** The posting list of each term, as offsets from `firstToken`. */
  readonly #events = new Map<Term, number[]>()
  readonly #locations: number[] = []
  /** The tag keys of the first `#keyedTerms` terms. They are collected lazily, because most contexts never need them. */
  readonly #keys = new Set<string>()
  #keyedTerms = 0
  #unkeyed: Iterator<Term> | undefined

  constructor(readonly firstToken: number) {}

  get nextToken(): number {
    return this.firstToken + this.#locations.length
  }

  /** Indexes the next event, and returns its number of terms. `position` is the byte offset of its frame in the segment file. */
  add(stored: Buffer, position: number): number {
    const event = this.#locations.push(encodeLocation(position, stored.length)) - 1
    const terms = eventTerms(stored)
    for (const term of terms) {
      const events = this.#events.get(term)
      if (events === undefined) {
        this.#events.set(term, [event])
        this.memoryBytes += TERM_BYTES + term.length
      } else if (events[events.length - 1] !== event) events.push(event)
    }
    this.memoryBytes += NUMBER_BYTES * (1 + terms.length)
    this.eventBytes += stored.length
    return terms.length
  }

  /** Returns whether an event at or after `from` has the term. */
  has(term: Term, from: number): boolean {
    const events = this.#events.get(term)
    return events !== undefined && this.firstToken + events[events.length - 1]! >= from
  }

  mayContain(term: Term): boolean {
    return this.#events.has(term)
  }

  postings(term: Term, from: number): PostingList | undefined {
    if (!this.has(term, from)) return undefined
    const events = this.#events.get(term)!
    return {
      length: events.length,
      token: index => this.firstToken + events[index]!,
      location: index => this.#locations[events[index]!]!
    }
  }

  tagsWithValue(value: Term): Term[] {
    // A Map iterator that is not yet exhausted also visits entries added after it was created.
    this.#unkeyed ??= this.#events.keys()
    for (; this.#keyedTerms < this.#events.size; this.#keyedTerms++)
      this.#keys.add(termKeyField(this.#unkeyed.next().value))
    return [...this.#keys].map(key => value + key).filter(tag => tag !== value && this.#events.has(tag))
  }

  sortedTerms(slicer: TimeSlicer): Promise<Term[]> {
    return sortInSlices([...this.#events.keys()], slicer)
  }
}

/** A merge sort that yields to the event loop, because a single `sort` of 100,000 terms would block all calls for 50 ms. */
async function sortInSlices(terms: Term[], slicer: TimeSlicer): Promise<Term[]> {
  if (terms.length <= SORT_BATCH_TERMS) {
    if (slicer.spend(terms.length * WorkCost.term)) await slicer.pause()
    return terms.sort()
  }
  const left = await sortInSlices(terms.slice(0, terms.length >>> 1), slicer)
  const right = await sortInSlices(terms.slice(left.length), slicer)
  for (let at = 0, i = 0, j = 0; at < terms.length; at++) {
    const isLeft = j === right.length || (i < left.length && left[i]! < right[j]!)
    terms[at] = isLeft ? left[i++]! : right[j++]!
    if (slicer.spend(WorkCost.posting)) await slicer.pause()
  }
  return terms
}
