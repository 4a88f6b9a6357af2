import { InFlightTracker, type Limiter, reasonOf } from '../../../../kernel/index.js'
import {
  type BeforeReadHook,
  type CachePartition,
  cacheKey,
  type JobFile,
  type OpenFile
} from '../../../../storage/index.js'
import type { BloomFilter } from '../../../core/index/bloom-filter.js'
import { WorkCost } from '../../../core/pacing/time-slicer.js'
import type { Term } from '../../../core/tags/terms.js'
import type { IndexTable } from './posting-list.js'
import { BLOCK_BYTES, ROOT_BLOCK, type SSTableBlock, verifyBlock } from './sstable-block.js'
import { hashesOf, TermBloomFilter } from './term-bloom-filter.js'

const BLOCKS_PER_READ = 64
const BLOCKS_PER_CHECK = 16

/** The events that an SSTable covers (`firstToken` ≤ token < `nextToken`), and its level in the LSM tree. */
export interface SSTableRange {
  readonly firstToken: number
  readonly nextToken: number
  /** Number of compactions that the table's content has been through. */
  readonly level: number
}

export interface SSTableOptions extends SSTableRange {
  readonly file: OpenFile
  readonly blocks: number
  /** Includes what follows the blocks. */
  readonly fileBytes: number
  /** Each block's checksum is seeded with this value plus the block number. */
  readonly seed: number
  readonly cache: CachePartition
  /** The context's queue for reads from disk. */
  readonly diskReads: Limiter
}

/** Thrown when a table is corrupt or was closed during a read. No data is lost, because tables can be rebuilt from the event files. */
export class UnusableTableError extends Error {
  constructor(
    readonly table: SSTable,
    cause: unknown
  ) {
    super(`${table.path}: ${reasonOf(cause)}`, { cause })
  }
}

/** An immutable file that holds the posting lists for a range of events, sorted by term. Failed reads throw `UnusableTableError`. */
export class SSTable implements IndexTable, JobFile, SSTableRange {
  readonly cost = WorkCost.block
  readonly firstToken: number
  readonly nextToken: number
  readonly level: number
  filter!: TermBloomFilter
  /** Set once the `SharedTermFilter` has all terms of this table. */
  sharedFilter: Pick<BloomFilter, 'mayContain'> | undefined
  readonly cacheId: number
  readonly #reads = new InFlightTracker()
  #root!: SSTableBlock
  #isClosed = false

  private constructor(private readonly options: SSTableOptions) {
    this.firstToken = options.firstToken
    this.nextToken = options.nextToken
    this.level = options.level
    this.cacheId = options.cache.shared.newId()
  }

  static async open(options: SSTableOptions): Promise<SSTable> {
    const table = new SSTable(options)
    table.#root = await table.#readBlock(ROOT_BLOCK)
    table.filter = await TermBloomFilter.read(options.file, table.bytes, options.seed).catch(
      (error: unknown) => {
        throw new UnusableTableError(table, error)
      }
    )
    return table
  }

  get path(): string {
    return this.options.file.path
  }

  get descriptor(): number | undefined {
    return this.#isClosed ? undefined : this.options.file.descriptor
  }

  get seed(): number {
    return this.options.seed
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  get bytes(): number {
    return this.options.blocks * BLOCK_BYTES
  }

  get fileBytes(): number {
    return this.options.fileBytes
  }

  /** Without a filter, every search has to read the table. */
  get hasFilter(): boolean {
    return this.filter.bytes > 0 || this.sharedFilter !== undefined
  }

  mayContain(term: Term): boolean {
    return this.sharedFilter?.mayContain(hashesOf(term)) ?? this.filter.mayContain(term)
  }

  /** Keeps the file open until the job has finished. */
  pinFor(job: Promise<unknown>): void {
    this.#reads.track(job)
  }

  async read(target: Buffer, position: number): Promise<void> {
    await this.options.diskReads.run(() => this.#fill(target, position))
  }

  corruptionAt(_position: number, detail: string): Error {
    return new UnusableTableError(this, new Error(detail))
  }

  async *tagsWithValue(value: Term): AsyncGenerator<Term> {
    for (let term = await this.#termAfter(value); term?.startsWith(value); term = await this.#termAfter(term))
      yield term
  }

  /** Yields all leaf blocks in order, bypassing the cache. */
  async *leaves(): AsyncGenerator<SSTableBlock, undefined> {
    const { blocks, diskReads } = this.options
    for (let first = 0; first < blocks; first += BLOCKS_PER_READ) {
      const read = await diskReads.run(() => this.#read(first, Math.min(BLOCKS_PER_READ, blocks - first)))
      yield* read.filter(block => block.height === 0)
    }
  }

  /** Verifies every block, bypassing the cache. The Bloom filter is in memory and was verified when the table was opened. */
  async verify(throttle: BeforeReadHook): Promise<void> {
    const { blocks } = this.options
    for (let first = 0; first < blocks; first += BLOCKS_PER_CHECK) {
      const count = Math.min(BLOCKS_PER_CHECK, blocks - first)
      await throttle(count * BLOCK_BYTES)
      await this.#read(first, count)
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#reads.idle()
    await this.options.file.close()
  }

  async #termAfter(term: Term, block = this.#root): Promise<Term | undefined> {
    const entry = block.find(term, this.nextToken)
    if (entry === block.count) return undefined
    if (block.height === 0) return block.term(entry)
    return this.#termAfter(term, await this.#cached(block.postings(entry).location(0)))
  }

  #cached(number: number): SSTableBlock | Promise<SSTableBlock> {
    const { cache, diskReads } = this.options
    const key = cacheKey(this.cacheId, number)
    return cache.get<SSTableBlock>(key) ?? cache.load(key, () => this.#readBlock(number), diskReads)
  }

  async #readBlock(number: number): Promise<SSTableBlock> {
    return (await this.#read(number, 1))[0]!
  }

  async #read(first: number, count: number): Promise<SSTableBlock[]> {
    const bytes = Buffer.allocUnsafeSlow(count * BLOCK_BYTES)
    await this.#fill(bytes, first * BLOCK_BYTES)
    return Array.from({ length: count }, (_, i) =>
      verifyBlock(this, this.seed, first + i, bytes.subarray(i * BLOCK_BYTES, (i + 1) * BLOCK_BYTES))
    )
  }

  async #fill(target: Buffer, position: number): Promise<void> {
    try {
      if (this.#isClosed) throw new Error('the table is closed')
      const readBytes = await this.#reads.track(this.options.file.read(target, position))
      if (readBytes < target.length) throw new Error('the file is truncated')
    } catch (error) {
      throw new UnusableTableError(this, error)
    }
  }
}
