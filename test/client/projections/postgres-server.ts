import pg from 'pg'
import type { Test } from 'tap'
import { POSTGRESQL, startPostgres } from '../../../bench/systems/postgresql.js'
import { retry } from '../../../bench/systems/system.js'
import { findProgram, missingProgram } from '../../support/client-checks.js'

const program = POSTGRESQL.programs.map(findProgram).find(path => path !== undefined)

export const needsPostgres = { skip: missingProgram(program ?? 'postgres') ?? false }

/** Starts PostgreSQL, and removes it after the test. `server.kill` is a crash, from which it has to recover. */
export async function startDatabase(t: Test) {
  const server = await startPostgres(program!)
  const url = `postgres://bench@127.0.0.1:${server.port}/postgres`
  const pool = new pg.Pool({ connectionString: url }).on('error', () => {})
  t.teardown(() => server.remove())
  const ready = () => retry('PostgreSQL accepts statements', () => pool.query('SELECT'))
  await ready()
  return { server, url, pool, restart: () => server.start().then(ready) }
}
