import type { OpenFile } from '../../../../storage/index.js'
import { type TimeSlicer, WorkCost } from '../../../core/pacing/time-slicer.js'
import { compareTerms, type TermBytes } from '../../../core/tags/terms.js'
import type { Memtable } from './memtable.js'
import { POSTING_BYTES, type PostingList } from './posting-list.js'
import type { SSTable } from './sstable.js'
import { BLOCK_BYTES, ROOT_BLOCK, SSTableBlock } from './sstable-block.js'
import { TermBloomFilter } from './term-bloom-filter.js'

const BLOCKS_PER_WRITE = 64

/** Writes one SSTable from a memtable or from other SSTables. It keeps one open block per tree level, regardless of the table's size. */
export class SSTableWriter {
  readonly #open = [SSTableBlock.empty(0)]
  #unwritten: Buffer[] = []
  #nextBlock = ROOT_BLOCK + 1
  #filter = TermBloomFilter.forTerms(0)

  constructor(
    private readonly file: OpenFile,
    private readonly seed: number,
    private readonly slicer: TimeSlicer
  ) {}

  async addMemtable(memtable: Memtable): Promise<void> {
    const ids = await memtable.sortedIds(this.slicer)
    this.#filter = TermBloomFilter.forTerms(ids.length)
    for (let i = 0; i < ids.length; i++) {
      const term = memtable.termOf(ids[i]!)
      this.#filter.add(term)
      if (this.#addLeaf(term, memtable.postingsOf(ids[i]!))) await this.#pause()
    }
  }

  /** Merges tables into this one. Their token ranges must be consecutive, because the postings of each term are simply concatenated. */
  async addMerged(tables: readonly SSTable[]): Promise<void> {
    this.#filter = TermBloomFilter.forTerms(tables.reduce((sum, { filter }) => sum + filter.termsMax, 0))
    const iterators = tables.map(table => new EntryIterator(table.leaves()))
    for (const iterator of iterators) await iterator.nextBlock()
    for (let previous: TermBytes | undefined; ;) {
      let first: EntryIterator | undefined
      for (const iterator of iterators) {
        if (
          iterator.block !== undefined &&
          (first === undefined || compareTerms(iterator.term, first.term) < 0)
        )
          first = iterator
      }
      if (first === undefined) return
      if (previous === undefined || compareTerms(previous, first.term) !== 0) this.#filter.add(first.term)
      previous = first.term
      if (this.#addLeaf(first.term, first.block!.postings(first.entry))) await this.#pause()
      if (!first.nextEntry()) await first.nextBlock()
    }
  }

  /** Writes the remaining blocks, the Bloom filter, the `trailer` and the root, and fsyncs the file. Returns the number of blocks. */
  async finish(trailer: Buffer): Promise<number> {
    for (let height = 0; height < this.#open.length - 1; height++) this.#closeBlock(height)
    await this.#write()
    await this.file.write([...this.#filter.encode(this.seed), trailer], this.#nextBlock * BLOCK_BYTES)
    const root = this.#open.at(-1)!
    root.seal(this.seed + ROOT_BLOCK)
    await this.file.write([root.bytes], ROOT_BLOCK * BLOCK_BYTES)
    await this.file.sync()
    return this.#nextBlock
  }

  /** Adds a leaf entry. Returns true if the time slice is used up. */
  #addLeaf(term: TermBytes, postings: PostingList): boolean {
    this.#add(0, term, postings)
    return this.slicer.spend(
      WorkCost.event + (WorkCost.block * POSTING_BYTES * postings.length) / BLOCK_BYTES
    )
  }

  #add(height: number, term: TermBytes, postings: PostingList): void {
    this.#open[height] ??= SSTableBlock.empty(height)
    for (let added = 0; ; this.#closeBlock(height)) {
      added += this.#open[height].add(term, postings, added)
      if (added === postings.length) return
    }
  }

  #closeBlock(height: number): void {
    const block = this.#open[height]!
    const number = this.#nextBlock++
    block.seal(this.seed + number)
    this.#unwritten.push(block.bytes)
    this.#open[height] = SSTableBlock.empty(height)
    const last = block.count - 1
    const child = { length: 1, token: () => block.lastToken(last), location: () => number }
    this.#add(height + 1, block.termBytes(last), child)
  }

  async #pause(): Promise<void> {
    if (this.#unwritten.length >= BLOCKS_PER_WRITE) await this.#write()
    await this.slicer.pause()
  }

  async #write(): Promise<void> {
    const blocks = this.#unwritten
    this.#unwritten = []
    if (blocks.length > 0) await this.file.write(blocks, (this.#nextBlock - blocks.length) * BLOCK_BYTES)
  }
}

/** Iterates over the entries of a table in order. */
class EntryIterator {
  /** The current block, or undefined at the end of the table. */
  block: SSTableBlock | undefined
  entry = 0
  term!: TermBytes

  constructor(private readonly leaves: AsyncGenerator<SSTableBlock, undefined>) {}

  /** Advances to the next entry. Returns false at the end of the block. */
  nextEntry(): boolean {
    if (this.block === undefined || ++this.entry === this.block.count) return false
    this.term = this.block.termBytes(this.entry)
    return true
  }

  async nextBlock(): Promise<void> {
    this.block = (await this.leaves.next()).value
    this.entry = -1
    this.nextEntry()
  }
}
