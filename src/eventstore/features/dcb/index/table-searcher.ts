import type { ReadCache, RunJob } from '../../../../storage/index.js'
import { type TimeSlicer, WorkCost } from '../../../core/read/time-slicer.js'
import { type Criteria, matchesCriteria, termCount } from '../../../core/tags/criteria.js'
import { type IndexMatch, type Page, type SearchRange, searchedRangeEnd } from './posting-list.js'
import { pruneCriteria } from './posting-list-search.js'
import type { SSTable } from './sstable.js'
import { tableSearchTask } from './table-search-task.js'

/** A short job gives up after about half a millisecond of work. */
const SHORT_JOB_COST_MAX = 10_000
const TABLES_PER_JOB_MAX = 32
/** Criteria are cloned for each job. Above this many terms, that would cost the main thread more than the job saves. */
const CLONED_TERMS_MAX = 256

/** The tables that one job searches, and the token before which no other table has a match. */
interface Candidates {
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
    private readonly cache: ReadCache,
    private readonly currentTables: () => readonly SSTable[]
  ) {
    this.#owner = cache.newId()
  }

  /**
   * Searches one or more tables from `range.from` on. The page may be empty and end at `from` if the tables have changed meanwhile. Throws
   * `UnusableTableError` if a table is corrupt or has been closed.
   */
  async search(criteria: Criteria, range: SearchRange, slicer: TimeSlicer): Promise<Page> {
    const { tables, end } = this.#candidates(criteria, range, slicer)
    if (slicer.isSpent) await slicer.pause()
    if (tables.length === 0) return { found: [], next: end }
    const request = { criteria, range, slicer }
    if (slicer.isForClient && !slicer.hasPermit && termCount(criteria) <= CLONED_TERMS_MAX) {
      const page = await this.#schedule('short', run =>
        search(run, request, { tables, end }, SHORT_JOB_COST_MAX)
      )
      if (page !== undefined) return page
      await slicer.pause()
    }
    const [table] = tables as [SSTable]
    const first = { tables: [table], end: Math.min(table.nextToken, end) }
    const long = { ...request, criteria: pruneCriteria(table, criteria) }
    // Work that blocks the log must not queue behind clients, and a large query would hold its permit for long while it runs in process.
    const isInWorker = slicer.isForClient && termCount(long.criteria) <= CLONED_TERMS_MAX
    if (isInWorker && !slicer.hasPermit) await slicer.pause()
    const searching = isInWorker
      ? this.#schedule('search', run => search(run, long, first))
      : search(job => this.cache.scheduler.runInProcess(job), long, first)
    return (await searching)!
  }

  #schedule<T>(kind: 'short' | 'search', prepare: (run: RunJob) => Promise<T>): Promise<T> {
    return this.cache.scheduler.schedule(kind, this.#owner, prepare)
  }

  /** Consults the Bloom filters until the time slice ends. Large criteria get only one candidate, because they are searched table by table. */
  #candidates(criteria: Criteria, { from, to }: SearchRange, slicer: TimeSlicer): Candidates {
    const terms = termCount(criteria)
    const tablesMax =
      slicer.isForClient && !slicer.hasPermit && terms <= CLONED_TERMS_MAX ? TABLES_PER_JOB_MAX : 1
    const tables: SSTable[] = []
    let end = from
    for (const table of this.currentTables()) {
      if (table.nextToken <= from) continue
      if (matchesCriteria(criteria, term => table.mayContain(term))) tables.push(table)
      end = Math.min(to, table.nextToken)
      if (slicer.spend(WorkCost.term * terms) || end === to || tables.length === tablesMax) break
    }
    return { tables, end }
  }
}

/** Runs one job. Returns undefined if it has given up on its first table. */
async function search(
  run: RunJob,
  { criteria, range, slicer }: { criteria: Criteria; range: SearchRange; slicer: TimeSlicer },
  { tables, end }: Candidates,
  costMax?: number
): Promise<Page | undefined> {
  const numbers: number[] = []
  for (const { cacheId, seed, nextToken } of tables) numbers.push(cacheId, seed, nextToken)
  const input = { criteria, tables: numbers, ...range }
  const control = {
    pause: () => slicer.pause(),
    isCancelled: () => slicer.isCancelled || tables.some(table => table.isClosed)
  }
  const job = costMax === undefined ? { input, control } : { input: { ...input, costMax } }
  const running = run({ task: tableSearchTask, files: tables, ...job })
  for (const table of tables) table.pinFor(running)
  const { matches, searched } = await running
  if (searched === 0) return undefined
  const found: IndexMatch[] = []
  for (let i = 0; i < matches.length; i += 2) found.push({ token: matches[i]!, location: matches[i + 1]! })
  const to = tables[searched]?.firstToken ?? end
  return { found, next: searchedRangeEnd(found, { ...range, to }) }
}
