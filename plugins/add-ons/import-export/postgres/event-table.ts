import { asOwner, canReadLargeObjectCatalog, ownerOf, readBytes, writeBytes } from './binary-column.js'
import { type Catalog, EVENT_COLUMNS, isNamed, normalize, type Table } from './catalog.js'
import { type Database, DatabaseError, quote } from './database.js'
import type { EventRow } from './event-row.js'
import type { IndexRange } from './index-set.js'

type Role = keyof typeof EVENT_COLUMNS

const INSUFFICIENT_PRIVILEGE = '42501'
const UNDEFINED_OBJECT = '42704'

/** What the order of a row depends on. */
export interface RowKey {
  readonly index: number
  /** The index of the aggregate's previous event. Undefined for its first one, and for an event without an aggregate. */
  readonly predecessor: number | undefined
  /** Whether the previous event is missing, or another row has the same sequence number. */
  readonly fault: 'hole' | 'duplicate' | undefined
  /** Whether it is the first event of an aggregate whose sequence numbers the table counts from 1. */
  readonly startsAtOne?: boolean
}

interface AppendOptions {
  readonly firstIndex: number
  readonly sequences: readonly string[]
  /** Gets the rows as the table has stored them, and throws to prevent the commit. */
  verify(stored: readonly EventRow[]): void
}

type RowValues = [
  index: number | null,
  eventId: string,
  aggregateType: string | null,
  aggregateId: string | null,
  payloadType: string,
  revision: string | null,
  timestamp: string,
  sequenceNumber: number | null,
  payload: Buffer | null,
  metadata: Buffer | null
]

/** The statements on the table with the framework's events. None of them reads more rows than it is asked for. */
export class EventTable {
  /** Identifies the table in messages. */
  readonly name: string
  readonly frameworkVersion: 4 | 5
  /** The quoted names of the columns. */
  readonly #sql: Readonly<Record<Role, string>>

  private constructor(
    readonly database: Database,
    readonly table: Table<Role>,
    private readonly traits: { readonly hasUniqueSequences: boolean; readonly throughCatalog: boolean }
  ) {
    const { columns } = table
    this.name = `table ${table.name} of ${database.name}`
    this.frameworkVersion =
      columns['payload-type'].name === 'type' || columns.revision.name === 'version' ? 5 : 4
    const quoted = Object.entries(columns).map(([role, { name }]) => [role, quote(name)])
    this.#sql = Object.fromEntries(quoted)
  }

  /** Throws unless there is exactly one event table, or one with this name. */
  static async find(database: Database, catalog: Catalog, name: string | undefined): Promise<EventTable> {
    const tables = catalog.find(EVENT_COLUMNS).filter(table => name === undefined || isNamed(table, name))
    const [table] = tables
    if (table === undefined)
      throw new Error(
        [
          `Found no event table of Axon Framework${name === undefined ? '' : ` named ${name}`} in ${database.name}.`,
          ...catalog.describeNearMisses(EVENT_COLUMNS),
          'Check the URL'
        ].join(' ')
      )
    if (tables.length > 1)
      throw new Error(
        `There are several event tables in ${database.name}: ${tables.map(({ name }) => name).join(', ')}. Choose one with --table`
      )
    const hasUniqueSequences = await checkIndexes(database, table)
    return new EventTable(database, table, {
      hasUniqueSequences,
      throughCatalog: await canReadLargeObjectCatalog(database)
    })
  }

  /** Returns the first `limit` rows in these ascending ranges, in the order of their indexes. */
  async keysIn(ranges: readonly IndexRange[], limit: number): Promise<RowKey[]> {
    const { 'global-index': index, 'aggregate-id': id, 'sequence-number': sequence } = this.#sql
    // Without the addition, the planner may look for the minimum by scanning the primary key.
    const indexOf = (wanted: string) =>
      `(SELECT min(o.${index} + 0) FROM ${this.table.sql} o WHERE o.${id} = e.${id} AND o.${sequence} = ${wanted})`
    const isSuccessor = `coalesce(e.${this.#sql['aggregate-type']}::text, '') <> '' AND e.${sequence} IS DISTINCT FROM 0`
    const rows = await this.database.read<[number, boolean, boolean, number | null, boolean]>(
      `SELECT e.${index}, ${isSuccessor}, e.${sequence} = 1,
              CASE WHEN ${isSuccessor} AND e.${sequence} > 0 THEN ${indexOf(`e.${sequence} - 1`)} END,
              ${this.traits.hasUniqueSequences ? 'false' : `${indexOf(`e.${sequence}`)} < e.${index}`}
       FROM unnest($1::bigint[], $2::bigint[]) WITH ORDINALITY h (first, last, position),
            LATERAL (SELECT * FROM ${this.table.sql} WHERE ${index} BETWEEN h.first AND h.last ORDER BY ${index} LIMIT $3) e
       ORDER BY h.position, e.${index} LIMIT $3`,
      [arrayOf(ranges.map(([first]) => first)), arrayOf(ranges.map(([, last]) => last)), limit]
    )
    return rows.map(([index, isSuccessor, isOne, predecessor, isDuplicate]) => {
      const lacksPredecessor = isSuccessor && predecessor === null
      const startsAtOne = lacksPredecessor && isOne && this.frameworkVersion === 5
      const fault = isDuplicate ? 'duplicate' : lacksPredecessor && !startsAtOne ? 'hole' : undefined
      return { index, predecessor: predecessor ?? undefined, fault, startsAtOne }
    })
  }

