import { Mutex } from '../calls/waiting.js'
import { causesOf } from '../events/blame.js'
import {
  COMMON_SETTINGS,
  OverlapError,
  type OwnTransaction,
  settingsIn,
  withSavepoints
} from './savepoints.js'

export const IN_FAILED_TRANSACTION = '25P02'
const READ_SETTINGS = 'SELECT name, current_setting(name, true) AS value FROM unnest($1::text[]) AS name'
/** For the session, or a plain SET would come back after the commit and stay on the pool's connection. The timeout is the batch's own. */
const RESTORE_SETTINGS = `SELECT set_config(name, value, name = 'idle_in_transaction_session_timeout')
  FROM unnest($1::text[], $2::text[]) AS saved (name, value)
  WHERE coalesce(current_setting(name, true), '') <> coalesce(value, '')`

export interface Queryable {
  query(text: string, values?: unknown[]): Promise<{ rows: Record<string, string>[] }>
  on(event: 'error', listener: (error: unknown) => void): unknown
  off(event: 'error', listener: (error: unknown) => void): unknown
}

type Query = string | Readonly<Partial<Record<'text' | 'values' | 'submit' | 'callback', unknown>>>
/** The former values of settings, by name. */
type Settings = Map<string, string | undefined>

const loans = new WeakMap<object, Loan<Queryable>>()

/** Tells the loan of a connection that a handler has returned. */
export function endHandler(lent: Queryable): void {
  loans.get(lent)?.endHandler()
}

/** Lends a PostgreSQL connection to handlers in such a way that none can leave its transaction, or pass its settings on to the next. */
export class Loan<Client extends Queryable> {
  /** The latest error of a statement, not counting those that merely follow from it, until a handler has recovered from it. */
  lastError: unknown
  #isAborted = false
  #isOver = false
  /** It fails the batch even if it is caught, because the ROLLBACK that follows would undo the other transaction. */
  #overlap: OverlapError | undefined
  #own: OwnTransaction = 'none'
  readonly #beforeHandler: Settings = new Map()
  /** Unlike a commit, releasing a savepoint keeps the effect of SET LOCAL. */
  readonly #beforeOwn: Settings = new Map()
  readonly #statements = new Mutex()

  constructor(private readonly client: Client) {}

  async during<Result>(work: (client: Client) => Result): Promise<Awaited<Result>> {
    // Kysely releases its connection after each statement.
    const overrides = new Map<unknown, unknown>([
      ['query', this.#query],
      ['release', () => {}]
    ])
    const lent = new Proxy(this.client, {
      get: (client, key) => overrides.get(key) ?? Reflect.get(client, key)
    })
    loans.set(lent, this)
    let result: Awaited<Result>
    try {
      result = await work(lent)
    } finally {
      this.#isOver = true
      await this.#statements.idle()
    }
    if (this.#overlap) throw this.#overlap
    return result
  }

  /** Nobody waits for this, because a failure aborts the transaction, and so fails the next statement. */
  endHandler(): void {
    void this.#inTurn(async () => {
      // A savepoint that is left open would let a later handler roll back the writes of this one.
      if (this.#own === 'open') await this.#send('COMMIT', undefined)
      this.#own = 'none'
      if (!this.#isAborted) this.lastError = undefined
      await this.#restore(this.#beforeHandler)
    })
  }

  /** Takes what `query` of `pg` does: a text, an object with one, or a cursor, and then values or a callback. */
  readonly #query = (query: Query, ...rest: unknown[]): unknown => {
    if (this.#isOver)
      throw new Error('The transaction of this batch is over. A handler must await all of its statements')
    if (typeof query !== 'string' && query.submit) {
      void this.#inTurn(() => Reflect.apply(this.client.query, this.client, [query, ...rest]))
      return query
    }
    const callback = typeof rest.at(-1) === 'function' ? rest.pop() : Object(query).callback
    const result = this.#inTurn(() => this.#send(query, rest[0]))
    if (callback === undefined) return result
    return void result.then(value => callback(null, value), callback)
  }

  async #send(query: Query, values: unknown): Promise<unknown> {
    const config = typeof query === 'string' ? { text: query } : query
    const sql = `${config.text ?? ''}`
    const { text, state, begins } = withSavepoints(sql, this.#own)
    const isOwn = begins || this.#own === 'open'
    const names = [...(begins ? COMMON_SETTINGS : []), ...settingsIn(sql, values ?? config.values)]
    await this.#save(isOwn ? this.#beforeOwn : this.#beforeHandler, names)
    // If a statement fails, the transaction stays open for the handler's ROLLBACK.
    if (isOwn) this.#own = 'open'
    const sent = {
      ...config,
      text: config.text && text,
      values: values ?? config.values,
      callback: undefined
    }
    const result = await Reflect.apply(this.client.query, this.client, [sent])
    this.#own = state
    this.#isAborted = false
    if (!/\b(rollback|release)\b/i.test(text)) this.lastError = undefined
    if (state !== 'open') await this.#restore(this.#beforeOwn)
    return result
  }

  async #save(settings: Settings, names: string[]): Promise<void> {
    const missing = names.filter(name => !settings.has(name))
    if (missing.length === 0) return
    for (const { name, value } of (await this.client.query(READ_SETTINGS, [missing])).rows)
      settings.set(name!, value)
  }

  async #restore(settings: Settings): Promise<void> {
    if (settings.size > 0)
      await this.client.query(RESTORE_SETTINGS, [[...settings.keys()], [...settings.values()]])
    settings.clear()
  }

  /** What is sent for a statement depends on the outcome of those before it. */
  #inTurn<Result>(task: () => Result): Promise<Result> {
    return this.#statements.run(async () => {
      try {
        return await task()
      } catch (error) {
        if (error instanceof OverlapError) this.#overlap = error
        if (!hasState(error, IN_FAILED_TRANSACTION)) {
          this.lastError = error
          this.#isAborted = true
        }
        throw error
      }
    })
  }
}

export function hasState(error: unknown, ...sqlStates: string[]): boolean {
  return causesOf(error).some(cause => sqlStates.includes(Object(cause).code))
}
