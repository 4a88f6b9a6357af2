import { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import { parse, toClientConfig } from 'pg-connection-string'
import pgpass from 'pgpass'
import { UsageError } from '../../../../src/cli/options.js'
import { escapeLine } from '../../../../src/kernel/index.js'

const CONNECT_MS_MAX = 10_000
const RETRY_INTERVAL_MS = 500
/** Connection failures, shutdowns, too many connections, a standby's conflict with its recovery, and a lock that is held for long. */
const TRANSIENT_STATES = /^(08|57P0[123]|53300|40001|55P03)/

/** Each transaction makes its own settings, because a connection pooler may give every one another session. */
const SETTINGS = [
  // A statement then fails instead of hiding rows.
  'row_security = off',
  // Compiling would take longer than any of these statements.
  'jit = off',
  "lock_timeout = '5s'",
  "statement_timeout = '50s'",
  "idle_in_transaction_session_timeout = '50s'",
  "bytea_output = 'hex'"
]
  .map(setting => `SET LOCAL ${setting};`)
  .join(' ')

/** Integers are numbers here, and `parseInteger` refuses those that would be rounded. */
const TYPES: pg.CustomTypesConfig = {
  getTypeParser: (oid: number) =>
    oid === pg.types.builtins.INT8 ? parseInteger : pg.types.getTypeParser(oid)
}

export const quote = pg.escapeIdentifier

export interface DatabaseOptions {
  readonly signal: AbortSignal
  /** Called before each retry. */
  readonly onRetry: (message: string) => void
  /** How long a read is repeated after the connection has failed. */
  readonly retryMsMax?: number
  /** How long a statement may go without a response. The server gives up on one sooner, so only a lost connection reaches this. */
  readonly statementMsMax?: number
}

/**
 * Runs a statement, and resolves with its rows as arrays of columns.
 *
 * @param keep Decides on each row as it arrives, so that the caller can bound its memory.
 */
export type Query = <Row extends unknown[]>(
  sql: string,
  values?: unknown[],
  keep?: (row: Row) => boolean
) => Promise<Row[]>

/** A failure in a database. Its message names the database. */
export class DatabaseError extends Error {
  /** The SQLSTATE, if the server has reported one. */
  readonly state: string | undefined

  constructor(database: string, cause: Error) {
    // The detail of a server's error is left out, because it may quote a row.
    super(escapeLine(`${database}: ${cause.message || (cause as { code?: string }).code}`))
    this.state = cause instanceof pg.DatabaseError ? cause.code : undefined
  }
}

/** A PostgreSQL database. Its transactions are short, and its reads outlast a restart of the server. Close it after use. */
export class Database {
  /** Identifies the database in messages. */
  readonly name: string
  /** The URL's `currentSchema`, which limits the search for tables. */
  readonly schema: string | undefined
  readonly #pool: pg.Pool
  readonly #closed = new AbortController()
  /** `sslmode=prefer` is the default of libpq and JDBC, but the driver does not implement it. */
  readonly #mayUsePlaintext: boolean
  #hasConnected = false

  /** Throws a `UsageError` if the URL is invalid or has a password. No message repeats it. */
  constructor(
    url: string,
    private readonly options: DatabaseOptions
  ) {
    const { currentSchema, sslmode, ...config } = parseUrl(url)
    this.#mayUsePlaintext =
      (config.ssl === undefined ? (process.env.PGSSLMODE ?? 'prefer') : sslmode) === 'prefer'
    this.schema = currentSchema
    const { host, port, database, user } = new pg.Client(config)
    if (!user) throw new UsageError("Name the database's user, as in postgres://USER@HOST:5432/NAME")
    this.name = `database ${database} at ${host}:${port}`
    this.#pool = new pg.Pool({
      application_name: 'myelin',
      ...config,
      ...(this.#mayUsePlaintext && { ssl: config.ssl ?? { rejectUnauthorized: false } }),
      password: findPassword as () => Promise<string>,
      types: TYPES,
      // The driver leaves a socket open if it cannot answer the request for a password.
      stream: () => new Socket({ signal: this.#closed.signal }),
      max: 2,
      keepAlive: true,
      connectionTimeoutMillis: CONNECT_MS_MAX
    })
    // A statement reports its own failure.
    this.#pool.on('error', () => {}).on('connect', client => client.on('error', () => {}))
  }

  /** Runs a statement in a read-only transaction. `newKeep` is called for each attempt. Rejects with a `DatabaseError`. */
  async read<Row extends unknown[]>(
    sql: string,
    values?: unknown[],
    newKeep?: () => (row: Row) => boolean
  ): Promise<Row[]> {
    const { signal, onRetry, retryMsMax = 120_000 } = this.options
    for (let deadlineMs: number | undefined; ; await delay(RETRY_INTERVAL_MS, undefined, { signal })) {
      try {
        return await this.#transaction('READ ONLY', query => query(sql, values, newKeep?.()))
      } catch (error) {
        deadlineMs ??= performance.now() + retryMsMax
        const isTransient = error instanceof DatabaseError && TRANSIENT_STATES.test(error.state ?? '08')
        if (!isTransient || !this.#hasConnected || performance.now() >= deadlineMs) throw error
        onRetry(`Retrying ${error.message}`)
      }
    }
  }

  /** Runs a transaction, which is rolled back if `work` throws. It is not repeated, because its commit may have succeeded. */
  write<T>(work: (query: Query) => Promise<T>): Promise<T> {
    return this.#transaction('READ WRITE', work)
  }

  /** Returns a text that is the same for two URLs of one database, and changes when another server takes over or this one restarts. */
  async identify(): Promise<string> {
    return String(
      await this.read('SELECT extract(epoch FROM pg_postmaster_start_time()), current_database()')
    )
  }

  async isStandby(): Promise<boolean> {
    return (await this.read<[boolean]>('SELECT pg_is_in_recovery()'))[0]![0]
  }

  async close(): Promise<void> {
    await this.#pool.end()
    this.#closed.abort()
  }

  async #transaction<T>(mode: string, work: (query: Query) => Promise<T>): Promise<T> {
    this.options.signal.throwIfAborted()
    const client = await this.#connect().catch(error => {
      throw new DatabaseError(`cannot connect to ${this.name}`, error)
    })
    this.#hasConnected = true
    const query: Query = (sql, values, keep) => this.#run(client, sql, values, keep)
    let hasFailed = true
    try {
      await query(`BEGIN ISOLATION LEVEL READ COMMITTED ${mode}; ${SETTINGS}`)
      const result = await work(query)
      await query('COMMIT')
      hasFailed = false
      return result
    } finally {
      // Closing the connection rolls back.
      client.release(hasFailed)
    }
  }

  async #connect(): Promise<pg.PoolClient> {
    try {
      return await this.#pool.connect()
    } catch (error) {
      if (!this.#mayUsePlaintext || !/does not support SSL/.test((error as Error).message)) throw error
      this.#pool.options.ssl = false
      return this.#pool.connect()
    }
  }

  #run<Row extends unknown[]>(
    client: pg.PoolClient,
    text: string,
    values: unknown[] = [],
    keep: (row: Row) => boolean = () => true
  ): Promise<Row[]> {
    const { signal, statementMsMax = 60_000 } = this.options
    let release = () => {}
    return new Promise<Row[]>((resolve, reject) => {
      const fail = (error: Error) =>
        reject(error instanceof RangeError ? error : new DatabaseError(this.name, error))
      const abort = () => reject(signal.reason)
      const timer = setTimeout(
        fail,
        statementMsMax,
        new Error(`no response within ${statementMsMax / 1000} s`)
      )
      signal.addEventListener('abort', abort)
      release = () => {
        clearTimeout(timer)
        signal.removeEventListener('abort', abort)
      }
      const rows: Row[] = []
      client
        .query(new pg.Query<Row>({ text, values, rowMode: 'array' } as pg.QueryConfig))
        .on('row', (row: Row) => keep(row) && rows.push(row))
        .on('error', fail)
        .on('end', () => resolve(rows))
    }).finally(() => release())
  }
}

