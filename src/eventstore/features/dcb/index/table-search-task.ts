import { cacheKey, type ReadTask, type TaskContext, type TaskFile } from '../../../../storage/index.js'
import { WorkCost } from '../../../core/pacing/time-slicer.js'
import type { Criteria } from '../../../core/tags/criteria.js'
import type { Term } from '../../../core/tags/terms.js'
import type { PostingList, PostingSource, SearchRange } from './posting-list.js'
import { PostingListSearch } from './posting-list-search.js'
import { BLOCK_BYTES, ROOT_BLOCK, type SSTableBlock, verifyBlock } from './sstable-block.js'

export interface TableSearchInput extends SearchRange {
  readonly criteria: Criteria
  /** `cacheId`, `seed` and `nextToken` of each file's table, in token order. No other table in the range has a match. */
  readonly tables: readonly number[]
  /** Whether to pause between time slices. Otherwise the search gives up after about half a millisecond of work. */
  readonly mayPause: boolean
}

export interface TableSearchOutput {
  bytes?: never
  /** The token and the location of each match. */
  readonly matches: number[]
  /** The number of tables that were searched before the search gave up, or all of them. */
  readonly searched: number
}

const NUMBERS_PER_TABLE = 3
const SLICE_COST = 2500
const UNPAUSED_COST_MAX = 10_000
const GAVE_UP = new Error('the search has exceeded its cost')

/** Searches SSTables for the first `limit` matches. */
export const tableSearchTask: ReadTask<TableSearchInput, TableSearchOutput> = {
  name: 'tags',
  async run({ criteria, tables, from, to, limit, mayPause }, context) {
    let budget = mayPause ? SLICE_COST : UNPAUSED_COST_MAX
    const slicer = {
      spend(cost: number) {
        budget -= cost
        return budget <= 0
      },
      pause() {
        budget = SLICE_COST
        return mayPause ? context.pause() : Promise.reject(GAVE_UP)
      }
    }
    const matches: number[] = []
    let searched = 0
    try {
      for (; searched < context.files.length && matches.length < 2 * limit; searched++) {
        const [cacheId, seed, nextToken] = tables.slice(NUMBERS_PER_TABLE * searched)
        const table = new TableReader(context, context.files[searched]!, cacheId!, seed!)
        const range = { from, to: Math.min(to, nextToken!), limit: limit - matches.length / 2 }
        for (const { token, location } of await new PostingListSearch(table, slicer).find(criteria, range))
          matches.push(token, location!)
      }
    } catch (error) {
      if (error !== GAVE_UP) throw error
    }
    return { matches, searched }
  }
}

/** Looks up posting lists in the B-tree of one SSTable. It caches only inner blocks, because there are too many leaves. */
class TableReader implements PostingSource {
  readonly cost = WorkCost.block

  constructor(
    private readonly context: TaskContext,
    private readonly file: TaskFile,
    private readonly cacheId: number,
    private readonly seed: number
  ) {}

  async postings(term: Term, from: number): Promise<PostingList | undefined> {
    for (let number = ROOT_BLOCK; ; ) {
      const block =
        this.context.cache.get<SSTableBlock>(cacheKey(this.cacheId, number)) ?? (await this.#load(number))
      const entry = block.find(term, from)
      if (entry === block.count) return undefined
      if (block.height === 0) return block.compare(entry, term) === 0 ? block.postings(entry) : undefined
      number = block.postings(entry).location(0)
    }
  }

  async #load(number: number): Promise<SSTableBlock> {
    const bytes = Buffer.allocUnsafe(BLOCK_BYTES)
    await this.file.read(bytes, number * BLOCK_BYTES)
    const block = verifyBlock(this.file, this.seed, number, bytes)
    if (block.height > 0) this.context.cache.set(cacheKey(this.cacheId, number), block.detached())
    return block
  }
}
