import {
  cacheKey,
  GUESS_BYTES,
  packEvents,
  type ReadTask,
  readPoints,
  type TaskContext,
  type TaskFile
} from '../../../../storage/index.js'
import { WorkCost } from '../../../core/pacing/time-slicer.js'
import type { Criteria } from '../../../core/tags/criteria.js'
import type { Term } from '../../../core/tags/terms.js'
import {
  decodeFileOffset,
  decodeSizeUpperBound,
  type IndexMatch,
  type PostingList,
  type PostingSource,
  packMatches,
  type SearchRange
} from './posting-list.js'
import { PostingListSearch } from './posting-list-search.js'
import { BLOCK_BYTES, ROOT_BLOCK, type SSTableBlock, verifyBlock } from './sstable-block.js'

export interface TableSearchInput extends SearchRange {
  readonly criteria: Criteria
  /** `cacheId`, `seed` and `nextToken` of each table, in token order. No other table in the range has a match. */
  readonly tables: readonly number[]
  /** Describes the segments, which follow the tables in the job's files. See `JobReader.withFiles`. */
  readonly bounds: readonly number[]
  /** Whether to pause between time slices. Otherwise the search gives up after about half a millisecond of work. */
  readonly mayPause: boolean
}

export interface TableSearchOutput {
  /** The events of the leading matches. See `packEvents`. */
  bytes?: Buffer | undefined
  /** See `packMatches`. */
  readonly matches: number[]
  /** The number of tables that were searched before the search gave up, or all of them. */
  readonly searched: number
}

const NUMBERS_PER_FILE = 3
const PREFETCHED_EVENTS_MAX = 64
const PREFETCHED_BYTES_MAX = 256 * 1024
const SLICE_COST = 2500
const UNPAUSED_COST_MAX = 10_000
const GAVE_UP = new Error('the search has exceeded its cost')

/** Searches SSTables for the first `limit` matches. */
export const tableSearchTask: ReadTask<TableSearchInput, TableSearchOutput> = {
  name: 'tags',
  async run({ criteria, tables, bounds, from, to, limit, mayPause }, context) {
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
    const tableCount = tables.length / NUMBERS_PER_FILE
    const found: IndexMatch[] = []
    let searched = 0
    try {
      for (; searched < tableCount && found.length < limit; searched++) {
        const [cacheId, seed, nextToken] = tables.slice(NUMBERS_PER_FILE * searched)
        const table = new TableReader(context, context.files[searched]!, cacheId!, seed!)
        const range = { from, to: Math.min(to, nextToken!), limit: limit - found.length }
        found.push(...(await new PostingListSearch(table, slicer).find(criteria, range)))
      }
    } catch (error) {
      if (error !== GAVE_UP) throw error
    }
    const bytes = await prefetch(found, bounds, context.files.slice(tableCount), context)
    return { matches: packMatches(found), searched, bytes }
  }
}

/** Reads the events of the leading matches, as far as they are small and in these segments. That saves a source its second job. */
function prefetch(
  matches: readonly IndexMatch[],
  bounds: readonly number[],
  segments: readonly TaskFile[],
  { allocate }: TaskContext
): Promise<Buffer | undefined> | undefined {
  if (matches.length > PREFETCHED_EVENTS_MAX) return undefined
  const files: TaskFile[] = []
  const positions: number[] = []
  const groupEnds: number[] = []
  const dataEnds: number[] = []
  let guessBytes = 0
  for (const [i, file] of segments.entries()) {
    const [firstToken, nextToken, dataEnd] = bounds.slice(NUMBERS_PER_FILE * i, NUMBERS_PER_FILE * (i + 1))
    while (positions.length < matches.length) {
      const { token, location } = matches[positions.length]!
      if (token < firstToken! || token >= nextToken! || decodeSizeUpperBound(location!) > GUESS_BYTES) break
      positions.push(decodeFileOffset(location!))
      guessBytes = Math.max(guessBytes, decodeSizeUpperBound(location!))
    }
    if (positions.length === (groupEnds.at(-1) ?? 0)) continue
    files.push(file)
    groupEnds.push(positions.length)
    dataEnds.push(dataEnd!)
  }
  if (files.length === 0) return undefined
  const plan = { positions, groupEnds, dataEnds, guessBytes, bytesMax: PREFETCHED_BYTES_MAX }
  // If an event is corrupt or not written yet, the read that needs it deals with that.
  return readPoints(plan, { files, allocate }).then(packEvents, () => undefined)
}

/** Looks up posting lists in the B-tree of one SSTable. It caches only inner blocks, because there are too many leaves. */
class TableReader implements PostingSource {
  readonly cost = WorkCost.block
  /** A search usually returns to the same leaf, only to find that the posting list ends there. */
  #last: { readonly number: number; readonly leaf: SSTableBlock } | undefined

  constructor(
    private readonly context: TaskContext,
    private readonly file: TaskFile,
    private readonly cacheId: number,
    private readonly seed: number
  ) {}

  /** Returns a promise only if a read has to wait. */
  postings(term: Term, from: number): PostingList | undefined | Promise<PostingList | undefined> {
    const leaf = this.#last?.leaf
    const entry = leaf?.find(term, from) ?? 0
    // If the leaf has entries on both sides of the target, the tree would lead to it again.
    if (leaf !== undefined && entry > 0 && entry < leaf.count) return postingsAt(leaf, entry, term)
    return this.#descend(this.#block(ROOT_BLOCK), term, from)
  }

  #descend(
    block: SSTableBlock | Promise<SSTableBlock>,
    term: Term,
    from: number
  ): PostingList | undefined | Promise<PostingList | undefined> {
    if (block instanceof Promise) return block.then(read => this.#descend(read, term, from))
    const entry = block.find(term, from)
    if (entry === block.count) return undefined
    if (block.height === 0) return postingsAt(block, entry, term)
    return this.#descend(this.#block(block.postings(entry).location(0)), term, from)
  }

  #block(number: number): SSTableBlock | Promise<SSTableBlock> {
    if (number === this.#last?.number) return this.#last.leaf
    const cached = this.context.cache.get<SSTableBlock>(cacheKey(this.cacheId, number))
    if (cached !== undefined) return cached
    const bytes = Buffer.allocUnsafe(BLOCK_BYTES)
    const reading = this.file.read(bytes, number * BLOCK_BYTES)
    return reading === undefined ? this.#keep(number, bytes) : reading.then(() => this.#keep(number, bytes))
  }

  #keep(number: number, bytes: Buffer): SSTableBlock {
    const block = verifyBlock(this.file, this.seed, number, bytes)
    if (block.height > 0) this.context.cache.set(cacheKey(this.cacheId, number), block.detached())
    else this.#last = { number, leaf: block }
    return block
  }
}

function postingsAt(leaf: SSTableBlock, entry: number, term: Term): PostingList | undefined {
  return leaf.compare(entry, term) === 0 ? leaf.postings(entry) : undefined
}
