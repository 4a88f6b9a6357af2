import { InFlightTracker, type Limiter, reasonOf } from '../../../../kernel/index.js'
import { type BeforeReadHook, cacheKey, type OpenFile, type ReadCache } from '../../../../storage/index.js'
import { WorkCost } from '../../../core/read/time-slicer.js'
import type { Term } from '../../../core/tags/terms.js'
import type { PostingList, PostingSource } from './posting-list.js'
import { BLOCK_BYTES, SSTableBlock } from './sstable-block.js'
import { TermBloomFilter } from './term-bloom-filter.js'

/** Block number of the root of an SSTable. */
export const ROOT_BLOCK = 0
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
  /** Each block's checksum is seeded with this value plus the block number. */
  readonly seed: number
  readonly cache: ReadCache
  /** The context's queue for reads from disk. */
  readonly diskReads: Limiter
  /**
   * Whether this process wrote the table. If so, the table is probably in the page cache, where a blocking read costs a tenth as much as a
   * read through the thread pool.
   */
  readonly isFresh: boolean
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
export class SSTable implements PostingSource, SSTableRange {
  readonly cost = WorkCost.block
  readonly firstToken: number
  readonly nextToken: number
  readonly level: number
  filter!: TermBloomFilter
  readonly #cacheId: number
  readonly #reads = new InFlightTracker()
  #root!: SSTableBlock
  #isClosed = false

  private constructor(private readonly options: SSTableOptions) {
    this.firstToken = options.firstToken
    this.nextToken = options.nextToken
    this.level = options.level
    this.#cacheId = options.cache.newId()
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

  get bytes(): number {
    return this.options.blocks * BLOCK_BYTES
  }

  mayContain(term: Term): boolean {
    return this.filter.mayContain(term)
  }

  postings(
    term: Term,
    from: number,
    block = this.#root
  ): PostingList | undefined | Promise<PostingList | undefined> {
    const entry = block.find(term, from)
    if (entry === block.count) return undefined
    if (block.height === 0) return block.compare(entry, term) === 0 ? block.postings(entry) : undefined
    const number = block.postings(entry).location(0)
    const child = block.height === 1 && this.options.isFresh ? this.#readNow(number) : this.#cached(number)
    return child instanceof Promise
      ? child.then(loaded => this.postings(term, from, loaded))
      : this.postings(term, from, child)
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
    this.options.cache.evictFile(this.#cacheId)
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
    const key = cacheKey(this.#cacheId, number)
    return cache.get<SSTableBlock>(key) ?? cache.load(key, () => this.#readBlock(number), diskReads)
  }

  #readNow(number: number): SSTableBlock {
    try {
      const bytes = Buffer.allocUnsafe(BLOCK_BYTES)
      return this.#verified(bytes, this.#file.readNow(bytes, number * BLOCK_BYTES), number)[0]!
    } catch (error) {
      throw new UnusableTableError(this, error)
    }
  }

  async #readBlock(number: number): Promise<SSTableBlock> {
    return (await this.#read(number, 1))[0]!
  }

  async #read(first: number, count: number): Promise<SSTableBlock[]> {
    try {
      const bytes = Buffer.allocUnsafeSlow(count * BLOCK_BYTES)
      const reading = this.#file.read(bytes, first * BLOCK_BYTES)
      return this.#verified(bytes, await this.#reads.track(reading), first)
    } catch (error) {
      throw new UnusableTableError(this, error)
    }
  }

  get #file(): OpenFile {
    if (this.#isClosed) throw new Error('the table is closed')
    return this.options.file
  }

  #verified(bytes: Buffer, readBytes: number, first: number): SSTableBlock[] {
    if (readBytes < bytes.length) throw new Error('the file is truncated')
    const blocks: SSTableBlock[] = []
    for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
      const number = first + blocks.length
      const block = new SSTableBlock(bytes.subarray(at, at + BLOCK_BYTES))
      if (!block.isValid(this.options.seed + number)) throw new Error(`checksum mismatch in block ${number}`)
      blocks.push(block)
    }
    return blocks
  }
}
