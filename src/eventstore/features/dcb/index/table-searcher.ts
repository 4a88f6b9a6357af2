import type { EventSegments, JobControl, JobFile, ReadResources, RunJob } from '../../../../storage/index.js'
import { type TimeSlicer, WorkCost } from '../../../core/pacing/time-slicer.js'
import { type Criteria, matchesCriteria, termCount } from '../../../core/tags/criteria.js'
import {
  decodeFileOffset,
  type Page,
  type SearchRange,
  searchedRangeEnd,
  unpackMatches
} from './posting-list.js'
import { pruneCriteria } from './posting-list-search.js'
import type { SSTable } from './sstable.js'
import { tableSearchTask } from './table-search-task.js'

const TABLES_PER_JOB_MAX = 32
/** Criteria are cloned for each job. Above this many terms, that would cost the main thread more than the job saves. */
const CLONED_TERMS_MAX = 256

/** What one job searches: its tables, and the token before which no other table has a match. */
interface TableQuery {
  readonly criteria: Criteria
  readonly range: SearchRange
  readonly tables: readonly SSTable[]
  readonly end: number
}

/**
 * Turns searches of SSTables into jobs for the read workers. The Bloom filters are in memory, so a search that they rule out needs no job.
 * Most others finish in one short job. If that gives up on its first table, the table gets a job of its own, which runs in time slices.
 */
export class TableSearcher {
  readonly #owner: number

  constructor(
    private readonly resources: Pick<ReadResources, 'readScheduler' | 'cache'>,
    private readonly segments: EventSegments,
    private readonly currentTables: () => readonly SSTable[],
    /** Called for each search that includes a table without a filter. */
    private readonly onUnfiltered: () => void
  ) {
    this.#owner = resources.readScheduler.newOwner()
  }

  /**
   * Searches one or more tables. The first must cover `range.from`. With `prefetches`, a job that finds only a few events also reads them
   * into the cache. Throws `UnusableTableError` if a table is corrupt or has been closed.
   */
  async search(
    criteria: Criteria,
    range: SearchRange,
    slicer: TimeSlicer,
    prefetches = false
  ): Promise<Page> {
    const { readScheduler, cache } = this.resources
    const isShort = slicer.isForClient && !slicer.hasPermit && termCount(criteria) <= CLONED_TERMS_MAX
    const query = this.#plan(criteria, range, slicer, isShort ? TABLES_PER_JOB_MAX : 1)
    if (slicer.isSpent) await slicer.pause()
    if (query.tables.length === 0) return { found: [], next: query.end }
    if (!query.tables.every(table => table.hasFilter)) this.onUnfiltered()
    const ranges = prefetches && cache.shared.bytesMax > 0 ? query.tables : []
    const page =
      isShort &&
      (await readScheduler.schedule('short', this.#owner, run =>
        this.segments.jobs.withFiles(ranges, (files, bounds) => this.#run(run, query, { files, bounds }))
      ))
    return page || this.#searchFirstTable(query, slicer)
  }

  /** Consults the Bloom filters until the time slice ends. */
  #plan(criteria: Criteria, range: SearchRange, slicer: TimeSlicer, tablesMax: number): TableQuery {
    const filterCost = WorkCost.term * termCount(criteria)
    const tables: SSTable[] = []
    let end = range.from
    for (const table of this.currentTables()) {
      if (table.nextToken <= range.from) continue
      if (matchesCriteria(criteria, term => table.mayContain(term))) tables.push(table)
      end = Math.min(range.to, table.nextToken)
      if (slicer.spend(filterCost) || end === range.to || tables.length === tablesMax) break
    }
    return { criteria, range, tables, end }
  }

  async #searchFirstTable({ criteria, range, tables, end }: TableQuery, slicer: TimeSlicer): Promise<Page> {
    const scheduler = this.resources.readScheduler
    const table = tables[0]!
    const query = {
      criteria: pruneCriteria(table, criteria),
      range,
      tables: [table],
      end: Math.min(table.nextToken, end)
    }
    const control = { pause: () => slicer.pause(), isCancelled: () => slicer.isCancelled || table.isClosed }
    // Work that blocks the log must not queue behind the jobs of clients.
    if (!slicer.isForClient || termCount(query.criteria) > CLONED_TERMS_MAX)
      return (await this.#run(job => scheduler.runInProcess(job), query, { control }))!
    // The permit limits the long jobs of a context.
    if (!slicer.hasPermit) await slicer.pause()
    return (await scheduler.schedule('search', this.#owner, run => this.#run(run, query, { control })))!
  }

  /** Runs one job. Without `control`, it cannot pause, and returns undefined if its first table alone takes too long. */
  async #run(
    run: RunJob,
    { criteria, range, tables, end }: TableQuery,
    { control, files = [], bounds = [] }: { control?: JobControl; files?: JobFile[]; bounds?: number[] }
  ): Promise<Page | undefined> {
    const { from, to, limit } = range
    const { cache } = this.resources
    const { generation } = cache
    const numbers: number[] = []
    for (const { cacheId, seed, nextToken } of tables) numbers.push(cacheId, seed, nextToken)
    const input = { criteria, tables: numbers, bounds, from, to, limit, mayPause: control !== undefined }
    const running = run({ task: tableSearchTask, input, files: [...tables, ...files], control, cache })
    for (const table of tables) table.pinFor(running)
    const { matches, searched, bytes } = await running
    if (searched === 0) return undefined
    const found = unpackMatches(matches)
    if (bytes !== undefined) {
      const positions = found.map(({ location }) => decodeFileOffset(location!))
      this.segments.cached.add(
        bytes,
        { segmentTokens: found.map(({ token }) => token), positions },
        generation,
        0
      )
    }
    return { found, next: searchedRangeEnd(found, { from, to: tables[searched]?.firstToken ?? end, limit }) }
  }
}