  /** Returns the number of rows in a range, and the sum of their distances from its start. */
  async summarize([first, last]: IndexRange): Promise<[count: number, sum: number]> {
    const index = this.#sql['global-index']
    const [row] = await this.database.read<[number, number]>(
      `SELECT count(*), coalesce(sum(${index} - $1::bigint), 0)::float8 FROM ${this.table.sql} WHERE ${index} BETWEEN $1::bigint AND $2::bigint`,
      [first, last]
    )
    return row!
  }

  /** Returns the indexes and event identifiers of the first `limit` rows above `after`. */
  idsAfter(after: number, limit: number): Promise<[index: number, eventId: string][]> {
    const { 'global-index': index, 'event-id': id } = this.#sql
    return this.database.read(
      `SELECT ${index}, ${id}::text FROM ${this.table.sql} WHERE ${index} > $1::bigint ORDER BY ${index} LIMIT $2`,
      [after, limit]
    )
  }

  /** Returns the event identifiers of the rows with these indexes, and null for each that is gone. */
  async idsOf(indexes: readonly number[]): Promise<(string | null)[]> {
    const { 'global-index': index, 'event-id': id } = this.#sql
    const rows = await this.database.read<[string | null]>(
      `SELECT (SELECT ${id}::text FROM ${this.table.sql} WHERE ${index} = i.index LIMIT 1)
       FROM unnest($1::bigint[]) WITH ORDINALITY i (index, position) ORDER BY i.position`,
      [arrayOf(indexes)]
    )
    return rows.flat()
  }

  /** Returns the highest `limit` indexes, in descending order. */
  async lastIndexes(limit: number): Promise<number[]> {
    const index = this.#sql['global-index']
    const sql = `SELECT ${index} FROM ${this.table.sql} ORDER BY ${index} DESC LIMIT $1`
    return (await this.database.read<[number]>(sql, [limit])).flat()
  }

  /**
   * Returns the rows with these indexes, or at least the first, and no further ones once they have `bytesMax`. An error stands for a row
   * that cannot be read. Throws if one is gone.
   */
  async rows(indexes: readonly number[], bytesMax: number): Promise<(EventRow | Error)[]> {
    try {
      const rows = await this.database.read(this.#selectRows(), [arrayOf(indexes)], () => keepUpTo(bytesMax))
      return this.#toEventRows(rows, indexes)
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error
      if (error.state === INSUFFICIENT_PRIVILEGE)
        throw new Error(
          `${error.message}. Connect as the application's user, or as one with the role pg_read_all_data`
        )
      if (error.state !== UNDEFINED_OBJECT) throw error
      return indexes.length > 1
        ? this.rows(indexes.slice(0, indexes.length / 2), bytesMax)
        : [new Error('its large object has been deleted')]
    }
  }

  /** Returns the statement that selects the `RowValues` of the indexes in `$1`. */
  #selectRows(): string {
    const { table, traits } = this
    const text = (role: Role) => `e.${this.#sql[role]}::text`
    const bytes = (role: Role) => readBytes(table.columns[role], traits.throughCatalog)
    const columns = [
      `e.${this.#sql['global-index']}`,
      ...(['event-id', 'aggregate-type', 'aggregate-id', 'payload-type', 'revision'] as const).map(text),
      // JSON has ISO 8601, whatever the server's DateStyle.
      /^timestamp/.test(table.columns.timestamp.type)
        ? `to_json(e.${this.#sql.timestamp}) #>> '{}'`
        : text('timestamp'),
      `(e.${this.#sql['sequence-number']} - ${this.#firstSequenceNumber(`e.${this.#sql['aggregate-id']}`)})::bigint`,
      bytes('payload'),
      bytes('metadata')
    ]
    // The limit keeps the planner from joining the whole table, or sorting its content.
    return `SELECT ${columns.join(', ')}
            FROM unnest($1::bigint[]) WITH ORDINALITY i (index, position)
            LEFT JOIN LATERAL (SELECT * FROM ${table.sql} WHERE ${this.#sql['global-index']} = i.index LIMIT 1) e ON true
            ORDER BY i.position`
  }

  /** Converts the result of `#selectRows`. Throws if one of the indexes has no row. */
  #toEventRows(rows: readonly RowValues[], indexes: readonly number[]): EventRow[] {
    const gone = rows.findIndex(([index], i) => index !== indexes[i])
    if (gone >= 0)
      throw new Error(
        `Row ${indexes[gone]} has disappeared from ${this.name}. Nothing may delete events during a migration. Run the command again`
      )
    return rows.map(toEventRow)
  }

