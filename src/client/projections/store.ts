import type { Party } from '../events/blame.js'
import type { Awaitable } from '../types.js'

/** The database of a read model. It keeps one checkpoint per projection, which is an opaque text under a key. */
export interface ProjectionStore<Transaction> {
  /**
   * Commits what `work` does, or rolls it back and rejects. It is called concurrently. Pass on the error of `work` as it is, because one that
   * is wrapped counts as a failure of the database.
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
  /** Called after each handler, and after `setup`. Throws if the transaction has ended, which stops the projection until it is rebuilt. */
  check?(transaction: Transaction): void
  /**
   * Returns whose fault an error of the database is, or undefined if that depends on who has thrown it. It is called for each cause. Return
   * `event` for an error with which a commit refuses what the handlers have written, such as that of a deferred constraint.
   */
  blame?(error: unknown): Party | undefined
}

export const CHECKPOINT_COLUMNS = '(name text PRIMARY KEY, checkpoint text NOT NULL)'

/** Some writes of a batch may have been committed without its checkpoint, so it must not be repeated. */
export class TransactionEndedError extends Error {
  constructor(options?: { readonly cause?: unknown }) {
    super('A handler or an SQL error has ended the transaction', options)
  }
}
