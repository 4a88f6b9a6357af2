import { crc32 } from 'node:zlib'
import type { TaskFile } from '../../../../storage/index.js'
import { copyRange } from '../../../../wire/index.js'
import { compareTerms, type Term, type TermBytes, termOf } from '../../../core/tags/terms.js'
import { EncodedPostingList, POSTING_BYTES, type PostingList, writePosting } from './posting-list.js'

/**
 * Size of an SSTable block. An SSTable is a tree of blocks. Each block holds `u32 checksum, u16 height, u16 count`, followed by entries of
 * `u16 length, term, postings` sorted by term and token. The `u16` end offsets of the entries grow backwards from the end of the block.
 * Leaves have height 0. An entry in an inner block holds a child's last term and token, with the child's block number as the location.
 */
export const BLOCK_BYTES = 4096
/** Block number of the root of an SSTable. */
export const ROOT_BLOCK = 0
const HEIGHT_OFFSET = 4
const COUNT_OFFSET = 6
const ENTRIES_OFFSET = 8

/** One block of an SSTable. See `BLOCK_BYTES` for the layout. */
export class SSTableBlock {
  readonly byteLength = BLOCK_BYTES

  constructor(readonly bytes: Buffer) {}

  static empty(height: number): SSTableBlock {
    const bytes = Buffer.alloc(BLOCK_BYTES)
    bytes.writeUInt16BE(height, HEIGHT_OFFSET)
    return new SSTableBlock(bytes)
  }

  /** Returns a copy that shares its memory with no other buffer, for a cache. */
  detached(): SSTableBlock {
    return new SSTableBlock(Buffer.allocUnsafeSlow(BLOCK_BYTES).fill(this.bytes))
  }

  get height(): number {
    return this.#u16(HEIGHT_OFFSET)
  }

  get count(): number {
    return this.#u16(COUNT_OFFSET)
  }

  term(entry: number): Term {
    return termOf(this.termBytes(entry))
  }

  termBytes(entry: number): TermBytes {
    return { bytes: this.bytes, start: this.#start(entry) + 2, end: this.#postingsAt(entry) }
  }

  postings(entry: number): EncodedPostingList {
    return new EncodedPostingList(this.bytes, this.#postingsAt(entry), this.#start(entry + 1))
  }

  lastToken(entry: number): number {
    return this.bytes.readUIntBE(this.#start(entry + 1) - POSTING_BYTES, 6)
  }

  /** Returns the index of the first entry that sorts at or after (`term`, `from`), or `count` if there is none. */
  find(term: Term, from: number): number {
    let low = 0
    let high = this.count
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.compare(middle, term) || this.lastToken(middle) - from) < 0) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Compares an entry's term with `term`. The result is negative if the entry sorts first, and 0 if the terms are equal. */
  compare(entry: number, term: Term): number {
    const start = this.#start(entry) + 2
    const length = this.#postingsAt(entry) - start
    for (let i = 0; i < length && i < term.length; i++) {
      const difference = this.bytes[start + i]! - term.charCodeAt(i)
      if (difference !== 0) return difference
    }
    return length - term.length
  }

  /**
   * Adds as many postings as fit, starting at index `from`. Extends the last entry if it has the same term. Returns the number of postings
   * added.
   */
  add(term: TermBytes, postings: PostingList, from: number): number {
    const { bytes, count } = this
    const isSame = count > 0 && this.height === 0 && compareTerms(this.termBytes(count - 1), term) === 0
    const entries = isSame ? count : count + 1
    const termLength = term.end - term.start
    let at = this.#start(count)
    const freeBytes = BLOCK_BYTES - 2 * entries - (isSame ? at : at + 2 + termLength)
    if (freeBytes < POSTING_BYTES) return 0
    if (!isSame) {
      this.#setU16(at, termLength)
      at += 2 + copyRange(term.bytes, term.start, term.end, bytes, at + 2)
    }
    const to = Math.min(postings.length, from + Math.floor(freeBytes / POSTING_BYTES))
    for (let i = from; i < to; i++) at = writePosting(bytes, at, postings.token(i), postings.location(i))
    this.#setU16(BLOCK_BYTES - 2 * entries, at)
    this.#setU16(COUNT_OFFSET, entries)
    return to - from
  }

  /** Writes the checksum. The seed includes the block number, so that an intact block at the wrong position is detected too. */
  seal(seed: number): void {
    this.bytes.writeUInt32BE(this.#checksum(seed), 0)
  }

  isValid(seed: number): boolean {
    return this.bytes.readUInt32BE(0) === this.#checksum(seed)
  }

  #checksum(seed: number): number {
    return crc32(this.bytes.subarray(HEIGHT_OFFSET), seed >>> 0)
  }

  #start(entry: number): number {
    return entry === 0 ? ENTRIES_OFFSET : this.#u16(BLOCK_BYTES - 2 * entry)
  }

  #postingsAt(entry: number): number {
    const start = this.#start(entry)
    return start + 2 + this.#u16(start)
  }

  #u16(at: number): number {
    return (this.bytes[at]! << 8) | this.bytes[at + 1]!
  }

  #setU16(at: number, value: number): void {
    this.bytes[at] = value >>> 8
    this.bytes[at + 1] = value
  }
}

/** Returns the block with this number, or throws the file's error for corruption. `seed` is that of the table. */
export function verifyBlock(file: TaskFile, seed: number, number: number, bytes: Buffer): SSTableBlock {
  const block = new SSTableBlock(bytes)
  if (block.isValid(seed + number)) return block
  throw file.corruptionAt(number * BLOCK_BYTES, `checksum mismatch in block ${number}`)
}
