import { crc32 } from 'node:zlib'
import type { OpenFile } from '../../../../storage/index.js'
import {
  bloomHashes,
  bloomHashesOfBytes,
  type Hashes,
  hasAllBits,
  setBits
} from '../../../core/index/bloom-filter.js'
import type { Term, TermBytes } from '../../../core/tags/terms.js'

const BYTES_PER_TERM = 2
/** Every open table keeps its filter in memory. A table with too many terms for this size uses the `SharedTermFilter` instead. */
const BYTES_MAX = 1024 * 1024
/** On disk, the filter follows the last block: `u32 checksum, u32 length`, then the bits. */
const HEADER_BYTES = 8
const LENGTH_OFFSET = 4

/** A Bloom filter over one SSTable's terms. Most tables have no events for a given entity, so searches skip them without a disk read. */
export class TermBloomFilter {
  #terms = 0

  /** A filter without bits reports every term as possibly present. */
  private constructor(private bits: Buffer) {}

  static forTerms(termsMax: number): TermBloomFilter {
    return new TermBloomFilter(Buffer.alloc(Math.min(termsMax * BYTES_PER_TERM, BYTES_MAX)))
  }

  /** Reads a filter from a file. Throws if it is corrupt. */
  static async read(file: OpenFile, position: number, seed: number): Promise<TermBloomFilter> {
    const header = Buffer.alloc(HEADER_BYTES)
    await file.read(header, position)
    const length = header.readUInt32BE(LENGTH_OFFSET)
    const bits = Buffer.alloc(Math.min(length, BYTES_MAX))
    if (length > 0) await file.read(bits, position + HEADER_BYTES)
    const filter = new TermBloomFilter(bits)
    if (!header.equals(filter.encode(seed)[0]!)) throw new Error('checksum mismatch in the Bloom filter')
    return filter
  }

  get bytes(): number {
    return this.bits.length
  }

  /** The number of terms that the filter was sized for. */
  get termsMax(): number {
    return this.bits.length / BYTES_PER_TERM
  }

  /** Adds a term that has not been added before. */
  add({ bytes, start, end }: TermBytes): void {
    if (this.bits.length === 0) return
    // With fewer than eight bits per term, the false positive rate is too high to justify the memory.
    if (++this.#terms > this.bits.length) this.bits = Buffer.alloc(0)
    else setBits(this.bits, bloomHashesOfBytes(bytes, start, end))
  }

  mayContain(term: Term): boolean {
    return this.bits.length === 0 || hasAllBits(this.bits, hashesOf(term))
  }

  encode(seed: number): Buffer[] {
    const header = Buffer.alloc(HEADER_BYTES)
    if (this.bits.length === 0) return [header]
    header.writeUInt32BE(crc32(this.bits, seed))
    header.writeUInt32BE(this.bits.length, LENGTH_OFFSET)
    return [header, this.bits]
  }
}

let lastHashed = { term: '', hashes: bloomHashes('') }

/** Most searches have one term, and test it against the filter of each table in turn. */
export function hashesOf(term: Term): Hashes {
  if (term !== lastHashed.term) lastHashed = { term, hashes: bloomHashes(term) }
  return lastHashed.hashes
}
