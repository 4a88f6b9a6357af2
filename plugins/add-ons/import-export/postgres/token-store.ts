import { createHash } from 'node:crypto'
import { parseTime } from '../../../../src/kernel/index.js'
import { asOwner, canReadLargeObjectCatalog, ownerOf, readBytes, writeBytes } from './binary-column.js'
import type { Column, Table } from './catalog.js'
import { type Database, type Query, quote } from './database.js'
import {
  type History,
  hasKeptTable,
  KEPT_TOKENS_TABLE,
  keepTokens,
  keptTable,
  readHistory,
  type SwitchOverRecord
} from './kept-tokens.js'
import type { SerializedToken } from './serialized-token.js'

/** For all rows of one table, which must be in memory to be changed in one transaction. */
const TOKEN_BYTES_MAX = 64 * 1024 * 1024
const ROW_OVERHEAD_BYTES = 500

/** A table of tokens or of dead letters. The two columns `processor` and `key` identify a row. */
export interface TokenTable extends Table<'processor' | 'key' | 'token' | 'token-type'> {
  /** Undefined for dead letters, whose `processor` is their processing group. */
  readonly claim: { readonly owner: Column; readonly time: Column } | undefined
}

export interface TokenEntry {
  readonly table: TokenTable
  readonly processor: string
  /** The segment, or the identifier of a dead letter. */
  readonly key: string
  /** Undefined for a processor that has not handled an event yet, and for one that is left alone. */
  readonly token: SerializedToken | undefined
  /** `time` is when the owner has last renewed its claim. */
  readonly claim: { readonly owner: string; readonly time: string; readonly ageMs: number } | undefined
  /** The role that owns the token's large object, if it is one. */
  readonly objectOwner: string | null
}

export interface TokenChange {
  readonly entry: TokenEntry
  readonly token: SerializedToken
}

/** The tables of tokens and dead letters in one database. */
export class TokenStore {
  readonly #query: Query = (sql, values) => this.database.read(sql, values)

  /** @param except The processors and processing groups whose tokens are not read. */
  constructor(
    readonly database: Database,
    readonly tables: readonly TokenTable[],
    private readonly except: readonly string[],
    private readonly bytesMax = TOKEN_BYTES_MAX
  ) {}

