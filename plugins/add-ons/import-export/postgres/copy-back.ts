import type { ParsedArguments } from '../../../../src/cli/options.js'
import { counted } from '../../../../src/cli/progress.js'
import { formatList } from '../../../../src/kernel/index.js'
import type { CommandContext } from '../connections.js'
import { describeEvent, printable } from '../cut.js'
import type { LogEvent, TokenRange } from '../event-log.js'
import { schedulerStatus } from '../schedules.js'
import type { ServerLog } from '../server-log.js'
import { DatabaseError } from './database.js'
import { type EventRow, type RowFormat, toRow } from './event-row.js'
import { Migration } from './migration.js'
import { divergedError, type Sides } from './sides.js'
import { SwitchOver } from './switch-over.js'
import type { Transfer } from './transfer.js'

const LISTED_FIELDS_MAX = 20
const UNIQUE_VIOLATION = '23505'

/** Implements `myelin export --to postgres://…`, the way back. */
export function copyBack(args: ParsedArguments, command: CommandContext): Promise<undefined> {
  return Migration.run(args, command, 'postgres', async migration => {
    const context = args.nonEmpty('context', 'default')
    const sides = await migration.open(args.required('to'), context)
    const { log, sorter, head, table } = sides
    if (log === undefined)
      throw new Error(`Context ${context} does not exist, or this token may not see it. Check -c`)
    const shared = sorter.order.length
    const sequences = await table.findSequences(args.text('sequence'))
    const transfer = new WayBack(migration, sides, log, sequences)
    await transfer.checkTable(true)
    if (shared === 0 && sorter.order.length > 0)
      throw new Error(
        `Context ${context} has none of the table's events. Name the one that was imported with -c`
      )
    await new SwitchOver(migration, sides, transfer).checkContext()
    migration.say(
      `${context}: ${counted(head - shared, 'event')} that the table lacks, after ${counted(shared, 'event')} that it has.`
    )
    if (head > shared || args.has('follow')) await transfer.check({ from: shared, to: head })
    if (args.has('dry-run'))
      await migration.finishDryRun(sides, {
        shared: () => transfer.shared(),
        catchUp: () => transfer.rehearse()
      })
    else {
      await transfer.catchUp(false)
      await migration.finish(sides, transfer)
    }
    return { context, events: transfer.shared() - shared }
  })
}

/** Appends the events that only the context has to the table, with indexes above all others. */
class WayBack implements Transfer {
  #shared: number
  #highestDrawn: number | undefined
  /** The aggregates whose later events `--skip` has left in the table. */
  readonly #cutAggregates = new Set<string | null>()
  readonly #encryptedFields = new Set<string>()

  constructor(
    private readonly migration: Migration,
    private readonly sides: Sides,
    readonly log: ServerLog,
    private readonly sequences: readonly string[]
  ) {
    this.#shared = sides.sorter.order.length
  }

  shared(): number {
    return this.#shared
  }

