/** Reads and writes bytes in whichever type a team has given a column: a large object, `bytea`, or text such as `jsonb`. */
import type { Column } from './catalog.js'
import { type Database, type Query, quote } from './database.js'

/**
 * Every large object has privileges of its own, which by default admit only its owner. A user with `pg_read_all_data` can read them in
 * their catalog instead.
 */
export async function canReadLargeObjectCatalog(database: Database): Promise<boolean> {
  const [row] = await database.read<[boolean]>(`SELECT has_table_privilege('pg_largeobject', 'SELECT')`)
  return row![0]
}

/** Returns an expression of the type `bytea` for a column of the table that is called `e`. */
export function readBytes({ name, type }: Column, throughCatalog = false): string {
  const column = `e.${quote(name)}`
  if (type === 'bytea') return column
  if (type !== 'oid') return `convert_to(${column}::text, 'UTF8')`
  // An object without pages is empty, or it has been deleted, which `lo_get` reports.
  return throughCatalog
    ? `coalesce((SELECT string_agg(data, '' ORDER BY pageno) FROM pg_largeobject WHERE loid = ${column}),
                (SELECT ''::bytea FROM pg_largeobject_metadata WHERE oid = ${column}), lo_get(${column}))`
    : `lo_get(${column})`
}

/** Returns the expression that stores `bytes`, which is one of the type `bytea`. */
export function writeBytes({ type }: Column, bytes: string): string {
  if (type === 'bytea') return bytes
  return type === 'oid' ? `lo_from_bytea(0, ${bytes})` : `convert_from(${bytes}, 'UTF8')::${type}`
}

/** Returns an expression for the owner of the large object in a column of `e`, which is null for any other type. */
export function ownerOf({ name, type }: Column): string {
  return type === 'oid'
    ? `(SELECT pg_get_userbyid(lomowner)::text FROM pg_largeobject_metadata WHERE oid = e.${quote(name)})`
    : 'NULL::text'
}

/** Runs `work` with the role that owns the application's large objects, because the application could not read those of another. */
export async function asOwner<T>(query: Query, owner: string | null, work: () => Promise<T>): Promise<T> {
  if (owner === null) return work()
  await query(`SET LOCAL ROLE ${quote(owner)}`)
  const result = await work()
  await query('SET LOCAL ROLE TO DEFAULT')
  return result
}
