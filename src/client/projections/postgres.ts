import { checkDuration, checkObject } from '../check.js'
import { reasonOf } from '../errors.js'
import type { Duration } from '../types.js'
import { CHECKPOINTS_TABLE, isCausedBy, type ProjectionStore, TRANSACTION_ENDED } from './store.js'

/** The SQLSTATEs of a lost connection, a standby, a deadlock, a lack of resources, a lock timeout, a shutdown, and failed storage. */
const OUTAGE = /^((08|25|40|53|57|58|XX)...|55P03)$/
const IN_FAILED_TRANSACTION = /^25P02$/
const UNDEFINED_TABLE = /^42P01$/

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

function ignore(): void {}

/**
 * Returns a store on a `Pool` of the `pg` package. PostgreSQL ends a transaction that sends no statement for `idleTimeout`, by default 10
 * seconds, which releases the locks of a frozen instance.
 */
export function postgres<Client extends Queryable & { release(destroy?: boolean): void }>(
  pool: Pool<Client>,
  options: { readonly idleTimeout?: Duration | undefined } = {}
): ProjectionStore<Client> {
  if (pool?.totalCount === undefined) throw new TypeError('postgres() needs a Pool of the pg package')
  const { idleTimeout = '10s' } = checkObject('options', options, ['idleTimeout'])
  const begin = `BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL myelin.in_transaction = 'on';
    SET LOCAL idle_in_transaction_session_timeout = ${checkDuration('idleTimeout', idleTimeout)}`
  const select = `SELECT checkpoint, current_setting('myelin.in_transaction', true) AS in_transaction
    FROM myelin_checkpoints WHERE name = $1`
  // The pool replaces an idle connection that fails, but without a listener the event would end the process.
  pool.off('error', ignore)
  pool.on('error', ignore)
  return {
    async transaction(work) {
      const client = await pool.connect()
      let lost: unknown
      const onLost = (error: unknown) => (lost ??= error)
      client.on('error', onLost)
      try {
        await client.query(begin)
        const result = await work(client)
        await client.query('COMMIT')
        return result
      } catch (cause) {
        await client.query('ROLLBACK').catch(onLost)
        if (isCausedBy(cause, 'code', IN_FAILED_TRANSACTION)) throw new Error(TRANSACTION_ENDED, { cause })
        if (lost === undefined && !isCausedBy(cause, 'code', OUTAGE)) throw cause
        throw new Error(`PostgreSQL could not complete a transaction: ${reasonOf(lost ?? cause)}`, { cause })
      } finally {
        client.release(lost !== undefined)
        client.off('error', onLost)
      }
    },
    // IF NOT EXISTS would need the right to create tables even if a migration has created this one.
    prepare: client =>
      client.query(`SELECT pg_advisory_xact_lock(hashtext('myelin_checkpoints'));
        DO $$ BEGIN PERFORM FROM myelin_checkpoints; EXCEPTION WHEN undefined_table THEN CREATE TABLE ${CHECKPOINTS_TABLE}; END $$`),
    read: key =>
      pool.query(select, [key]).then(
        ({ rows }) => rows[0]?.checkpoint,
        error => (isCausedBy(error, 'code', UNDEFINED_TABLE) ? undefined : Promise.reject(error))
      ),
    async lock(client, key) {
      const [row] = (await client.query(`${select} FOR UPDATE`, [key])).rows
      if (row !== undefined && row.in_transaction !== 'on') throw new Error(TRANSACTION_ENDED)
      return row?.checkpoint
    },
    write: (client, key, checkpoint) =>
      client.query(
        'INSERT INTO myelin_checkpoints VALUES ($1, $2) ON CONFLICT (name) DO UPDATE SET checkpoint = $2',
        [key, checkpoint]
      )
  }
}
