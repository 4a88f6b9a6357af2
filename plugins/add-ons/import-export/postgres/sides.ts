import type { ContextJson } from '../../../../src/api/index.js'
import { type ParsedArguments, UsageError } from '../../../../src/cli/options.js'
import { counted, formatCount, type Progress } from '../../../../src/cli/progress.js'
import { formatList } from '../../../../src/kernel/index.js'
import { listEvents } from '../compare.js'
import type { CommandContext, Connections } from '../connections.js'
import { describeEvent } from '../cut.js'
import { readAll } from '../event-log.js'
import { ServerLog } from '../server-log.js'
import { Catalog } from './catalog.js'
import type { Database } from './database.js'
import type { RowFormat } from './event-row.js'
import { EventTable } from './event-table.js'
import { findTokenStores, type SearchedDatabase } from './find-token-stores.js'
import type { Destination } from './kept-tokens.js'
import { detectSerializer, SERIALIZERS, type Serializer } from './metadata.js'
import { ReadRate } from './read-rate.js'
import { RowSorter } from './row-sorter.js'
import { TableLog } from './table-log.js'
import type { TokenStore } from './token-store.js'

const LISTED_ROWS_MAX = 20
const SELECTED_ROWS_MAX = 1000
const SAMPLED_ROWS = 1000
const SAMPLED_BYTES_MAX = 4 * 1024 * 1024

/** The running command. */
export interface Invocation {
  readonly args: ParsedArguments
  readonly command: CommandContext
  readonly connections: Connections
  readonly signal: AbortSignal
  readonly destination: Destination
  say(...lines: readonly string[]): void
  progress(label: string): Progress | undefined
}

/** A table and a context, and what connects them. */
export interface Sides {
  readonly table: EventTable
  /** `Database.identify` of the table's database, before any row was read. */
  readonly identity: string
  /** The table's rows as events. */
  readonly rows: TableLog
  /** Undefined if the table has no rows that tell, and the user has not named a serializer. */
  readonly format: RowFormat | undefined
  readonly stores: readonly TokenStore[]
  readonly context: string
  /** Undefined if the context does not exist. */
  readonly log: ServerLog | undefined
  /** The context's next token when it was opened. */
  readonly head: number
  /** Has the order of the events that both sides share. */
  readonly sorter: RowSorter
  readonly rate: ReadRate
}

/** @param databases That of the events, and then those of `--token-store`. */
export async function openSides(
  migration: Invocation,
  databases: readonly Database[],
  context: string
): Promise<Sides> {
  const { args, command, connections, signal } = migration
  const { named, skip, rowsPerSecond } = readOptions(args)
  const identity = await databases[0]!.identify()
  const description = (await command.server.get<ContextJson[]>('/v1/public/context')).find(
    other => other.context === context
  )
  const log =
    description && new ServerLog(await connections.toServer(context), description.dcbContext === true)
  const searched: SearchedDatabase[] = []
  for (const database of databases)
    searched.push({ database, catalog: await Catalog.read(database, args.map('column')) })
  const table = await EventTable.find(databases[0]!, searched[0]!.catalog, args.text('table'))
  const serializer = named ?? (await sampleSerializer(table))
  const { stores, notes } = await findTokenStores(searched, table, {
    names: args.list('token-table'),
    except: args.list('except')
  })
  migration.say(...describeTable(table, serializer), ...notes)

  const { from, to: head } = (await log?.range()) ?? { from: 0, to: 0 }
  if (from > 0)
    throw new Error(
      `Retention has deleted the events before token ${from} from ${log!.name}, so it cannot be compared with the table`
    )
  const rate = new ReadRate(rowsPerSecond, signal)
  const sorter = new RowSorter(table, rate, skip)
  if (log !== undefined)
    await sorter.adopt(log, head, migration.progress(`Matching ${context} with the table`))
  const copied = [...skip].find(index => sorter.order.known.has(index))
  if (copied !== undefined)
    throw new Error(
      `--skip names the row ${copied}, which ${log!.name} already has. To make a new copy, choose a new context with -c`
    )
  // The way back reads only what it has written itself.
  const expected = migration.destination === 'postgres' ? serializer : named
  const format = serializer && { serializer, frameworkVersion: table.frameworkVersion }
  return {
    table,
    identity,
    rows: new TableLog(table, sorter.order, rate, expected),
    format,
    stores,
    context,
    log,
    head,
    sorter,
    rate
  }
}

/** Returns the error for a table and a context that have diverged after `shared` events. */
export async function divergedError({ table, rows, sorter, log }: Sides, shared: number): Promise<Error> {
  const count = sorter.order.length - shared
  const indexes = sorter.order.indexesOf({ from: shared, to: shared + Math.min(count, SELECTED_ROWS_MAX) })
  const listed = await readAll(rows, { from: shared, to: shared + Math.min(count, LISTED_ROWS_MAX) })
  const column = table.table.columns['global-index'].name
  return new Error(
    [
      `The two sides have diverged after ${counted(shared, 'event')}, and cannot be merged.`,
      `Only in ${table.name} (${counted(count, 'row')}, by ${column}):`,
      ...listed.map((event, i) => describeEvent({ ...event, token: indexes[i]! })),
      `  This selects ${count > indexes.length ? `the first ${formatCount(indexes.length)}` : 'them'}: WHERE ${column} IN (${indexes.join(', ')})`,
      ...(await listEvents(log!, { from: shared, to: (await log!.range()).to })),
      'Keep both sides, because these events may exist nowhere else. Check that -c names the right context, and see "If the two sides have diverged" in docs/how-to/migrate-from-postgresql.md'
    ].join('\n')
  )
}

function readOptions(args: ParsedArguments) {
  const named = args.text('serializer') as Serializer | undefined
  if (named !== undefined && !SERIALIZERS.includes(named))
    throw new UsageError(`--serializer must be one of ${SERIALIZERS.join(', ')}, not "${named}"`)
  const invalid = args.list('skip').find(text => !/^-?\d{1,15}$/.test(text))
  if (invalid !== undefined) throw new UsageError(`--skip takes the global index of a row, not "${invalid}"`)
  if (args.integer('rate') === 0) throw new UsageError('--rate must be at least 1')
  return { named, skip: new Set(args.list('skip').map(Number)), rowsPerSecond: args.integer('rate') }
}

async function sampleSerializer(table: EventTable): Promise<Serializer | undefined> {
  const rows = await table.rows(await table.lastIndexes(SAMPLED_ROWS), SAMPLED_BYTES_MAX)
  return detectSerializer(
    rows.flatMap(row =>
      row instanceof Error ? [] : { metadata: String(row.metadata ?? ''), payload: String(row.payload ?? '') }
    )
  )
}

function describeTable(
  { name, frameworkVersion, table }: EventTable,
  serializer: Serializer | undefined
): string[] {
  const used = Object.values(table.columns)
  const others = table.allColumns.filter(column => !used.includes(column)).map(({ name }) => name)
  const payloads = table.columns.payload.type === 'oid' ? 'large objects' : table.columns.payload.type
  return [
    `Found the events of Axon Framework ${frameworkVersion} in ${name} (payloads: ${payloads}, serializer: ${serializer ?? 'unknown'}).`,
    ...(others.length > 0
      ? [
          `Warning: an event has no place for the table's ${others.length === 1 ? 'column' : 'columns'} ${formatList(others)}.`
        ]
      : [])
  ]
}
