import { counted, formatCount } from '../../../../src/cli/progress.js'
import { formatList } from '../../../../src/kernel/index.js'
import { printable } from '../cut.js'
import { type History, KEPT_TOKENS_TABLE, type SwitchOverRecord } from './kept-tokens.js'
import { findLags, planTokens, type TokenOptions, type TokenPlan } from './token-plan.js'
import { fingerprintOf, type TokenEntry, type TokenStore, type TokenTable } from './token-store.js'

const LISTED_LAGS_MAX = 2

/** Returns a few words on whether the processors have caught up, for the status line. */
export async function describeLags(stores: readonly TokenStore[], options: TokenOptions): Promise<string> {
  const lags: [string, number][] = []
  for (const store of stores) {
    const entries = await store
      .read(store.tables.filter(({ claim }) => claim !== undefined))
      .catch(() => undefined)
    if (entries === undefined) return 'the tokens cannot be read'
    lags.push(...findLags(entries, options))
  }
  const listed = lags
    .slice(0, LISTED_LAGS_MAX)
    .map(([processor, lag]) => `${printable(processor)} by ${formatCount(lag)}`)
  const others = lags.length > LISTED_LAGS_MAX ? [`${lags.length - LISTED_LAGS_MAX} more`] : []
  return lags.length === 0 ? 'all processors have caught up' : `behind: ${formatList([...listed, ...others])}`
}

/** The tokens of all applications' databases at one moment, and their conversion. */
export class TokenConversion {
  readonly #plans = new Map<TokenStore, TokenPlan>()
  /** Processors that still run. */
  readonly claims: string[] = []
  /** Everything else that prevents the conversion. */
  readonly obstacles: string[] = []
  /** The subset of `obstacles` for tokens that were converted for another context, or for another copy of this one. */
  readonly mismatches: string[] = []

  private constructor(private readonly entries: Map<TokenStore, readonly TokenEntry[]>) {}

  /** A database that cannot be read is an obstacle. */
  static async read(stores: readonly TokenStore[]): Promise<TokenConversion> {
    const conversion = new TokenConversion(new Map())
    for (const store of stores)
      await store.read().then(
        entries => conversion.entries.set(store, entries),
        error => conversion.obstacles.push(`The tokens cannot be read: ${error.message}.`)
      )
    return conversion
  }

  /** Call it once the order has every event that existed when the tokens were read. */
  async plan(options: TokenOptions): Promise<void> {
    const processors = new Set([...this.entries.values()].flat().map(({ processor }) => processor))
    const unknown = this.obstacles.length > 0 ? [] : options.except.filter(name => !processors.has(name))
    for (const name of unknown)
      this.obstacles.push(`--except names ${name}, but no such processor has a token.`)
    for (const [store, entries] of this.entries) {
      const histories = new Map<TokenTable, History>()
      for (const table of store.tables) histories.set(table, await store.readHistory(table))
      const plan = planTokens(entries, histories, options)
      const inStore = (text: string) => (this.entries.size > 1 ? `In ${store.database.name}: ${text}` : text)
      this.#plans.set(store, plan)
      this.claims.push(...plan.claims.map(inStore))
      this.obstacles.push(...plan.obstacles.map(inStore))
      this.mismatches.push(...plan.mismatches.map(inStore))
      if (plan.changes.length > 0 && (await store.database.isStandby()))
        this.obstacles.push(
          `The ${store.database.name} is a standby. Its tokens can be changed only on the primary.`
        )
      const missing = await store.findMissingPrivileges(plan.changes)
      if (missing.length > 0)
        this.obstacles.push(
          `The user of ${store.database.name} needs ${formatList(missing)}. Name that database with --token-store, and a user who has this.`
        )
    }
    if ([...this.#plans.values()].some(({ obstacles }) => obstacles.length > 0))
      this.obstacles.push(
        'A processor that no longer exists, or reads another event store, can be left alone with --except.'
      )
  }

  get changeCount(): number {
    return [...this.#plans.values()].reduce((sum, { changes }) => sum + changes.length, 0)
  }

  /** Returns whether both would replace the same tokens with the same new ones. */
  isSameAs(other: TokenConversion): boolean {
    return this.#summary() === other.#summary()
  }

  describe(): string[] {
    return [...this.#plans].flatMap(([{ database, tables }, { lines }]) => [
      `Tokens in ${formatList(tables.map(({ name }) => name))} of ${database.name}:`,
      ...(lines.length > 0 ? lines : ['none']).map(line => `  ${printable(line)}`)
    ])
  }

  /** Changes each database in a transaction of its own, and reports on each. */
  async *apply(switchOver: SwitchOverRecord): AsyncGenerator<{ count: number; line: string }> {
    for (const [store, { changes }] of this.#plans) {
      if (changes.length === 0) continue
      await store.apply(changes, switchOver)
      const count = changes.length
      yield {
        count,
        line: `Converted ${counted(count, 'token')} in ${store.database.name}. The old ones are in its table ${KEPT_TOKENS_TABLE}.`
      }
    }
  }

  #summary(): string {
    const changes = [...this.#plans.values()].flatMap(({ changes }) => changes)
    return JSON.stringify(changes.map(({ entry, token }) => [fingerprintOf(entry), token]))
  }
}
