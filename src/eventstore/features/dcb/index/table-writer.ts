import type { OpenFile } from '../../../../storage/index.js'
import { Cost, type Pace } from '../../../core/read/pace.js'
import type { Term } from '../../../core/tags/terms.js'
import { encodePostings } from './postings.js'
import type { RecentTags } from './recent-tags.js'
import { BLOCK_BYTES, TableBlock } from './table-block.js'
import { ROOT_BLOCK, type TagTable } from './tag-table.js'
import { TermFilter } from './term-filter.js'

const BLOCKS_PER_WRITE = 64

/** Writes one SSTable from a memtable or from other SSTables. It keeps one open block per tree level, regardless of the table's size. */
export class TableWriter {
  readonly #open = [TableBlock.empty(0)]
  #unwritten: Buffer[] = []
  #nextBlock = ROOT_BLOCK + 1
  #filter = TermFilter.forTerms(0)

  constructor(
    private readonly file: OpenFile,
    private readonly seed: number,
    private readonly pace: Pace
  ) {}

  async addRecent(recent: RecentTags): Promise<void> {
    const terms = await recent.sortedTerms(this.pace)
    this.#filter = TermFilter.forTerms(terms.length)
    for (const term of terms) {
      if (this.#addLeaf(term, encodePostings(recent.postings(term, 0)!))) await this.#pause()
    }
  }

  /** Merges tables into this one. They must cover consecutive token ranges, so that concatenating a term's postings keeps them sorted. */
  async addMerged(tables: readonly TagTable[]): Promise<void> {
    this.#filter = TermFilter.forTerms(tables.reduce((sum, { filter }) => sum + filter.termsMax, 0))
    const walks = tables.map(table => new EntryWalk(table.leaves()))
    for (const walk of walks) await walk.nextBlock()
    for (;;) {
      let first: EntryWalk | undefined
      for (const walk of walks) {
        if (walk.block !== undefined && (first === undefined || walk.term < first.term)) first = walk
      }
      if (first === undefined) return
      if (this.#addLeaf(first.term, first.block!.postings(first.entry).bytes)) await this.#pause()
      if (!first.nextEntry()) await first.nextBlock()
    }
  }

  /** Writes the remaining blocks, the Bloom filter and the root, and fsyncs the file. Returns the number of blocks. */
  async finish(): Promise<number> {
    for (let height = 0; height < this.#open.length - 1; height++) this.#closeBlock(height)
    await this.#write()
    await this.file.write(this.#filter.encode(this.seed), this.#nextBlock * BLOCK_BYTES)
    const root = this.#open.at(-1)!
    root.seal(this.seed + ROOT_BLOCK)
    await this.file.write([root.bytes], ROOT_BLOCK * BLOCK_BYTES)
    await this.file.sync()
    return this.#nextBlock
  }

  /** Adds a leaf entry. Returns true if the time slice is used up. */
  #addLeaf(term: Term, postings: Buffer): boolean {
    this.#filter.add(term)
    this.#add(0, term, postings)
    return this.pace.spend(Cost.event + (Cost.block * postings.length) / BLOCK_BYTES)
  }

  #add(height: number, term: Term, postings: Buffer): void {
    this.#open[height] ??= TableBlock.empty(height)
    for (let rest = postings; ; this.#closeBlock(height)) {
      const taken = this.#open[height].add(term, rest)
      if (taken === rest.length) return
      rest = rest.subarray(taken)
    }
  }

  #closeBlock(height: number): void {
    const block = this.#open[height]!
    const number = this.#nextBlock++
    block.seal(this.seed + number)
    this.#unwritten.push(block.bytes)
    this.#open[height] = TableBlock.empty(height)
    const last = block.count - 1
    const child = encodePostings({ length: 1, token: () => block.lastToken(last), location: () => number })
    this.#add(height + 1, block.term(last), child)
  }

  async #pause(): Promise<void> {
    if (this.#unwritten.length >= BLOCKS_PER_WRITE) await this.#write()
    await this.pace.pause()
  }

  async #write(): Promise<void> {
    const blocks = this.#unwritten
    this.#unwritten = []
    if (blocks.length > 0) await this.file.write(blocks, (this.#nextBlock - blocks.length) * BLOCK_BYTES)
  }
}

/** Iterates over the entries of a table in order. */
class EntryWalk {
  /** The current block, or undefined at the end of the table. */
  block: TableBlock | undefined
  entry = 0
  term: Term = ''

  constructor(private readonly leaves: AsyncGenerator<TableBlock, undefined>) {}

  /** Advances to the next entry. Returns false at the end of the block. */
  nextEntry(): boolean {
    if (this.block === undefined || ++this.entry === this.block.count) return false
    this.term = this.block.term(this.entry)
    return true
  }

  async nextBlock(): Promise<void> {
    this.block = (await this.leaves.next()).value
    this.entry = -1
    this.nextEntry()
  }
}
