import { setTimeout } from 'node:timers/promises'
import { reasonOf } from '../errors.js'
import { causesOf, type Party } from '../events/blame.js'
import { CHECKPOINT_COLUMNS, type ProjectionStore, TransactionEndedError } from './store.js'

/** The drivers represent result codes differently, but both pass on SQLite's messages. */
const PARTIES: readonly (readonly [Party, RegExp])[] = [
  [
    'database',
    /is locked|disk is full|disk I\/O|readonly database|out of memory|image is malformed|unable to open/
  ],
  ['instance', /no such (table|column|function)|has no column named/],
  ['event', /constraint failed/]
]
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

/** The latest task of each connection. A connection has one transaction at a time, so all segments and projections take turns. */
const latestTasks = new WeakMap<Database, Promise<unknown>>()

/**
 * Returns a store on a database of `node:sqlite` or `better-sqlite3`. Any other statement on that connection may become part of a batch's
 * transaction, so run it through the store's `transaction`, or on a second connection. A handler's own `BEGIN` fails.
 */
export function sqlite<Db extends Database>(db: Db): ProjectionStore<Db> {
  const isInTransaction = () => db?.isTransaction ?? db?.inTransaction
  if (isInTransaction() === undefined)
    throw new TypeError(
      'sqlite() needs a database of better-sqlite3, or of node:sqlite in Node.js 22.16 or later'
    )
  const inTurn = <Result>(task: () => Promise<Result>) => {
    const result = Promise.resolve(latestTasks.get(db)).then(task, task)
    latestTasks.set(db, result)
    return result
  }
  const select = (key: string): string | undefined =>
    db.prepare("SELECT 1 FROM sqlite_master WHERE name = 'myelin_checkpoints'").get() &&
    Object(db.prepare('SELECT checkpoint FROM myelin_checkpoints WHERE name = ?').get(key)).checkpoint
  return {
    transaction: work =>
      inTurn(async () => {
        await whenUnlocked(() => db.exec('BEGIN IMMEDIATE'))
        try {
          const result = await inSavepoint(db, work)
          await whenUnlocked(() => db.exec('COMMIT'))
          return result
        } catch (error) {
          if (isInTransaction()) db.exec('ROLLBACK')
          throw error
        }
      }),
    prepare: () => db.exec(`CREATE TABLE IF NOT EXISTS myelin_checkpoints ${CHECKPOINT_COLUMNS}`),
    read: key => inTurn(() => whenUnlocked(() => select(key))),
    lock: (_, key) => select(key),
    write: (_, key, checkpoint) =>
      db.prepare('REPLACE INTO myelin_checkpoints VALUES (?, ?)').run(key, checkpoint),
    check() {
      if (!isInTransaction()) throw new TransactionEndedError()
    },
    blame: error =>
      isFromSqlite(error) ? PARTIES.find(([, message]) => message.test(reasonOf(error)))?.[0] : undefined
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
  let result: Awaited<Result>
  try {
    result = await work(db)
  } catch (cause) {
    // Some errors of SQLite, such as a full disk, roll the transaction back. That is harmless if they propagate.
    throw hasEnded() && !causesOf(cause).some(isFromSqlite) ? new TransactionEndedError({ cause }) : cause
  }
  if (hasEnded()) throw new TransactionEndedError()
  return result
}

function isFromSqlite(error: unknown): boolean {
  return /SQLITE/.test(Object(error).code)
}

/** Waits for the lock of another connection. SQLite's own busy timeout would block the event loop, which that connection may need. */
async function whenUnlocked<Result>(statement: () => Result): Promise<Result> {
  for (const endMs = performance.now() + BUSY_TIMEOUT_MS; ; await setTimeout(BUSY_POLL_MS)) {
    try {
      return statement()
    } catch (error) {
      if (performance.now() > endMs || !/is locked/.test(reasonOf(error))) throw error
    }
  }
}