  /**
   * Returns an expression for the sequence number with which the table starts an aggregate. Axon Framework 5.0.0 to 5.0.4 start at 1 if
   * the first command loads the entity. Version 5 keeps these numbers nowhere else, so the context can count from 0, as it must.
   */
  #firstSequenceNumber(aggregateId: string): string {
    if (this.frameworkVersion === 4) return '0'
    const { 'aggregate-id': id, 'sequence-number': sequence } = this.#sql
    return `coalesce((SELECT o.${sequence} FROM ${this.table.sql} o WHERE o.${id} = ${aggregateId} AND o.${sequence} IN (0, 1) ORDER BY 1 LIMIT 1), 0)`
  }

  /** Returns whether a transaction that may have inserted rows is still open, or has been prepared. */
  async hasWriters(): Promise<boolean> {
    const locks = await this.database.read(
      `SELECT FROM pg_locks l JOIN pg_database d ON d.oid = l.database
       WHERE d.datname = current_database() AND l.mode = 'RowExclusiveLock'
         AND (l.relation = $1::oid OR l.relation IN (SELECT relid FROM pg_partition_tree($1::oid))) LIMIT 1`,
      [this.table.oid]
    )
    return locks.length > 0
  }

  /**
   * Returns the sequences that may supply the indexes, as names for statements: that of the column, and those with the names that
   * Hibernate and the framework choose. One that lags behind the table is no longer in use.
   *
   * @param name The one that the user has named, if any.
   */
  async findSequences(name: string | undefined): Promise<string[]> {
    const { table } = this
    if (name !== undefined)
      return (await this.database.read<[string]>('SELECT $1::regclass::text', [name])).flat()
    const names = [
      `${table.name.slice(table.schema.length + 1)}_seq`,
      'hibernate_sequence',
      'aggregate-event-global-index-sequence'
    ]
    const [highest = 0] = await this.lastIndexes(1)
    const rows = await this.database.read<[string]>(
      `WITH own AS (
         SELECT pg_get_serial_sequence($1, $2)::regclass::oid AS oid
         UNION SELECT d.refobjid FROM pg_attrdef f
           JOIN pg_attribute a ON a.attrelid = f.adrelid AND a.attnum = f.adnum
           JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = f.oid
           WHERE f.adrelid = $1::regclass AND a.attname = $2)
       SELECT name
       FROM pg_sequences, format('%I.%I', schemaname, sequencename) name
       WHERE CASE WHEN has_schema_privilege(schemaname, 'USAGE') THEN
         name::regclass::oid IN (SELECT oid FROM own)
         OR schemaname = $3 AND translate(lower(sequencename), '_-', '') = ANY ($4)
            AND coalesce(last_value, start_value) + increment_by >= $5::bigint END`,
      [table.sql, table.columns['global-index'].name, table.schema, names.map(normalize), highest]
    )
    return rows.flat()
  }

  /** Returns the highest index that these sequences may have handed out, or 0. */
  async highestDrawn(sequences: readonly string[]): Promise<number> {
    let highest = 0
    for (const sequence of sequences) {
      const [row] = await this.database.read<[number]>(
        `SELECT last_value + CASE WHEN is_called THEN seqincrement ELSE 0 END - 1
         FROM ${sequence}, pg_sequence WHERE seqrelid = $1::regclass`,
        [sequence]
      )
      highest = Math.max(highest, row?.[0] ?? 0)
    }
    return highest
  }

  /** Returns whether the user may call `append`. */
  async mayAppend(sequences: readonly string[]): Promise<boolean> {
    const [row] = await this.database.read<[boolean]>(
      `SELECT has_table_privilege($1, 'INSERT') AND has_table_privilege($1, 'UPDATE, DELETE, TRUNCATE') AND NOT pg_is_in_recovery()
          AND bool_and(has_sequence_privilege(name, 'UPDATE') AND has_sequence_privilege(name, 'SELECT')) FROM unnest($2::text[]) name`,
      [this.table.sql, sequences]
    )
    return row![0]
  }

  /**
   * Appends rows with the indexes from `firstIndex` on, and advances the sequences beyond them, in one transaction. Returns false, and
   * changes nothing, if the table has such an index or a higher one.
   */
  append(rows: readonly EventRow[], { firstIndex, sequences, verify }: AppendOptions): Promise<boolean> {
    const { table } = this
    const index = this.#sql['global-index']
    const fields: [Role, (row: EventRow, i: number) => unknown][] = [
      ['global-index', (_, i) => firstIndex + i],
      ['event-id', row => row.eventId],
      ['aggregate-type', row => row.aggregateType],
      ['aggregate-id', row => row.aggregateId],
      ['sequence-number', row => row.sequenceNumber],
      ['payload-type', row => row.payloadType],
      ['revision', row => row.revision],
      ['timestamp', row => row.timestamp],
      ['payload', row => row.payload],
      ['metadata', row => row.metadata]
    ]
    const isBinary = (role: Role) => role === 'payload' || role === 'metadata'
    const given = (role: Role) => `r.${quote(role)}`
    const cast = (role: Role) => `${given(role)}::${table.columns[role].type}`
    const stored = fields.map(([role]) => {
      if (role === 'sequence-number')
        return `${cast(role)} + ${this.#firstSequenceNumber(cast('aggregate-id'))}`
      return isBinary(role) ? writeBytes(table.columns[role], given(role)) : cast(role)
    })
    return this.database.write(async query => {
      // Readers go on, and writers wait.
      await query(`LOCK TABLE ${table.sql} IN SHARE ROW EXCLUSIVE MODE`)
      const [last] = await query<[number, string | null]>(
        `SELECT ${index}, ${ownerOf(table.columns.payload)} FROM ${table.sql} e ORDER BY ${index} DESC LIMIT 1`
      )
      if (last !== undefined && last[0] >= firstIndex) return false
      // Hibernate 6 uses the values up to the next one that it draws, and these then start after the last row.
      for (const sequence of sequences)
        await query(
          `SELECT setval(seqrelid, $2::bigint) FROM ${sequence}, pg_sequence
           WHERE seqrelid = $1::regclass AND last_value - CASE WHEN is_called THEN 0 ELSE seqincrement END < $2::bigint`,
          [sequence, firstIndex + rows.length - 1]
        )
      await asOwner(query, last?.[1] ?? null, () =>
        query(
          `INSERT INTO ${table.sql} (${fields.map(([role]) => this.#sql[role])}) OVERRIDING SYSTEM VALUE
           SELECT ${stored}
           FROM unnest(${fields.map(([role], i) => `$${i + 1}::${isBinary(role) ? 'bytea' : 'text'}[]`)}) r (${fields.map(([role]) => quote(role))})`,
          fields.map(([, read]) => rows.map(read))
        )
      )
      const indexes = rows.map((_, i) => firstIndex + i)
      verify(this.#toEventRows(await query<RowValues>(this.#selectRows(), [arrayOf(indexes)]), indexes))
      return true
    })
  }
}

