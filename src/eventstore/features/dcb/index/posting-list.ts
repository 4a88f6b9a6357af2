import type { Term } from '../../../core/tags/terms.js'

/** Selects the first `limit` matches with `from` ≤ token < `to`. */
export interface SearchRange {
  readonly from: number
  readonly to: number
  readonly limit: number
}

/** An event found by a search. If it has neither `location` nor `event`, it must be read by token. */
export interface IndexMatch {
  readonly token: number
  readonly location?: number
  readonly event?: Buffer
}

/** All matches from the start of a range up to `next` (exclusive). May be empty. */
export interface Page {
  readonly found: IndexMatch[]
  readonly next: number
}

/** A contiguous section of a term's posting list: the events that have the term, in ascending token order. */
export interface PostingList {
  readonly length: number
  token(index: number): number
  location(index: number): number
}

/** A memtable or SSTable. It indexes the events with `firstToken` ≤ token < `nextToken`. */
export interface IndexPart {
  readonly firstToken: number
  readonly nextToken: number
  /** The cost of one lookup, in the units of `WorkCost`. */
  readonly cost: number
  /** Returns false if no event has the term. False positives are possible. Never reads from disk. */
  mayContain(term: Term): boolean
  /** Returns the indexed tags that have this value, under any key. */
  tagsWithValue(value: Term): Iterable<Term> | AsyncIterable<Term>
}

/** The posting lists of a memtable or SSTable. */
export interface PostingSource extends Pick<IndexPart, 'cost'> {
  /** Returns the section of the term's posting list that holds its first event at or after `from`, or undefined if there is none. */
  postings(term: Term, from: number): PostingList | undefined | Promise<PostingList | undefined>
}

/** Size of a posting on disk: `u48 token, u40 location`. */
export const POSTING_BYTES = 11
const SIZE_CLASSES = 32

/** Packs two values into one number: an event's offset in its segment file, and its size class, which readers use to bound memory. */
export function encodeLocation(position: number, eventBytes: number): number {
  return position * SIZE_CLASSES + (32 - Math.clz32(eventBytes))
}

/** Returns the byte offset of the event's frame in its segment file. */
export function decodeFileOffset(location: number): number {
  return Math.floor(location / SIZE_CLASSES)
}

/** Returns an upper bound on the event's size, in bytes. */
export function decodeSizeUpperBound(location: number): number {
  return (1 << (location % SIZE_CLASSES)) >>> 0
}

export function encodePostings(postings: PostingList): Buffer {
  const bytes = Buffer.allocUnsafe(postings.length * POSTING_BYTES)
  for (let i = 0; i < postings.length; i++) {
    bytes.writeUIntBE(postings.token(i), i * POSTING_BYTES, 6)
    bytes.writeUIntBE(postings.location(i), i * POSTING_BYTES + 6, 5)
  }
  return bytes
}

/** A posting list that is read in place from a buffer. */
export class EncodedPostingList implements PostingList {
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

/** Merges two lists sorted by token, without duplicates, and returns the first `limit` matches. */
export function mergeMatches(
  first: readonly IndexMatch[],
  second: readonly IndexMatch[],
  limit: number
): readonly IndexMatch[] {
  if (second.length === 0) return first
  const merged: IndexMatch[] = []
  for (let i = 0, j = 0; merged.length < limit && (i < first.length || j < second.length); ) {
    const a = first[i]?.token ?? Number.POSITIVE_INFINITY
    const b = second[j]?.token ?? Number.POSITIVE_INFINITY
    merged.push(a <= b ? first[i]! : second[j]!)
    if (a <= b) i++
    if (b <= a) j++
  }
  return merged
}

/** Returns the token before which `found` contains every match. That is `to`, unless the search stopped at `limit`. */
export function searchedRangeEnd(found: readonly IndexMatch[], { to, limit }: SearchRange): number {
  return found.length < limit ? to : found.at(-1)!.token + 1
}
