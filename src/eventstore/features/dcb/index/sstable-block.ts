import { crc32 } from 'node:zlib'
import type { TaskFile } from '../../../../storage/index.js'
import type { Term } from '../../../core/tags/terms.js'
import { EncodedPostingList, POSTING_BYTES } from './posting-list.js'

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
    return this.bytes.readUInt16BE(HEIGHT_OFFSET)
  }

  get count(): number {
    return this.bytes.readUInt16BE(COUNT_OFFSET)
  }

  term(entry: number): Term {
    return this.bytes.toString('latin1', this.#start(entry) + 2, this.#postingsAt(entry))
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

  /** Adds as many encoded postings as fit, extending the last entry if it has the same term. Returns the number of bytes added. */
  add(term: Term, postings: Buffer): number {
    const { bytes, count } = this
    const isSame = count > 0 && this.height === 0 && this.compare(count - 1, term) === 0
    const entries = isSame ? count : count + 1
    const start = this.#start(count)
    const postingsAt = isSame ? start : start + 2 + term.length
    const freeBytes = BLOCK_BYTES - 2 * entries - postingsAt
    if (freeBytes < POSTING_BYTES) return 0
    if (!isSame) bytes.write(term, bytes.writeUInt16BE(term.length, start), 'latin1')
    const fittingBytes = Math.min(postings.length, freeBytes - (freeBytes % POSTING_BYTES))
    const copied = postings.copy(bytes, postingsAt, 0, fittingBytes)
    bytes.writeUInt16BE(postingsAt + copied, BLOCK_BYTES - 2 * entries)
    bytes.writeUInt16BE(entries, COUNT_OFFSET)
    return copied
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
    return entry === 0 ? ENTRIES_OFFSET : this.bytes.readUInt16BE(BLOCK_BYTES - 2 * entry)
  }

  #postingsAt(entry: number): number {
    const start = this.#start(entry)
    return start + 2 + this.bytes.readUInt16BE(start)
  }
}

/** Returns the block with this number, or throws the file's error for corruption. `seed` is that of the table. */
export function verifyBlock(file: TaskFile, seed: number, number: number, bytes: Buffer): SSTableBlock {
  const block = new SSTableBlock(bytes)
  if (block.isValid(seed + number)) return block
  throw file.corruptionAt(number * BLOCK_BYTES, `checksum mismatch in block ${number}`)
}
