import { readU32 } from '../../../../storage/index.js'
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
export interface IndexTable {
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
export interface PostingSource extends Pick<IndexTable, 'cost'> {
  /** Returns the section of the term's posting list that holds its first event at or after `from`, or undefined if there is none. */
  postings(term: Term, from: number): PostingList | undefined | Promise<PostingList | undefined>
}

/** Size of a posting on disk: `u48 token, u40 location`. */
export const POSTING_BYTES = 11
const SIZE_CLASSES = 32
const TWO_32 = 2 ** 32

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

/** Writes one posting, and returns the offset after it. */
export function writePosting(target: Buffer, at: number, token: number, location: number): number {
  const tokenHigh = Math.floor(token / TWO_32)
  target[at] = tokenHigh >>> 8
  target[at + 1] = tokenHigh
  writeU32(target, at + 2, token)
  target[at + 6] = location / TWO_32
  writeU32(target, at + 7, location)
  return at + POSTING_BYTES
}

/** Writes the low 32 bits of a safe integer. `Buffer.writeUIntBE` takes five times as long, because it validates its arguments. */
function writeU32(target: Buffer, at: number, value: number): void {
  const bits = value >>> 0
  target[at] = bits >>> 24
  target[at + 1] = bits >>> 16
  target[at + 2] = bits >>> 8
  target[at + 3] = bits
}

/** A posting list that is read in place from a buffer. */
export class EncodedPostingList implements PostingList {
  readonly length: number

  constructor(
    private readonly buffer: Buffer,
    private readonly start: number,
    end: number
  ) {
    this.length = (end - start) / POSTING_BYTES
  }

  token(index: number): number {
    const at = this.start + index * POSTING_BYTES
    return ((this.buffer[at]! << 8) | this.buffer[at + 1]!) * TWO_32 + readU32(this.buffer, at + 2)
  }

  location(index: number): number {
    const at = this.start + index * POSTING_BYTES + 6
    return this.buffer[at]! * TWO_32 + readU32(this.buffer, at + 1)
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
  for (let i = 0, j = 0; merged.length < limit && (i < first.length || j < second.length);) {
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

/** Returns the token and the location of each match. Numbers are cheaper than objects to keep, and to pass between threads. */
export function packMatches(matches: readonly IndexMatch[]): number[] {
  const packed = new Array<number>(2 * matches.length)
  for (const [i, { token, location }] of matches.entries()) {
    packed[2 * i] = token
    packed[2 * i + 1] = location!
  }
  return packed
}

export function unpackMatches(packed: readonly number[]): IndexMatch[] {
  const matches: IndexMatch[] = []
  for (let i = 0; i < packed.length; i += 2) matches.push({ token: packed[i]!, location: packed[i + 1]! })
  return matches
}
