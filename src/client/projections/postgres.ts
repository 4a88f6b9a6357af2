import { checkDuration, checkObject, checkString, invalid } from '../check.js'
import { reasonOf } from '../errors.js'
import { causesOf, type Party } from '../events/blame.js'
import type { Duration } from '../types.js'
import { withSavepoints } from './savepoints.js'
import { CHECKPOINT_COLUMNS, type ProjectionStore, TransactionEndedError } from './store.js'

const READ_ONLY_TRANSACTION = '25006'
const IN_FAILED_TRANSACTION = '25P02'
const UNDEFINED_TABLE = '42P01'
/** By SQLSTATE (PostgreSQL manual, appendix A). The first match counts. */
const PARTIES: readonly (readonly [Party, RegExp])[] = [
  // A serialization failure, a deadlock, or a lock timeout.
  ['contention', /^(40001|40P01|55P03)$/],
  // Bad data, a constraint, a trigger, or an error that a handler has ignored.
  ['event', /^((22|23|P0)...|25P02)$/],
  // A lost connection, a standby, a lack of resources, a shutdown, or failed storage.
  ['database', /^(08|25|40|53|57|58|XX)...$/],
  // The schema, table, column, function, unique index or privilege is not there: the release and the migrations are out of step.
  ['instance', /^(3F000|42P01|42703|42883|42P10|42501)$/]
]

interface Queryable {
  query(text: string, values?: string[]): Promise<{ rows: Record<string, string>[] }>
  on(event: 'error', listener: (error: unknown) => void): unknown
  off(event: 'error', listener: (error: unknown) => void): unknown
}

interface Pool<Client> extends Queryable {
  readonly totalCount: number
  connect(): Promise<Client>
  /** TypeScript infers `Client` only if the overloads line up with those of `pg`. */
  connect(callback: never): void
}

export interface PostgresOptions {
  /** The schema of the table `myelin_checkpoints`, which is created if it is missing. By default, the search path decides. */
  readonly schema?: string | undefined
  /** PostgreSQL ends a transaction that sends no statement for this long, which releases a frozen instance's locks. Defaults to 10 seconds. */
  readonly idleTimeout?: Duration | undefined
}

function ignore(): void {}

