import { setTimeout } from 'node:timers/promises'
import { Mutex } from '../calls/waiting.js'
import { reasonOf } from '../errors.js'
import { CHECKPOINT_COLUMNS, type ProjectionStore, TransactionEndedError } from './store.js'

/** Primary result codes (https://sqlite.org/rescode.html). `node:sqlite` reports their numbers, and `better-sqlite3` their names. */
const STORAGE_FAILURES = {
  BUSY: 5,
  LOCKED: 6,
  NOMEM: 7,
  READONLY: 8,
  IOERR: 10,
  CORRUPT: 11,
  FULL: 13,
  CANTOPEN: 14
}
/** These have only the generic result code. */
const SCHEMA_MISMATCH = /^no such (table|column|function)|has no column named/
/** Its row survives the transaction only if that is committed. */
const WITNESS = 'temp.myelin_witness'
/** It lasts as long as the transaction, and so tells that from one that a handler has begun in its place. */
const SAVEPOINT = 'SAVEPOINT myelin_batch'
const BUSY_TIMEOUT_MS = 5000
const BUSY_POLL_MS = 10

interface Database {
  readonly isTransaction?: boolean
  readonly inTransaction?: boolean
  exec(sql: string): unknown
  prepare(sql: string): { get(...values: string[]): unknown; run(...values: string[]): unknown }
}

/** A connection has one transaction at a time, so all segments and projections take turns. */
const mutexes = new WeakMap<Database, Mutex>()

/**
 * Returns a store on a database of `node:sqlite` or `better-sqlite3`. Any other statement on that connection may become part of a batch's
 * transaction, so run it through the store's `transaction`, or on a second connection. A handler's own `BEGIN` fails.
 */
export function sqlite<Db extends Database>(db: Db): ProjectionStore<Db> {
  if (isInTransaction(db) === undefined)
    throw new TypeError('sqlite() needs a database of better-sqlite3 or of node:sqlite')
  const mutex = mutexes.getOrInsertComputed(db, () => new Mutex())
  const select = (key: string): string | undefined =>
    db.prepare("SELECT 1 FROM sqlite_master WHERE name = 'myelin_checkpoints'").get() &&
    Object(db.prepare('SELECT checkpoint FROM myelin_checkpoints WHERE name = ?').get(key)).checkpoint
  return {
    transaction: work =>
      mutex.run(async () => {
        await whenUnlocked(() =>
          db.exec(`CREATE TABLE IF NOT EXISTS ${WITNESS} (id); DELETE FROM ${WITNESS}; BEGIN IMMEDIATE`)
        )
        try {
          const result = await inSavepoint(db, work)
          await whenUnlocked(() => db.exec('COMMIT'))
          return result
        } catch (error) {
          if (isInTransaction(db)) db.exec('ROLLBACK')
          throw error
        }
      }),
    prepare: () => db.exec(`CREATE TABLE IF NOT EXISTS myelin_checkpoints ${CHECKPOINT_COLUMNS}`),
    read: key => mutex.run(() => whenUnlocked(() => select(key))),
    lock: (_, key) => select(key),
    write: (_, key, checkpoint) =>
      db.prepare('REPLACE INTO myelin_checkpoints VALUES (?, ?)').run(key, checkpoint),
    check(transaction) {
      if (!isInTransaction(transaction)) throw new TransactionEndedError()
    },
    blame(error) {
      if (hasResult(error, STORAGE_FAILURES)) return 'database'
      if (hasResult(error, { CONSTRAINT: 19 })) return 'event'
      return hasResult(error, { ERROR: 1 }) && SCHEMA_MISMATCH.test(reasonOf(error)) ? 'instance' : undefined
    }
  }
}

/** Runs `work` in the open transaction. Throws `TransactionEndedError` if some of its writes may have been committed. */
async function inSavepoint<Db extends Database, Result>(
  db: Db,
  work: (db: Db) => Result
): Promise<Awaited<Result>> {
  const hasEnded = () => {
    try {
      db.exec(`RELEASE ${SAVEPOINT}`)
      return false
    } catch (error) {
      return /no such savepoint/.test(reasonOf(error))
    }
  }
  db.exec(SAVEPOINT)
  const { watched, isUndone } = watch(db)
  let result: Awaited<Result>
  try {
    result = await work(watched)
  } catch (cause) {
    // Some errors of SQLite, such as a full disk, roll the transaction back. That is harmless if nothing is written afterwards.
    throw hasEnded() && !isUndone() ? new TransactionEndedError({ cause }) : cause
  }
  if (hasEnded()) throw new TransactionEndedError()
  return result
}

/**
 * The drivers report neither commits nor rollbacks. So each use of `watched` notes how many rows the connection has changed, while the
 * transaction lasts. Once it has ended, `isUndone` proves that it was rolled back, and that nothing has changed since the last note.
 */
function watch<Db extends Database>(db: Db): { watched: Db; isUndone(): boolean } {
  db.exec(`INSERT INTO ${WITNESS} VALUES (1)`)
  const probe = db.prepare(`SELECT total_changes() AS changes, (SELECT id FROM ${WITNESS}) AS witness`)
  const schemaVersion = () => Object(db.prepare('PRAGMA schema_version').get()).schema_version
  const schemaBefore = schemaVersion()
  let noted = Object(probe.get())
  const watched = new Proxy(db, {
    get(_, key) {
      const now = isInTransaction(db) ? Object(probe.get()) : {}
      if (now.witness) noted = now
      const member = Reflect.get(db, key)
      return typeof member === 'function' && key !== 'constructor' ? member.bind(db) : member
    }
  })
  const isUndone = () => {
    try {
      const { changes, witness } = Object(probe.get())
      return !witness && changes === noted.changes && schemaVersion() === schemaBefore
    } catch {
      return false
    }
  }
  return { watched, isUndone }
}

function isInTransaction(db: Database): boolean | undefined {
  return db?.isTransaction ?? db?.inTransaction
}

function hasResult(error: unknown, results: Record<string, number>): boolean {
  const { code, errcode } = Object(error)
  return Object.entries(results).some(([name, number]) =>
    code === 'ERR_SQLITE_ERROR' ? (errcode & 0xff) === number : `${code}`.startsWith(`SQLITE_${name}`)
  )
}

/** Waits for the lock of another connection. SQLite's own busy timeout would block the event loop, which that connection may need. */
async function whenUnlocked<Result>(statement: () => Result): Promise<Result> {
  for (const endMs = performance.now() + BUSY_TIMEOUT_MS; ; await setTimeout(BUSY_POLL_MS)) {
    try {
      return statement()
    } catch (error) {
      if (performance.now() > endMs || !hasResult(error, { BUSY: 5, LOCKED: 6 })) throw error
    }
  }
}
