import { setTimeout as delay } from 'node:timers/promises'
import type { Progress } from '../../../../src/cli/progress.js'
import type { EventLog } from '../event-log.js'
import { idOf } from './event-row.js'
import type { EventTable, RowKey } from './event-table.js'
import { type IndexRange, IndexSet } from './index-set.js'
import type { ReadRate } from './read-rate.js'
import { RowOrder } from './row-order.js'
import { RowProblems } from './row-problems.js'

/** Rows that commit late are almost always this close to the highest index. The framework's processors look no further back. */
const RECENT_INDEXES = 10_000
const FAULT_INTERVAL_MS = 200
/** Looking into a hole takes the database about as long as counting this many rows. */
const ROWS_PER_PROBE = 30

export const SORTER_LIMITS = {
  pageRowsMax: 5000,
  /** How many rows may wait in memory for an earlier event, or for their own event in the context. */
  waitingRowsMax: 200_000,
  /** How long a missing event may take to commit after its successor. */
  commitMsMax: 10_000
}

type Table = Pick<EventTable, 'keysIn' | 'summarize' | 'idsAfter' | 'hasWriters'>

/**
 * Gives the rows of a table their tokens. Rows are taken in the order of their indexes, as they become visible, except that a row waits
 * for the previous event of its aggregate. So the order depends on timing, and the context is its only record (ADR 76).
 */
export class RowSorter {
  readonly order = new RowOrder()
  /** The number of rows that `--skip` has left out. */
  skippedRows = 0
  /** Whether a search has seen an aggregate whose sequence numbers the table counts from 1. */
  hasRenumbered = false
  /** The number of rows that the last search has seen, but could not give a token yet. */
  waitingRows = 0
  readonly #skipped = new IndexSet()

  /** @param skip The indexes of the rows to leave out, together with the later events of their aggregates. */
  constructor(
    private readonly table: Table,
    private readonly rate: ReadRate,
    private readonly skip: ReadonlySet<number>,
    private readonly limits = SORTER_LIMITS
  ) {}

  /** Takes over the order of a context's first `count` events, up to the first one that the table lacks. Call it before `findNewRows`. */
  async adopt(context: EventLog, count: number, progress?: Progress): Promise<void> {
    const { pageRowsMax, waitingRowsMax } = this.limits
    // Not every table has an index of identifiers. But no row is far ahead of its place, so one pass over both sides finds them all.
    const unmatched = new Map<string, number[]>()
    let after: number | undefined = Number.MIN_SAFE_INTEGER
    for await (const events of context.skim({ from: 0, to: count })) {
      for (const event of events) {
        const id = idOf(event)
        while (!unmatched.has(id) && after !== undefined && unmatched.size < waitingRowsMax) {
          const rows: [number, string][] = await this.table.idsAfter(after, pageRowsMax)
          for (const [index, eventId] of rows)
            unmatched.set(eventId, [...(unmatched.get(eventId) ?? []), index])
          after = rows.at(-1)?.[0]
          await this.rate.afterKeys(rows.length)
        }
        const indexes = unmatched.get(id)
        if (indexes === undefined) return
        this.order.push(indexes.shift()!)
        if (indexes.length === 0) unmatched.delete(id)
      }
      progress?.update(this.order.length, count)
    }
  }

  /**
   * Gives tokens to the rows that have none, and returns the problems of those that cannot get one.
   *
   * @param options.isThorough Looks into every hole among the indexes, instead of only the recent ones. No hole is ever final: an idle
   * instance with Hibernate 6 may use the indexes that it has reserved days later.
   * @param options.ignoresProblems Gives such rows tokens too, so that a dry run can go on.
   */
  async findNewRows(options: {
    isThorough: boolean
    ignoresProblems?: boolean
    progress?: Progress | undefined
  }): Promise<RowProblems> {
    const lowest = Number.MIN_SAFE_INTEGER
    const start = options.isThorough ? lowest : Math.max(lowest, this.order.known.max - RECENT_INDEXES)
    let deadlineMs: number | undefined
    for (let isLastTry = options.ignoresProblems === true; ;) {
      const before = this.order.length
      const { problems, hasOverflowed } = await this.#search(start, options)
      if (problems.count === 0) {
        // Rows that did not fit in memory are holes, which another search finds.
        if (!hasOverflowed || this.order.length === before) return problems
      } else if (isLastTry) return problems
      else {
        deadlineMs ??= performance.now() + this.limits.commitMsMax
        isLastTry = !(await this.table.hasWriters()) || performance.now() >= deadlineMs
        if (!isLastTry) await delay(FAULT_INTERVAL_MS)
      }
    }
  }

  async #search(
    start: number,
    { ignoresProblems, progress }: { ignoresProblems?: boolean; progress?: Progress | undefined }
  ): Promise<{ problems: RowProblems; hasOverflowed: boolean }> {
    const { known } = this.order
    const problems = new RowProblems()
    const successors = new Map<number, number>()
    let unremembered = 0
    for await (const keys of this.#unknownRows(start)) {
      for (const { index, predecessor, fault, startsAtOne } of keys) {
        this.hasRenumbered ||= startsAtOne === true
        const isSkipped =
          this.skip.has(index) || (predecessor !== undefined && this.#skipped.has(predecessor))
        if (fault !== undefined && !isSkipped) {
          problems.add(index, fault)
          if (!ignoresProblems) continue
        }
        if (isSkipped || predecessor === undefined || known.has(predecessor))
          this.#place(index, isSkipped, successors)
        else if (successors.size < this.limits.waitingRowsMax) successors.set(predecessor, index)
        else unremembered++
      }
      progress?.update(this.order.length)
    }
    this.waitingRows = successors.size + unremembered
    return { problems, hasOverflowed: unremembered > 0 }
  }

  /** Places a row, and then the later events of its aggregate that have waited for it. */
  #place(first: number, isSkipped: boolean, successors: Map<number, number>): void {
    for (let index: number | undefined = first; index !== undefined;) {
      if (isSkipped) {
        this.order.known.add(index)
        this.#skipped.add(index)
        this.skippedRows++
      } else this.order.push(index)
      const successor = successors.get(index)
      successors.delete(index)
      index = successor
    }
  }

  /** Where holes are dense, as with a shared sequence, counting the rows between them is faster. The sum exposes a row that replaces one. */
  async #areEmptyByCount(holes: readonly IndexRange[]): Promise<boolean> {
    const [first, last] = [holes[0]![0], holes.at(-1)![1]]
    if (!Number.isSafeInteger((last - first) ** 2)) return false
    let [count, sum] = [0, 0]
    for (let i = 1; i < holes.length; i++) {
      const [from, to] = [holes[i - 1]![1] + 1 - first, holes[i]![0] - 1 - first]
      count += to - from + 1
      sum += ((from + to) * (to - from + 1)) / 2
    }
    if (count > ROWS_PER_PROBE * holes.length) return false
    const [actualCount, actualSum] = await this.table.summarize([first, last])
    return actualCount === count && actualSum === sum
  }

  async *#unknownRows(start: number): AsyncGenerator<RowKey[]> {
    const { pageRowsMax } = this.limits
    for (let next = start; next <= Number.MAX_SAFE_INTEGER;) {
      const holes = this.order.known.holes(next, pageRowsMax)
      const keys = (await this.#areEmptyByCount(holes)) ? [] : await this.table.keysIn(holes, pageRowsMax)
      next = 1 + (keys.length === pageRowsMax ? keys.at(-1)!.index : holes.at(-1)![1])
      yield keys
      await this.rate.afterKeys(keys.length)
    }
  }
}
