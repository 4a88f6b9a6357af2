import { checkDuration, checkObject, checkString, invalid } from '../check.js'
import { reasonOf } from '../errors.js'
import { blame, causesOf, type Party } from '../events/blame.js'
import type { Duration } from '../types.js'
import { endHandler, hasState, IN_FAILED_TRANSACTION, Loan, type Queryable } from './loan.js'
import { OverlapError } from './savepoints.js'
import { CHECKPOINT_COLUMNS, type ProjectionStore, TransactionEndedError } from './store.js'

const READ_ONLY_TRANSACTION = '25006'
const NO_TRANSACTION = '25P01'
const NO_SUCH_SAVEPOINT = '3B001'
const UNDEFINED_TABLE = '42P01'
/** It lasts as long as the transaction, and so tells whether a statement has ended that in spite of `withSavepoints`. */
const BATCH_SAVEPOINT = 'SAVEPOINT myelin_batch'
/** By SQLSTATE (PostgreSQL manual, appendix A). The first match counts. */
const PARTIES: readonly (readonly [Party, RegExp])[] = [
  // A serialization failure, a deadlock, or a lock timeout.
  ['contention', /^(40001|40P01|55P03)$/],
  // Bad data, a constraint, a trigger, or an error that a handler has ignored.
  ['event', /^((22|23|P0)...|25P02)$/],
  // A lost connection, a standby, a timeout, a lack of resources, a shutdown, or failed storage. The other codes of classes 08 and 25 can
  // come from a statement, such as one with a NUL or too many parameters.
  ['database', /^(080..|25006|25P0[34]|(40|53|57|58|XX)...)$/],
  // The schema, table, column, function, unique index or privilege is not there: the release and the migrations are out of step.
  ['instance', /^(3F000|42P01|42703|42883|42P10|42501)$/]
]

/** The errors with which a commit has failed. A deferred trigger can raise any code. */
const commitErrors = new WeakSet<object>()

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
    SET LOCAL idle_in_transaction_session_timeout = ${checkDuration('idleTimeout', idleTimeout)}; ${BATCH_SAVEPOINT}`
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
      let isUnfit = false
      let rollback = 'ROLLBACK'
      const onLost = (error: unknown) => (lost ??= error)
      client.on('error', onLost)
      try {
        await client.query(begin)
        rollback = `ROLLBACK TO ${BATCH_SAVEPOINT}; ROLLBACK`
        const result = await loan.during(work)
        // A commit that fails ends the transaction too.
        rollback = 'ROLLBACK'
        await client.query('COMMIT').catch(error => {
          commitErrors.add(error)
          throw error
        })
        return result
      } catch (thrown) {
        const cause = explain(thrown, loan.lastError)
        await client.query(rollback).catch(error => {
          onLost(error)
          if (hasState(error, NO_TRANSACTION, NO_SUCH_SAVEPOINT)) throw new TransactionEndedError({ cause })
        })
        // After a switchover, only a new connection can reach the new primary.
        isUnfit = hasState(cause, READ_ONLY_TRANSACTION) || causesOf(cause).some(isStalePlan)
        if (lost === undefined) throw cause
        throw new Error(`PostgreSQL could not complete a transaction: ${reasonOf(lost)}`, { cause })
      } finally {
        client.release(lost !== undefined || isUnfit)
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
    check: endHandler,
    blame: partyOf
  }
}

function partyOf(error: unknown): Party | undefined {
  const { code, message } = Object(error)
  // The pool's `query_timeout` has no code.
  if (message === 'Query read timeout' || isStalePlan(error)) return 'database'
  const party = PARTIES.find(([, states]) => states.test(code))?.[0]
  return party ?? (commitErrors.has(Object(error)) || error instanceof OverlapError ? 'event' : undefined)
}

/** A prepared statement whose result a migration has changed fails for as long as its connection lasts. Its code, 0A000, has other uses. */
function isStalePlan(error: unknown): boolean {
  return Object(error).routine === 'RevalidateCachedQuery'
}

/** Returns what a transaction fails with. A handler may have ignored the last error of a statement, or thrown another in its place. */
function explain(thrown: unknown, lastError: unknown): unknown {
  if (hasState(thrown, IN_FAILED_TRANSACTION)) return ignoredError(lastError)
  const isHidden =
    !causesOf(thrown).includes(lastError) && blame(lastError, { store: { blame: partyOf } }) !== 'event'
  return isHidden
    ? new Error(`${reasonOf(thrown)} (after: ${reasonOf(lastError)})`, { cause: lastError })
    : thrown
}

/** The ignored error is the cause, because a deadlock, for example, is not the event's fault even then. */
function ignoredError(cause: unknown): Error {
  const message = `A handler has ignored an SQL error that aborted the transaction${cause ? ` (${reasonOf(cause)})` : ''}. Let it propagate, or use a savepoint`
  return Object.assign(new Error(message, { cause }), { code: IN_FAILED_TRANSACTION })
}