/** Returns a store on a `Pool` of the `pg` package. A transaction that a handler begins on its connection becomes a savepoint. */
export function postgres<Client extends Queryable & { release(destroy?: boolean): void }>(
  pool: Pool<Client>,
  options: PostgresOptions = {}
): ProjectionStore<Client> {
  if (pool?.totalCount === undefined) throw new TypeError('postgres() needs a Pool of the pg package')
  const { schema, idleTimeout = '10s' } = checkObject('options', options, ['schema', 'idleTimeout'])
  if (schema !== undefined && !/^[\w-]{1,63}$/.test(checkString('schema', schema)))
    throw invalid('schema', 'a name of up to 63 letters, digits, underscores and hyphens', schema)
  const table = `${schema ? `"${schema}".` : ''}myelin_checkpoints`
  const begin = `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL myelin.in_transaction = 'on';
    SET LOCAL idle_in_transaction_session_timeout = ${checkDuration('idleTimeout', idleTimeout)}`
  const select = `SELECT checkpoint, current_setting('myelin.in_transaction', true) AS in_transaction
    FROM ${table} WHERE name = $1`
  // IF NOT EXISTS would need the right to create a schema or a table even if a migration has created it.
  const create = `DO $$ BEGIN PERFORM FROM ${table}; EXCEPTION WHEN undefined_table THEN
    ${schema ? `IF to_regnamespace('"${schema}"') IS NULL THEN CREATE SCHEMA "${schema}"; END IF;` : ''}
    CREATE TABLE ${table} ${CHECKPOINT_COLUMNS}; END $$`
  // The pool replaces an idle connection that fails, but without a listener the event would end the process.
  pool.off('error', ignore)
  pool.on('error', ignore)
  return {
    async transaction(work) {
      const client = await pool.connect()
      const loan = new Loan(client)
      let lost: unknown
      let isStandby = false
      const onLost = (error: unknown) => (lost ??= error)
      client.on('error', onLost)
      try {
        await client.query(begin)
        const result = await loan.during(work)
        await client.query('COMMIT')
        return result
      } catch (thrown) {
        await client.query('ROLLBACK').catch(onLost)
        const cause = hasState(thrown, IN_FAILED_TRANSACTION) ? ignoredError(loan.lastError) : thrown
        isStandby = hasState(cause, READ_ONLY_TRANSACTION)
        if (lost === undefined) throw cause
        throw new Error(`PostgreSQL could not complete a transaction: ${reasonOf(lost)}`, { cause })
      } finally {
        // After a switchover, only a new connection can reach the new primary.
        client.release(lost !== undefined || isStandby)
        client.off('error', onLost)
      }
    },
    prepare: client =>
      client.query(`SELECT pg_advisory_xact_lock(hashtext('myelin_checkpoints')); ${create}`),
    read: key =>
      pool.query(select, [key]).then(
        ({ rows }) => rows[0]?.checkpoint,
        error => (hasState(error, UNDEFINED_TABLE) ? undefined : Promise.reject(error))
      ),
    async lock(client, key) {
      const [row] = (await client.query(`${select} FOR UPDATE`, [key])).rows
      if (row !== undefined && row.in_transaction !== 'on') throw new TransactionEndedError()
      return row?.checkpoint
    },
    write: (client, key, checkpoint) =>
      client.query(`INSERT INTO ${table} VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET checkpoint = $2`, [
        key,
        checkpoint
      ]),
    blame(error) {
      const { code, message } = Object(error)
      // The pool's `query_timeout` has no code.
      return message === 'Query read timeout'
        ? 'database'
        : PARTIES.find(([, states]) => states.test(code))?.[0]
    }
  }
}

/** Lends a connection to handlers in such a way that none of their statements can run outside its transaction. */
class Loan<Client extends Queryable> {
  /** The latest error of a statement, not counting those that merely follow from it. */
  lastError: unknown
  #isOver = false

  constructor(private readonly client: Client) {}

  async during<Result>(work: (client: Client) => Result): Promise<Awaited<Result>> {
    // Kysely releases its connection after each statement.
    const overrides = new Map<unknown, unknown>([
      ['query', this.#query],
      ['release', ignore]
    ])
    try {
      return await work(
        new Proxy(this.client, { get: (client, key) => overrides.get(key) ?? Reflect.get(client, key) })
      )
    } finally {
      this.#isOver = true
    }
  }

  /** Takes what `query` of `pg` does: a text, an object with one, or a cursor, and then values or a callback. */
  readonly #query = (query: string | { readonly text?: unknown }, ...rest: unknown[]): unknown => {
    if (this.#isOver)
      throw new Error('The transaction of this batch is over. A handler must await all of its statements')
    const text = typeof query === 'string' ? query : query?.text
    const safe = typeof text === 'string' ? withSavepoints(text) : text
    const sent = safe === text ? query : typeof query === 'string' ? safe : { ...query, text: safe }
    const result = Reflect.apply(this.client.query, this.client, [sent, ...rest])
    if (typeof result?.then !== 'function') return result
    return result.then(undefined, (error: unknown) => {
      if (!hasState(error, IN_FAILED_TRANSACTION)) this.lastError = error
      throw error
    })
  }
}

function hasState(error: unknown, sqlState: string): boolean {
  return causesOf(error).some(cause => Object(cause).code === sqlState)
}

/** The ignored error is the cause, because a deadlock, for example, is not the event's fault even then. */
function ignoredError(cause: unknown): Error {
  const message = `A handler has ignored an SQL error that aborted the transaction${cause ? ` (${reasonOf(cause)})` : ''}. Let it propagate, or use a savepoint`
  return Object.assign(new Error(message, { cause }), { code: IN_FAILED_TRANSACTION })
}
