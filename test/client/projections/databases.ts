import { createRequire } from 'node:module'
import { DatabaseSync } from 'node:sqlite'
import pg from 'pg'
import type { Test } from 'tap'
import { type PostgresOptions, postgres, sqlite } from '../../../src/client/entry.js'
import { unique } from '../support/helpers.js'
import type { Database } from './fixture.js'

/** `MYELIN_TEST_SQLITE` is the path of better-sqlite3, to test that instead. */
const Sqlite = process.env.MYELIN_TEST_SQLITE
  ? createRequire(import.meta.url)(process.env.MYELIN_TEST_SQLITE)
  : DatabaseSync

export function openSqlite(path = ':memory:'): Database {
  const db = new Sqlite(path)
  const query = async (transaction: typeof db | undefined, sql: string) =>
    sql.startsWith('SELECT') ? db.prepare(sql).all() : (transaction ?? db).exec(sql)
  return { store: sqlite(db), serial: 'integer', query }
}

/** Returns an empty schema of a running PostgreSQL. */
export async function openPostgres(
  t: Test,
  server: { readonly url: string; readonly pool: pg.Pool },
  options: PostgresOptions = { idleTimeout: '1m' }
): Promise<Database<pg.PoolClient> & { readonly pool: pg.Pool }> {
  const schema = unique('test').replace('-', '_')
  await server.pool.query(`CREATE SCHEMA ${schema}`)
  const pool = new pg.Pool({ connectionString: server.url, options: `-c search_path=${schema}`, max: 3 })
  t.teardown(() => pool.end())
  // Without a contextual type, so that the type of the transaction must be inferred.
  const store = postgres(pool, options)
  await store.transaction(client => client.escapeLiteral(''))
  return { pool, store, serial: 'serial', query: async (client, sql) => (await client.query(sql)).rows }
}
