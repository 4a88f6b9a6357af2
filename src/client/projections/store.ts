import type { Party } from '../events/blame.js'
import type { Awaitable } from '../types.js'

/** The database of a read model. It keeps one checkpoint per projection, which is an opaque text under a key. */
export interface ProjectionStore<Transaction> {
  /**
   * Commits what `work` does, or rolls it back and rejects. It is called concurrently. An event can be parked only if this rejects with the
   * very error that `work` threw, so wrap an error that is not the event's fault.
   */
  transaction<Result>(work: (transaction: Transaction) => Awaitable<Result>): Promise<Result>
  /** Creates the table of checkpoints if it is missing, and blocks other calls of `prepare` until the transaction ends. */
  prepare(transaction: Transaction): unknown
  /** Returns a committed checkpoint, or undefined if it or its table is missing. */
  read(key: string): Awaitable<string | undefined>
  /** Returns the latest checkpoint, and blocks other calls of `lock` for that key until the transaction ends. */
  lock(transaction: Transaction, key: string): Awaitable<string | undefined>
  /** Inserts or replaces a checkpoint. */
  write(transaction: Transaction, key: string, checkpoint: string): unknown
  /** Called after each handler. Throws if the transaction has ended, so that later handlers do not run outside it. */
  check?(transaction: Transaction): void
  /**
   * Returns whose fault an error of the database is, or undefined if that depends on who has thrown it. It is called for each cause. Return
   * `event` for an error with which a commit refuses what the handlers have written, such as that of a deferred constraint.
   */
  blame?(error: unknown): Party | undefined
}

export const CHECKPOINTS_TABLE = 'myelin_checkpoints (name text PRIMARY KEY, checkpoint text NOT NULL)'
export const TRANSACTION_ENDED =
  'A handler has ended the transaction, or ignored an SQL error that aborted it. Let the error propagate, or use a savepoint'

/** Returns whether a member of an error, or of one of its causes, matches a pattern. Handlers and query builders wrap a driver's errors. */
export function isCausedBy(error: unknown, member: string, pattern: RegExp, depth = 8): boolean {
  const { [member]: value, cause } = Object(error)
  return pattern.test(value) || (depth > 0 && isCausedBy(cause, member, pattern, depth - 1))
}