  async read(tables = this.tables): Promise<TokenEntry[]> {
    const throughCatalog = await canReadLargeObjectCatalog(this.database)
    return this.#read(tables, throughCatalog, (sql, newKeep) =>
      this.database.read(sql, [this.except], newKeep)
    )
  }

  readHistory(table: TokenTable): Promise<History> {
    return readHistory(this.#query, table)
  }

  /** Returns the privileges that the user lacks for these changes. */
  async findMissingPrivileges(changes: readonly TokenChange[]): Promise<string[]> {
    const missing: string[] = []
    const need = async (privilege: string, check: string, ...values: unknown[]) => {
      if (!(await this.database.read<[boolean]>(`SELECT ${check}`, values))[0]![0]) missing.push(privilege)
    }
    for (const table of new Set(changes.map(({ entry }) => entry.table))) {
      await need(`UPDATE on ${table.name}`, `has_table_privilege($1, 'UPDATE')`, table.sql)
      if (await hasKeptTable(this.#query, table))
        await need(`INSERT on ${KEPT_TOKENS_TABLE}`, `has_table_privilege($1, 'INSERT')`, keptTable(table))
      else
        await need(`CREATE on the schema ${table.schema}`, `has_schema_privilege($1, 'CREATE')`, table.schema)
    }
    for (const owner of new Set(changes.map(({ entry }) => entry.objectOwner)))
      if (owner !== null) await need(`membership in the role ${owner}`, `pg_has_role($1, 'MEMBER')`, owner)
    return [...new Set(missing)]
  }

  /** Replaces tokens and keeps the old ones, in one transaction. Throws, and changes nothing, if one has changed since it was read. */
  async apply(changes: readonly TokenChange[], switchOver: SwitchOverRecord): Promise<void> {
    const throughCatalog = await canReadLargeObjectCatalog(this.database)
    await this.database.write(async query => {
      const tables = [...new Set(changes.map(({ entry }) => entry.table))]
      await query(`LOCK TABLE ${tables.map(({ sql }) => sql)} IN EXCLUSIVE MODE`)
      const entries = await this.#read(tables, throughCatalog, (sql, newKeep) =>
        query(sql, [this.except], newKeep())
      )
      const current = new Set(entries.map(fingerprintOf))
      const stale = changes.find(({ entry }) => !current.has(fingerprintOf(entry)))
      if (stale !== undefined)
        throw new Error(
          `a token of ${stale.entry.processor} in ${this.database.name} has just been claimed or changed`
        )
      for (const table of tables) {
        const own = changes.filter(({ entry }) => entry.table === table)
        await keepTokens(query, table, switchOver, {
          sql: `SELECT c.*, e.${quote(table.columns['token-type'].name)}, ${readBytes(table.columns.token, throughCatalog)}
                FROM ${table.sql} e, unnest($1::text[], $2::text[]) c (processor, key) WHERE ${isSameRow(table)}`,
          values: keysOf(own)
        })
        for (const owner of new Set(own.map(({ entry }) => entry.objectOwner)))
          await asOwner(query, owner, () =>
            replace(
              query,
              table,
              own.filter(({ entry }) => entry.objectOwner === owner)
            )
          )
      }
    })
  }

  async #read(
    tables: readonly TokenTable[],
    throughCatalog: boolean,
    select: (sql: string, newKeep: () => (row: EntryRow) => boolean) => Promise<EntryRow[]>
  ): Promise<TokenEntry[]> {
    const entries: TokenEntry[] = []
    for (const table of tables) {
      const { columns, claim } = table
      const text = (column: Column | undefined) => (column ? `e.${quote(column.name)}::text` : 'NULL')
      const isWanted = `${text(columns.processor)} <> ALL ($1::text[])`
      let bytes = 0
      const rows = await select(
        `SELECT ${[columns.processor, columns.key, columns['token-type'], claim?.owner, claim?.time].map(text)},
                CASE WHEN ${isWanted} THEN ${readBytes(columns.token, throughCatalog)} END, ${ownerOf(columns.token)}, clock_timestamp()
         FROM ${table.sql} e ORDER BY e.${quote(columns.processor.name)}, e.${quote(columns.key.name)}`,
        () => {
          bytes = 0
          return row => {
            bytes += ROW_OVERHEAD_BYTES + (row[5]?.length ?? 0)
            return bytes <= this.bytesMax
          }
        }
      )
      if (bytes > this.bytesMax)
        throw new Error(
          `${table.name} in ${this.database.name} has too many rows to convert. Retry or delete some of its dead letters, or leave a processing group alone with --except`
        )
      for (const [processor, key, type, owner, time, token, objectOwner, now] of rows)
        entries.push({
          table,
          processor,
          key,
          token: token === null ? undefined : { type: type ?? '', text: token.toString() },
          claim:
            owner === null
              ? undefined
              : { owner, time, ageMs: now.getTime() - (parseTime(time) ?? now.getTime()) },
          objectOwner
        })
    }
    return entries
  }
}

type EntryRow = [
  processor: string,
  key: string,
  type: string | null,
  owner: string | null,
  time: string,
  token: Buffer | null,
  objectOwner: string | null,
  now: Date
]

/** Is the same for two readings of a row unless it has changed. */
export function fingerprintOf({ table, processor, key, token, claim }: TokenEntry): string {
  const identity = JSON.stringify([table.oid, processor, key, token?.type, claim?.owner, claim?.time])
  return createHash('sha256')
    .update(identity)
    .update(token?.text ?? '')
    .digest('base64')
}

async function replace(query: Query, table: TokenTable, changes: readonly TokenChange[]): Promise<void> {
  const { sql, columns, claim } = table
  const assignments = [
    `${quote(columns.token.name)} = ${writeBytes(columns.token, 'c.token')}`,
    `${quote(columns['token-type'].name)} = c.type`,
    // Only claims that have expired are left.
    ...(claim ? [`${quote(claim.owner.name)} = NULL`] : [])
  ]
  await query(
    `UPDATE ${sql} e SET ${assignments}
     FROM unnest($1::text[], $2::text[], $3::text[], $4::bytea[]) c (processor, key, type, token) WHERE ${isSameRow(table)}`,
    [
      ...keysOf(changes),
      changes.map(({ token }) => token.type),
      changes.map(({ token }) => Buffer.from(token.text))
    ]
  )
}

function keysOf(changes: readonly TokenChange[]): string[][] {
  return [changes.map(({ entry }) => entry.processor), changes.map(({ entry }) => entry.key)]
}

/** Returns the condition that joins the table `e` with the keys `c`. */
function isSameRow({ columns }: TokenTable): string {
  return `e.${quote(columns.processor.name)}::text = c.processor AND e.${quote(columns.key.name)}::text = c.key`
}
