import { isDeepStrictEqual } from 'node:util'
import type { Progress } from '../../../../src/cli/progress.js'
import { isSameEvent, type Pair, readPairs } from '../compare.js'
import {
  BATCH_BYTES_MAX,
  BATCH_EVENTS_MAX,
  type EventLog,
  type LogEvent,
  type TokenRange
} from '../event-log.js'
import { type EventRow, idOf, type RowFormat, toEvent, toRow } from './event-row.js'
import type { EventTable } from './event-table.js'
import type { Serializer } from './metadata.js'
import type { ReadRate } from './read-rate.js'
import type { RowOrder } from './row-order.js'
import { RowProblems, SKIP_CHOICE } from './row-problems.js'

/** Presents the rows that have tokens as the events of a classic context. */
export class TableLog implements EventLog {
  readonly isDcb = false
  readonly warnings = []
  /** It shrinks after large rows, because the rest of a page that exceeds the bytes of a batch is read in vain. */
  #pageRows = BATCH_EVENTS_MAX

  /** @param serializer The one that the user has named, if any. */
  constructor(
    private readonly table: EventTable,
    private readonly order: RowOrder,
    private readonly rate: ReadRate,
    private readonly serializer: Serializer | undefined
  ) {}

  get name(): string {
    return this.table.name
  }

  async range(): Promise<TokenRange> {
    return { from: 0, to: this.order.length }
  }

  async *read(range: TokenRange): AsyncGenerator<readonly LogEvent[]> {
    const problems = new RowProblems()
    for await (const events of this.readValid(range, problems)) {
      if (problems.count > 0) throw new Error(await problems.describe(this.table))
      yield events
    }
  }

  /** Like `read`, but leaves out the rows that cannot be imported, and adds them to `problems`. */
  async *readValid({ from, to }: TokenRange, problems: RowProblems): AsyncGenerator<LogEvent[]> {
    // The database reads the next page while this one is converted and stored.
    const readAhead = (token: number) => {
      const page = token < to ? this.#readPage(token, to) : undefined
      page?.catch(() => {})
      return page
    }
    for (let token = from, page = readAhead(from); page !== undefined;) {
      const { indexes, rows } = await page
      page = readAhead(token + rows.length)
      const events: LogEvent[] = []
      for (const [i, row] of rows.entries())
        try {
          if (row instanceof Error) throw row
          events.push(this.#toEvent(row, token + i))
        } catch (error) {
          problems.add(indexes[i]!, error as Error)
        }
      token += rows.length
      yield events
    }
  }

  skim(range: TokenRange): AsyncIterable<readonly LogEvent[]> {
    return this.read(range)
  }

  async seek(): Promise<number> {
    return 0
  }

  async isCostlyToRead(): Promise<boolean> {
    return true
  }

  adviseOnRefusal(token: number): string {
    const [index] = this.order.indexesOf({ from: token, to: token + 1 })
    return `It is the row with the index ${index}. ${SKIP_CHOICE}`
  }

  /** Another run may have chosen another order, so only a new run can tell whether the sides have diverged. */
  async describeDivergence(): Promise<string> {
    return 'Stop whatever else writes there, and run the command again, which compares both sides'
  }

  /** Throws unless the context has the events of the rows in this range. */
  async verify(
    context: EventLog,
    range: TokenRange,
    format: RowFormat | undefined,
    progress?: Progress
  ): Promise<void> {
    for await (const pairs of readPairs(this, context, range)) {
      const different = pairs.find(pair => !this.#agree(pair, format))
      if (different !== undefined) {
        const { token } = different.source
        throw new Error(
          `Verification failed: event ${token} of ${context.name} differs from the row with the index ${this.order.indexesOf({ from: token, to: token + 1 })} in ${this.name}. One of them has been changed since it was copied. Do not switch over, and keep both sides. To make a new copy, choose a new context with -c`
        )
      }
      progress?.update(pairs.at(-1)!.source.token + 1 - range.from, range.to - range.from)
    }
  }

  /** Throws unless each row has the content of the event that it was written for. */
  verifyWritten(events: readonly LogEvent[], rows: readonly EventRow[], format: RowFormat): void {
    const different = events.find(
      (target, i) => !this.#agree({ source: this.#toEvent(rows[i]!, target.token), target }, format)
    )
    if (different !== undefined)
      throw new Error(
        `Verification failed: ${this.name} does not store event ${different.token} as it was written, perhaps because of a trigger. The events before ${events[0]!.token} are stored. Remove the cause, and run the command again`
      )
  }

  /** Throws unless the rows of these tokens still have the identifiers that the context has. */
  async checkUnchanged(context: EventLog, range: TokenRange): Promise<void> {
    for await (const events of context.skim(range)) {
      const from = events[0]!.token
      const ids = await this.table.idsOf(this.order.indexesOf({ from, to: from + events.length }))
      const different = events.find((event, i) => idOf(event) !== ids[i])
      if (different !== undefined)
        throw new Error(
          `The ${this.name} and ${context.name} no longer have the same event ${different.token}, perhaps because of a failover or a restore. Run the command again, which compares both sides`
        )
    }
  }

  #toEvent(row: EventRow, token: number): LogEvent {
    return { token, api: 'aggregate', bytes: toEvent(row, this.serializer), tags: undefined }
  }

  #agree(pair: Pair, format: RowFormat | undefined): boolean {
    return isSameEvent(pair) || (format !== undefined && this.#wasCopiedBack(pair, format))
  }

  /** A row can lack what its event had, such as the type of a UUID in the metadata of plain Jackson. */
  #wasCopiedBack({ source, target }: Pair, format: RowFormat): boolean {
    try {
      const row = toRow(target, format)
      const { payload } = toRow(source, format)
      // A column of the type `jsonb` keeps neither white space nor the order of members.
      const isRewritten =
        this.table.table.columns.payload.type === 'jsonb' &&
        isDeepStrictEqual(JSON.parse(String(payload)), JSON.parse(String(row.payload)))
      const bytes = toEvent(isRewritten ? { ...row, payload } : row, this.serializer)
      return isSameEvent({ source, target: { ...source, bytes } })
    } catch {
      return false
    }
  }

  async #readPage(from: number, end: number): Promise<{ indexes: number[]; rows: (EventRow | Error)[] }> {
    const indexes = this.order.indexesOf({
      from,
      to: Math.min(end, from + Math.min(this.#pageRows, this.rate.batchRowsMax))
    })
    const rows = await this.table.rows(indexes, BATCH_BYTES_MAX)
    this.#pageRows = Math.min(BATCH_EVENTS_MAX, rowsThatFit(rows))
    await this.rate.afterRows(rows.length)
    return { indexes, rows }
  }
}

/** Estimates how many rows like these fit in a batch, with a margin for their variation. */
function rowsThatFit(rows: readonly (EventRow | Error)[]): number {
  let bytes = 1
  for (const row of rows)
    if (!(row instanceof Error)) bytes += (row.payload?.length ?? 0) + (row.metadata?.length ?? 0)
  return Math.ceil((0.9 * BATCH_BYTES_MAX * rows.length) / bytes)
}