  /** Throws if both sides have events of their own. Returns the context's next token. */
  async checkTable(isThorough: boolean): Promise<number> {
    const { sorter } = this.sides
    await sorter.findNewRows({ isThorough, ignoresProblems: true })
    const { to: head } = await this.log.range()
    if (head < this.#shared)
      throw new Error(
        `Events have disappeared from ${this.log.name}. Run the command again, which compares both sides`
      )
    if (head > this.#shared && sorter.order.length > this.#shared)
      throw await divergedError(this.sides, this.#shared)
    return head
  }

  /** Throws unless all events in the range can be written, before any is. */
  async check(range: TokenRange): Promise<void> {
    await this.#prepare()
    const progress = this.migration.progress(`Checking ${this.sides.context}`)
    for await (const events of this.log.read(range)) {
      this.#toRows(events)
      progress?.update(events.at(-1)!.token + 1 - range.from, range.to - range.from)
    }
    this.migration.say(
      `Their indexes start at ${this.#nextIndex()}, and advance the sequence ${formatList(this.sequences)}.`
    )
  }

  /** Gives the new events the indexes that they would get. */
  async rehearse(): Promise<number> {
    for (const { to } = await this.log.range(); this.#shared < to; this.#shared++)
      this.sides.sorter.order.push(this.#nextIndex())
    return 0
  }

  async catchUp(isThorough: boolean): Promise<number> {
    const { table, sorter, rows, rate, context } = this.sides
    const range = { from: this.#shared, to: await this.checkTable(isThorough) }
    if (range.to === range.from) return 0
    await this.#prepare()
    const progress = this.migration.progress(`Copying ${context}`)
    for await (const events of this.log.read(range)) {
      // A read resumes by token, even if the context has been restored meanwhile.
      await rows.checkUnchanged(this.log, { from: Math.max(0, this.#shared - 1), to: this.#shared })
      const firstIndex = this.#nextIndex()
      if (!(await this.#append(events, firstIndex)))
        throw new Error(
          `Somebody else has written to ${table.name}. Stop it, and run the command again, which compares both sides`
        )
      for (let i = 0; i < events.length; i++) sorter.order.push(firstIndex + i)
      this.#shared += events.length
      progress?.update(this.#shared - range.from, range.to - range.from)
      await rate.afterRows(events.length)
    }
    return range.to - range.from
  }

  async nextSteps(): Promise<string> {
    const pending = (await schedulerStatus(this.log.connection))?.pending ?? 0
    const steps = [
      'Deadlines that lived in memory are gone. Schedule them again.',
      pending > 0 &&
        `The context has ${counted(pending, 'scheduled event')}, which the table has no place for. Schedule them in the applications, and run "myelin schedules disarm -c ${this.sides.context}".`,
      'Rows that the table already had are unchanged. Repeat there any erasure or transformation that you have made in Myelin.'
    ]
    return [
      'The applications can start on PostgreSQL, with their former configuration.\n\nWhat remains for you:',
      ...steps.filter(Boolean).map(step => `  * ${step}`)
    ].join('\n')
  }

  /** Throws unless the table can be appended to. A run that finds no new events needs none of this. */
  async #prepare(): Promise<void> {
    if (this.#highestDrawn !== undefined) return
    const { table, sorter } = this.sides
    this.#checkWritable()
    if (!(await table.mayAppend(this.sequences)))
      throw new Error(
        `The user of ${table.database.name} needs the primary, and all privileges on ${table.table.name} and ${formatList(this.sequences)}`
      )
    const skipped = this.migration.args.list('skip').map(Number)
    for (const index of skipped.filter(index => sorter.order.known.has(index))) {
      const [row] = await table.rows([index], 1)
      if (!(row instanceof Error)) this.#cutAggregates.add(row!.aggregateId)
    }
    this.#highestDrawn = await table.highestDrawn(this.sequences)
  }

  /** Like `EventTable.append`. A later run compares these rows only by identifier, so they are verified before they commit. */
  async #append(events: readonly LogEvent[], firstIndex: number): Promise<boolean> {
    const { table, rows } = this.sides
    try {
      return await table.append(this.#toRows(events), {
        firstIndex,
        sequences: this.sequences,
        verify: stored => rows.verifyWritten(events, stored, this.#checkWritable())
      })
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error
      if (error.state !== UNIQUE_VIOLATION)
        throw new Error(`${error.message}. Run the command again to resume`)
      throw new Error(
        `${error.message}. One of the events ${events[0]!.token} to ${events.at(-1)!.token} has the identifier or the sequence number of another. "myelin export --since ${events[0]!.token}" shows them. The events before them are stored`
      )
    }
  }

  /** An index is never used again, even if its row has been deleted, because a processor may have passed it. */
  #nextIndex(): number {
    return Math.max(this.#highestDrawn ?? 0, this.sides.sorter.order.known.max) + 1
  }

  #toRows(events: readonly LogEvent[]): EventRow[] {
    const format = this.#checkWritable()
    this.#warnOfEncryptedFields(events)
    return events.map(event => {
      const refusal = (reason: string, advice: string) =>
        new Error(
          `An event of ${this.log.name} cannot go back, because ${printable(reason)}:\n${describeEvent(event)}\n${advice}`
        )
      let row: EventRow
      try {
        row = toRow(event, format)
      } catch (error) {
        throw refusal((error as Error).message, 'The applications have to stay on Myelin')
      }
      if (row.aggregateType === null || !this.#cutAggregates.has(row.aggregateId)) return row
      throw refusal(
        'the table has other events of its aggregate, which --skip has left out',
        'Save those rows, and delete them'
      )
    })
  }

  #checkWritable(): RowFormat {
    const { table, format } = this.sides
    if (format === undefined)
      throw new Error(`The rows of ${table.name} do not tell their serializer. Name it with --serializer`)
    if (this.sequences.length === 0)
      throw new Error(`Found no sequence that supplies the indexes of ${table.name}. Name it with --sequence`)
    return format
  }

  #warnOfEncryptedFields(events: readonly LogEvent[]): void {
    const known = this.#encryptedFields
    const before = known.size
    for (const { encrypted = [] } of events)
      for (const path of encrypted) if (known.size < LISTED_FIELDS_MAX) known.add(path)
    if (known.size > before)
      this.migration.say(
        `Warning: fields that Myelin stores encrypted are written to the table in clear, where no shredding reaches them: ${printable([...known].slice(before).join(', '))}`
      )
  }
}
