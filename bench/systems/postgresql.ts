import { execFileSync } from 'node:child_process'
import { chownSync, existsSync, readdirSync } from 'node:fs'
import pg from 'pg'
import { freePorts } from '../../test/support/free-ports.js'
import { type Peer, PeerProcess, type PeerSystem, systemOf } from './peer.js'
import { EVENT_TYPE, keyOf, METADATA, newMessageId, PAYLOAD, TENANT } from './sample-event.js'
import { BATCH_EVENTS, type Batch, type Client, expectCount, retry } from './system.js'

const DEBIAN_DIRECTORY = '/usr/lib/postgresql'
/** A connection runs one statement at a time, so a client is a pool. The server accepts 100 connections by default. */
const POOL_SIZE = 64
const PAGE_EVENTS = 5000
const CONTENT = [TENANT, EVENT_TYPE, JSON.stringify(METADATA), PAYLOAD]

const TABLE = `CREATE TABLE IF NOT EXISTS events (
  position bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  id uuid, entity text, sequence integer, created timestamptz DEFAULT now(), tenant text, type text, metadata text, payload text,
  UNIQUE (entity, sequence))`
const INSERT = 'INSERT INTO events (id, entity, sequence, tenant, type, metadata, payload)'
const STATEMENTS = {
  append: `${INSERT} VALUES ($1, $2, $3, $4, $5, $6, $7)`,
  batch: `${INSERT} SELECT *, $4, $5, $6, $7 FROM unnest($1::uuid[], $2::text[], $3::integer[])`,
  // A row is returned as one column, so that the client does as little work per event as the other clients, which decode nothing.
  source: `SELECT concat(id, sequence, type, metadata, payload) FROM events WHERE entity = $1 ORDER BY sequence`,
  page: `SELECT position, concat(id, type, metadata, payload) FROM events WHERE position > $1 ORDER BY position LIMIT $2`
}

export interface Postgres extends PeerSystem {
  readonly url: string
  readonly jdbcUrl: string
  /** Does the maintenance that follows a bulk load now, so that it does not run during a measurement. */
  settle(): Promise<void>
  /** Restarts the server with `shared_buffers` of this size. Call `settle` first, or it has to recover. */
  resizeBuffers(bytes: number): Promise<void>
}

/** PostgreSQL with its default settings, which include `fsync` and `synchronous_commit`. A unique index rejects conflicting appends. */
export const POSTGRESQL: Peer<Postgres> = {
  name: 'PostgreSQL',
  programs: [
    ...(existsSync(DEBIAN_DIRECTORY) ? readdirSync(DEBIAN_DIRECTORY) : [])
      .sort((a, b) => Number(b) - Number(a))
      .map(version => `${DEBIAN_DIRECTORY}/${version}/bin/postgres`),
    'postgres'
  ],
  installation: 'apt-get install postgresql',
  async start(program) {
    const server = await startPostgres(program)
    const { port } = server
    const execute = async (sql: string) => {
      const client = new PostgresClient(port)
      await client.pool.query(sql).finally(() => client.close())
    }
    await retry('PostgreSQL creates the table', () => execute(TABLE))
    return Object.assign(systemOf(this.name, [server]), {
      url: `postgresql://bench@127.0.0.1:${port}/postgres`,
      jdbcUrl: `jdbc:postgresql://127.0.0.1:${port}/postgres?user=bench`,
      connect: async () => new PostgresClient(port),
      settle: () => execute('VACUUM ANALYZE').then(() => execute('CHECKPOINT')),
      async resizeBuffers(bytes: number) {
        await execute(`ALTER SYSTEM SET shared_buffers = '${Math.round(bytes / 1024)}kB'`)
        await server.kill()
        await server.start()
        await retry('PostgreSQL has restarted', () => execute('SELECT 1'))
      }
    })
  }
}

/** Starts an empty server that trusts the user `bench`. It may still refuse connections for a moment. */
export async function startPostgres(program: string): Promise<PeerProcess> {
  const [port = 0] = await freePorts(1)
  // PostgreSQL refuses to run as root.
  const idOfNobody = (flag: string) => Number(execFileSync('id', [flag, 'nobody']))
  const user = process.getuid?.() === 0 ? { uid: idOfNobody('-u'), gid: idOfNobody('-g') } : undefined
  const command = [program, '-D', 'data', '-h', '127.0.0.1', '-p', `${port}`, '-k', '']
  // Unlike SIGKILL, SIGQUIT also ends the child processes and releases the shared memory.
  const server = new PeerProcess(port, command, { ...user, killSignal: 'SIGQUIT' })
  if (user !== undefined) chownSync(server.directory, user.uid, user.gid)
  const initdb = ['-D', 'data', '-U', 'bench', '--auth=trust', '--locale=C', '--encoding=UTF8']
  execFileSync(program.replace(/postgres$/, 'initdb'), initdb, { ...user, cwd: server.directory })
  await server.start()
  return server
}

class PostgresClient implements Client {
  readonly pool: pg.Pool

  constructor(port: number) {
    this.pool = new pg.Pool({
      host: '127.0.0.1',
      port,
      user: 'bench',
      database: 'postgres',
      max: POOL_SIZE,
      idleTimeoutMillis: 0
    })
    // An idle connection fails when the server stops. A statement reports its own errors.
    this.pool.on('error', () => {})
  }

  append(entity: number, sequence: number): Promise<unknown> {
    return this.#execute('append', [newMessageId(), keyOf(entity), sequence, ...CONTENT])
  }

  appendBatch({ firstEntity, entities, firstSequence }: Batch): Promise<unknown> {
    const column = (value: (i: number) => unknown) =>
      `{${Array.from({ length: BATCH_EVENTS }, (_, i) => value(i))}}`
    const keys = column(i => keyOf(firstEntity + (i % entities)))
    const sequences = column(i => firstSequence + Math.floor(i / entities))
    return this.#execute('batch', [column(newMessageId), keys, sequences, ...CONTENT])
  }

  async source(entity: number, events: number): Promise<number> {
    expectCount('rows of an entity', (await this.#execute('source', [keyOf(entity)])).length, events)
    return events
  }

  async replay(events: number): Promise<void> {
    let position: unknown = 0
    for (let left = events; left > 0; left -= PAGE_EVENTS) {
      const limit = Math.min(left, PAGE_EVENTS)
      const rows = await this.#execute('page', [position, limit])
      expectCount('rows of a page', rows.length, limit)
      position = rows.at(-1)![0]
    }
  }

  close(): Promise<void> {
    return this.pool.end()
  }

  /** Executes a prepared statement in a transaction of its own. */
  async #execute(name: keyof typeof STATEMENTS, values: unknown[]): Promise<unknown[][]> {
    return (await this.pool.query({ name, text: STATEMENTS[name], values, rowMode: 'array' })).rows
  }
}