/** Accepts the URLs of libpq and of JDBC. */
function parseUrl(url: string): pg.ClientConfig & { currentSchema?: string; sslmode?: string } {
  if (!/^(jdbc:)?postgres(ql)?:\/\//.test(url))
    throw new UsageError(
      'A database needs a URL such as postgres://USER@HOST:5432/NAME. Only PostgreSQL is supported'
    )
  let config: pg.ClientConfig
  try {
    config = toClientConfig(parse(url.replace(/^jdbc:/, ''), { useLibpqCompat: true }))
  } catch (error) {
    throw new UsageError(`The URL of a database cannot be used: ${(error as Error).message}`)
  }
  // An unescaped "/", "?" or "#" would make part of a password look like something else.
  if (config.password || /password=/i.test(url) || /\/\/[^@/]*:.*@/.test(url.replace(/\?\w+=.*/, '')))
    throw new UsageError(
      'Remove the password from the URL, because every user of this machine can see the arguments of a command. Set PGPASSWORD, or use ~/.pgpass'
    )
  return config
}

/** Called only if the server asks for a password. */
async function findPassword(connection: unknown): Promise<string> {
  const password =
    process.env.PGPASSWORD || (await new Promise<string | undefined>(resolve => pgpass(connection, resolve)))
  if (password) return password
  throw new Error('the server asks for a password. Set PGPASSWORD, or use ~/.pgpass')
}

function parseInteger(text: string): number {
  const value = Number(text)
  if (Number.isSafeInteger(value)) return value
  throw new RangeError(
    `The database has the index or sequence number ${text}, but at most 2^53 - 1 is supported`
  )
}
