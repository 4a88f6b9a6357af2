import type { Term } from '../../../core/tags/terms.js'

/** The first `limit` matches with `from` ≤ token < `to`. */
export interface SearchRange {
  readonly from: number
  readonly to: number
  readonly limit: number
}

/** An event that a search has found. Without `location` and `event`, it must be read by its token. */
export interface Match {
  readonly token: number
  readonly location?: number
  readonly event?: Buffer
}

/** Some of the events that have one term, ascending, without leaving one out. */
export interface Postings {
  readonly length: number
  token(index: number): number
  location(index: number): number
}

/** The index of the events with `firstToken` ≤ token < `nextToken`, in memory or in a file. */
export interface PostingSource {
  readonly firstToken: number
  readonly nextToken: number
  /** What a call of `postings` costs (`pace.ts`). */
  readonly cost: number
  /** Answers from memory. False: certainly no event has the term. */
  mayHave(term: Term): boolean
  /** Postings that include the first event with this term at or after `from`; undefined when there is none. */
  postings(term: Term, from: number): Postings | undefined | Promise<Postings | undefined>
  /** Its tags whose first piece is `value`. */
  tagsWithValue(value: Term): Iterable<Term> | AsyncIterable<Term>
}

/** A posting in a file: `u48 token, u40 location`. */
export const POSTING_BYTES = 11
const SIZE_CLASSES = 32

/** The byte of its segment file at which an event's frame begins, with its rough size, by which readers bound their memory. */
export function locationOf(position: number, eventBytes: number): number {
  return position * SIZE_CLASSES + (32 - Math.clz32(eventBytes))
}

export function positionAt(location: number): number {
  return Math.floor(location / SIZE_CLASSES)
}

export function bytesMaxAt(location: number): number {
  return 2 ** (location % SIZE_CLASSES)
}

export function encodePostings(postings: Postings): Buffer {
  const bytes = Buffer.allocUnsafe(postings.length * POSTING_BYTES)
  for (let i = 0; i < postings.length; i++) {
    bytes.writeUIntBE(postings.token(i), i * POSTING_BYTES, 6)
    bytes.writeUIntBE(postings.location(i), i * POSTING_BYTES + 6, 5)
  }
  return bytes
}

export class EncodedPostings implements Postings {
  readonly length: number

  constructor(
    private readonly buffer: Buffer,
    private readonly start: number,
    private readonly end: number
  ) {
    this.length = (end - start) / POSTING_BYTES
  }

  get bytes(): Buffer {
    return this.buffer.subarray(this.start, this.end)
  }

  token(index: number): number {
    return this.buffer.readUIntBE(this.start + index * POSTING_BYTES, 6)
  }

  location(index: number): number {
    return this.buffer.readUIntBE(this.start + index * POSTING_BYTES + 6, 5)
  }
}

/** The first `limit` matches of two ascending lists, each token once. */
export function unite(first: readonly Match[], second: readonly Match[], limit: number): readonly Match[] {
  if (second.length === 0) return first
  const united: Match[] = []
  for (let i = 0, j = 0; united.length < limit && (i < first.length || j < second.length); ) {
    const a = first[i]?.token ?? Number.POSITIVE_INFINITY
    const b = second[j]?.token ?? Number.POSITIVE_INFINITY
    united.push(a <= b ? first[i]! : second[j]!)
    if (a <= b) i++
    if (b <= a) j++
  }
  return united
}

/** The token below which `found` has all matches of the range. */
export function completeUpTo(found: readonly Match[], { to, limit }: SearchRange): number {
  return found.length < limit ? to : found.at(-1)!.token + 1
}
