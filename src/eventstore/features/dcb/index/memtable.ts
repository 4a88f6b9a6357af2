import { type TimeSlicer, WorkCost } from '../../../core/pacing/time-slicer.js'
import {
  type Term,
  type TermBytes,
  termBytesOf,
  termKeyField,
  termOf,
  visitEventTerms
} from '../../../core/tags/terms.js'
import { encodeLocation, type IndexTable, type PostingList, type PostingSource } from './posting-list.js'
import { TermTable, withCapacity } from './term-table.js'

/** Estimated memory of a term (excluding its bytes), and of a posting or a location, in arrays that grow by doubling. */
const TERM_BYTES = 120
const NUMBER_BYTES = 12

/** The in-memory level of the tag index. It holds the posting lists for a range of recent events. */
export class Memtable implements IndexTable, PostingSource {
  readonly cost = WorkCost.term
  memoryBytes = 0
  /** Total size of the indexed events. After a restart, this many bytes must be read to rebuild the memtable. */
  eventBytes = 0
  readonly #terms = new TermTable()
  /** For each term id, the start and the length of its list in `#postings`. */
  #lists = new Uint32Array(16)
  /**
   * All posting lists, as offsets from `firstToken`. Each has room up to the next power of two, and moves to the end when it is full. Nothing
   * is ever overwritten, so a reader can keep using the list that it has found.
   */
  #postings = new Uint32Array(16)
  #postingsEnd = 0
  readonly #locations: number[] = []
  /** The tag keys of the first `#keyedTerms` terms. They are collected lazily, because most contexts never need them. */
  readonly #keys = new Set<string>()
  #keyedTerms = 0

  constructor(readonly firstToken: number) {}

  get nextToken(): number {
    return this.firstToken + this.#locations.length
  }

  /**
   * Indexes the next event, which is `bytes[start, end)`, and returns its number of terms. `position` is the byte offset of its frame in the
   * segment file.
   */
  add(bytes: Buffer, start: number, end: number, position: number): number {
    this.#locations.push(encodeLocation(position, end - start))
    const terms = visitEventTerms(bytes, start, end, this)
    this.memoryBytes += NUMBER_BYTES * (1 + terms)
    this.eventBytes += end - start
    return terms
  }

  /** Adds the newest event to the posting list of a term. Only `visitEventTerms` calls this. */
  visitTerm(term: TermBytes): void {
    const event = this.#locations.length - 1
    const list = 2 * this.#terms.add(term)
    this.#lists = withCapacity(this.#lists, list + 2)
    const length = this.#lists[list + 1]!
    if (length === 0) this.memoryBytes += TERM_BYTES + term.end - term.start
    else if (this.#postings[this.#lists[list]! + length - 1] === event) return
    if ((length & (length - 1)) === 0) this.#move(list, length)
    this.#postings[this.#lists[list]! + length] = event
    this.#lists[list + 1] = length + 1
  }

  /** Returns whether an event at or after `from` has the term. */
  has(term: Term, from: number): boolean {
    return this.#reaches(this.#terms.find(termBytesOf(term)), from)
  }

  mayContain(term: Term): boolean {
    return this.#terms.find(termBytesOf(term)) >= 0
  }

  postings(term: Term, from: number): PostingList | undefined {
    const id = this.#terms.find(termBytesOf(term))
    return this.#reaches(id, from) ? this.postingsOf(id) : undefined
  }

  tagsWithValue(value: Term): Term[] {
    for (; this.#keyedTerms < this.#terms.size; this.#keyedTerms++)
      this.#keys.add(termKeyField(termOf(this.#terms.get(this.#keyedTerms))))
    return [...this.#keys].map(key => value + key).filter(tag => tag !== value && this.mayContain(tag))
  }

  /** Returns the ids of all terms, in the order of the terms. Pass them to `termOf` and `postingsOf`. */
  sortedIds(slicer: TimeSlicer): Promise<Uint32Array> {
    return this.#terms.sortedIds(slicer)
  }

  /** The result is valid until the next call of any method. */
  termOf(id: number): TermBytes {
    return this.#terms.get(id)
  }

  postingsOf(id: number): PostingList {
    const start = this.#lists[2 * id]!
    return new MemoryPostingList(
      this.#postings,
      start,
      this.#lists[2 * id + 1]!,
      this.firstToken,
      this.#locations
    )
  }

  #reaches(id: number, from: number): boolean {
    if (id < 0) return false
    return this.firstToken + this.#postings[this.#lists[2 * id]! + this.#lists[2 * id + 1]! - 1]! >= from
  }

  /** Gives a full list twice as much room. */
  #move(list: number, length: number): void {
    const from = this.#lists[list]!
    const to = this.#postingsEnd
    this.#postingsEnd += Math.max(1, 2 * length)
    const postings = withCapacity(this.#postings, this.#postingsEnd)
    for (let i = 0; i < length; i++) postings[to + i] = postings[from + i]!
    this.#postings = postings
    this.#lists[list] = to
  }
}

class MemoryPostingList implements PostingList {
  constructor(
    private readonly events: Uint32Array,
    private readonly start: number,
    readonly length: number,
    private readonly firstToken: number,
    private readonly locations: readonly number[]
  ) {}

  token(index: number): number {
    return this.firstToken + this.events[this.start + index]!
  }

  location(index: number): number {
    return this.locations[this.events[this.start + index]!]!
  }
}