/** Returns a filter that accepts rows until they have `bytesMax`. */
function keepUpTo(bytesMax: number): (row: RowValues) => boolean {
  let total = 0
  return row => {
    const fits = total < bytesMax
    total += (row[8]?.length ?? 0) + (row[9]?.length ?? 0)
    return fits
  }
}

function toEventRow(values: RowValues): EventRow {
  return {
    eventId: values[1],
    aggregateType: values[2],
    aggregateId: values[3],
    payloadType: values[4],
    revision: values[5],
    timestamp: values[6],
    sequenceNumber: values[7],
    payload: values[8],
    metadata: values[9]
  }
}

/** Throws if a statement would have to read the whole table, or could miss a row. Returns whether an aggregate's sequence numbers are unique. */
async function checkIndexes(database: Database, { oid, sql, name, columns }: Table<Role>): Promise<boolean> {
  const indexes = await database.read<[string[], boolean]>(
    `SELECT ARRAY(SELECT coalesce(a.attname::text, '') FROM unnest(i.indkey) WITH ORDINALITY k (number, position)
                  LEFT JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k.number ORDER BY k.position),
            i.indisunique
     FROM pg_index i WHERE i.indrelid = $1 AND i.indisvalid AND i.indpred IS NULL`,
    [oid]
  )
  const aggregate = [columns['aggregate-id'].name, columns['sequence-number'].name]
  for (const wanted of [[columns['global-index'].name], aggregate])
    if (!indexes.some(([[first]]) => first === wanted[0]))
      throw new Error(
        `The table ${name} of ${database.name} lacks an index. Create one on (${wanted.map(quote).join(', ')})`
      )
  const index = quote(columns['global-index'].name)
  if ((await database.read(`SELECT FROM ${sql} WHERE ${index} IS NULL LIMIT 1`)).length > 0)
    throw new Error(
      `The table ${name} of ${database.name} has rows whose ${index} is null. Give them one, or delete them`
    )
  return indexes.some(([names, isUnique]) => isUnique && names.every(other => aggregate.includes(other)))
}

/** The driver would quote and escape each number. */
function arrayOf(numbers: readonly number[]): string {
  return `{${numbers.join()}}`
}
