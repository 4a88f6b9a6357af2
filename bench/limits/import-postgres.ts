import pg from 'pg'
import { RunningCommand } from '../../test/plugins/add-ons/import-export/fixture.js'
import {
  EVENT_TABLE,
  GAP_AWARE,
  TOKEN_TABLES
} from '../../test/plugins/add-ons/import-export/postgres/fixture.js'
import { findProgram } from '../../test/support/client-checks.js'
import { ServerProcess } from '../../test/support/server-process.js'
import { timed } from '../measuring/load.js'
import type { Run } from '../measuring/run.js'
import { POSTGRESQL, startPostgres } from '../systems/postgresql.js'
import { retry } from '../systems/system.js'

const DEADLINE_MS = 3_600_000
const FILL_ROWS = 100_000
/** So many aggregates are written in turn, and each has ten events. */
const OPEN_AGGREGATES = 10_000
/** Every hundredth index is a hole. */
const INDEX = 'n + n / 99 + 1'

/**
 * Imports a table as Spring Boot creates it, with payloads of 200 bytes and their metadata in large objects. The rates are those of the
 * whole command until it follows. The other source is the copy that the first import has made.
 */
export async function postgresImport(run: Run): Promise<void> {
  const { events = 5_000_000 } = run.overrides
  const postgres = await startPostgres(POSTGRESQL.programs.map(findProgram).find(Boolean)!)
  const [first, second] = [await ServerProcess.start(), await ServerProcess.start()]
  try {
    const server = `postgres://bench@127.0.0.1:${postgres.port}`
    const migrate = async (name: string, count: number) => {
      await fill(server, name, count)
      return measure(first, '--from', `${server}/${name}`, '-c', name, '--switch-over', '--yes')
    }
    const small = await migrate('small', events / 100)
    const large = await migrate('large', events)
    const myelin = await measure(second, '--from', first.address, '-c', 'large')
    const [rate, otherRate] = [large, myelin].map(({ copyMs }) => Math.round((1000 * events) / copyMs))
    run.atLeast(
      `PostgreSQL to Myelin as the source (${rate} to ${otherRate} events per second)`,
      rate! / otherRate!,
      0.5
    )
    run.atMost('peak memory in MB', large.peakBytes / 1e6, 300)
    const times = `${Math.round(large.finishMs)} to ${Math.round(small.finishMs)} ms`
    run.atMost(
      `switch-over, to that of a hundredth of the events (${times})`,
      large.finishMs / small.finishMs,
      1.25
    )
  } finally {
    await Promise.all([postgres.remove(), first.remove(), second.remove()])
  }
}

async function measure(target: ServerProcess, ...args: string[]) {
  const command = new RunningCommand(target.directory, 'import', ...args, '--follow')
  const { elapsedMs: copyMs } = await timed(() => command.following(DEADLINE_MS))
  const peakBytes = command.peakBytes()!
  const { elapsedMs: finishMs } = await timed(async () => {
    const { exitCode, errors } = await command.signal('SIGINT')
    if (exitCode !== 0) throw new Error(errors)
  })
  return { copyMs, peakBytes, finishMs }
}

async function fill(server: string, name: string, count: number): Promise<void> {
  const admin = new pg.Pool({ connectionString: `${server}/postgres` })
  await retry('PostgreSQL creates the database', () => admin.query(`CREATE DATABASE ${name}`))
  await admin.end()
  const pool = new pg.Pool({ connectionString: `${server}/${name}` })
  const object = (text: string) => `lo_from_bytea(0, convert_to(${text}, 'UTF8'))`
  await pool.query(EVENT_TABLE + TOKEN_TABLES)
  for (let from = 0; from < count; from += FILL_ROWS)
    await pool.query(
      `INSERT INTO domain_event_entry
       SELECT ${INDEX}, gen_random_uuid(),
              ${object(`format('{"traceId":"%s","correlationId":"%s"}', gen_random_uuid(), gen_random_uuid())`)},
              ${object(`format('{"text":"%s"}', rpad(md5(n::text), 189, 'x'))`)}, NULL, 'com.example.Happened', '2026-03-01T12:00:00.123Z',
              md5((n / (10 * $3), n % $3)::text)::uuid, n / $3 % 10, 'Order'
       FROM generate_series($1::bigint, $2::bigint) n`,
      [from, Math.min(count, from + FILL_ROWS) - 1, OPEN_AGGREGATES]
    )
  await pool.query(
    `INSERT INTO token_entry
     SELECT 'orders', segment, NULL, '2026-03-01T12:00:00Z', ${object(`format('{"index":%s,"gaps":[]}', ${INDEX})`)}, $1
     FROM generate_series(0, 15) segment, LATERAL (SELECT $2::bigint - 1 - segment AS n) last`,
    [GAP_AWARE, count]
  )
  for (const maintenance of ['VACUUM ANALYZE', 'CHECKPOINT']) await pool.query(maintenance)
  await pool.end()
}
