import {
  type Catalog,
  DEAD_LETTER_COLUMNS,
  EVENT_COLUMNS,
  isNamed,
  normalize,
  type Table,
  TOKEN_COLUMNS
} from './catalog.js'
import type { Database } from './database.js'
import type { EventTable } from './event-table.js'
import { TokenStore, type TokenTable } from './token-store.js'

export interface SearchedDatabase {
  readonly database: Database
  readonly catalog: Catalog
}

/**
 * Finds the tables of tokens and dead letters in the database of the events, which comes first, and in those of `--token-store`. If two
 * URLs lead to the same table, the later one is used, so that it can have a user who may write. Returns notes on the tables that it leaves
 * alone.
 *
 * @param options.names The tables that `--token-table` has chosen, if any.
 */
export async function findTokenStores(
  databases: readonly SearchedDatabase[],
  events: EventTable,
  { names, except }: { readonly names: readonly string[]; readonly except: readonly string[] }
): Promise<{ stores: TokenStore[]; notes: string[] }> {
  const chosen = new Map<string, { database: Database; table: TokenTable }>()
  const others = new Map<string, string>()
  const warnings: string[] = []
  for (const { database, catalog } of databases) {
    const tables = tokenTablesOf(catalog)
    if (tables.length === 0 && database !== events.database)
      throw new Error(
        [
          `Found no table of tokens in ${database.name}.`,
          ...catalog.describeNearMisses(TOKEN_COLUMNS),
          'Check --token-store'
        ].join(' ')
      )
    const identity = await database.identify()
    const eventTables = catalog.find(EVENT_COLUMNS)
    const foreignSchemas = database === events.database ? eventTables.map(({ schema }) => schema) : []
    for (const other of database === events.database ? [] : eventTables) {
      const isOwn = other.oid === events.table.oid && identity === (await events.database.identify())
      if (!isOwn && (await hasRows(database, other)))
        warnings.push(
          `Warning: ${database.name} has events of its own, in ${other.name}. Leave the processors that read those alone with --except.`
        )
    }
    for (const table of tables) {
      const key = JSON.stringify([identity, table.oid])
      const isCopy =
        !hasDefaultName(table) && tables.some(other => isSameKind(table, other) && hasDefaultName(other))
      const isForeign = table.schema !== events.table.schema && foreignSchemas.includes(table.schema)
      if (names.length > 0 ? names.some(name => isNamed(table, name)) : !isCopy && !isForeign)
        chosen.set(key, { database, table })
      else
        others.set(
          key,
          `${table.name} in ${database.name} is left alone. To convert it too, name all tables with --token-table.`
        )
    }
  }
  const found = [...chosen.values()]
  const unknown = names.find(name => !found.some(({ table }) => isNamed(table, name)))
  if (unknown !== undefined)
    throw new Error(`Found no table of tokens or dead letters named ${unknown}. Check --token-table`)
  const stores = databases
    .map(
      ({ database }) =>
        new TokenStore(
          database,
          found.filter(other => other.database === database).map(({ table }) => table),
          except
        )
    )
    .filter(({ tables }) => tables.length > 0)
  const notes = [...others].filter(([key]) => !chosen.has(key)).map(([, note]) => note)
  if (stores.length === 0)
    notes.push(
      'Warning: found no table of tokens. If the applications have streaming processors, name their databases with --token-store.',
      ...databases[0]!.catalog.describeNearMisses(TOKEN_COLUMNS)
    )
  return { stores, notes: [...notes, ...warnings] }
}

/** A table that the user may not read counts as having some. */
function hasRows(database: Database, { sql }: Table): Promise<boolean> {
  return database.read(`SELECT FROM ${sql} LIMIT 1`).then(
    rows => rows.length > 0,
    () => true
  )
}

function tokenTablesOf(catalog: Catalog): TokenTable[] {
  return [
    ...catalog.find(TOKEN_COLUMNS).map(({ columns, ...table }) => ({
      ...table,
      columns: { ...columns, key: columns.segment },
      claim: { owner: columns.owner, time: columns['claimed-at'] }
    })),
    ...catalog.find(DEAD_LETTER_COLUMNS).map(({ columns, ...table }) => ({
      ...table,
      columns: { ...columns, processor: columns['processing-group'], key: columns['dead-letter-id'] },
      claim: undefined
    }))
  ]
}

function hasDefaultName({ name }: Table): boolean {
  return /\.(token|deadletter)entry$/.test(normalize(name))
}

function isSameKind(one: TokenTable, other: TokenTable): boolean {
  return one.schema === other.schema && (one.claim === undefined) === (other.claim === undefined)
}
