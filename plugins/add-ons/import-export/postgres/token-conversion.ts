import { counted } from '../../../../src/cli/progress.js'
import { formatList } from '../../../../src/kernel/index.js'
import { printable } from '../cut.js'
import { planTokens, type TokenOptions, type TokenPlan } from './token-plan.js'
import { fingerprintOf, KEPT_TOKENS_TABLE, type TokenEntry, type TokenStore } from './token-store.js'

/** The tokens of all applications' databases at one moment, and their conversion. */
export class TokenConversion {
  readonly #plans = new Map<TokenStore, TokenPlan>()
  /** Processors that still run. */
  readonly claims: string[] = []
  /** Everything else that prevents the conversion. */
  readonly obstacles: string[] = []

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
  async plan(options: Omit<TokenOptions, 'gapsForms'>): Promise<void> {
    const processors = new Set([...this.entries.values()].flat().map(({ processor }) => processor))
    for (const name of options.except)
      if (!processors.has(name))
        this.obstacles.push(`--except names ${name}, but no such processor has a token.`)
    for (const [store, entries] of this.entries) {
      const gapsForms = new Map()
      if (options.destination === 'postgres')
        for (const table of store.tables) gapsForms.set(table, await store.readGapsForm(table))
      const plan = planTokens(entries, { ...options, gapsForms })
      const inStore = (text: string) => (this.entries.size > 1 ? `In ${store.database.name}: ${text}` : text)
      this.#plans.set(store, plan)
      this.claims.push(...plan.claims.map(inStore))
      this.obstacles.push(...plan.obstacles.map(inStore))
      const missing = await store.findMissingPrivileges(plan.changes)
      if (missing.length > 0)
        this.obstacles.push(
          `The user of ${store.database.name} needs ${formatList(missing)}. Name that database with --token-store, and a user who has this.`
        )
    }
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
      ...(lines.length > 0 ? lines : ['nothing to convert']).map(line => `  ${printable(line)}`)
    ])
  }

  /** Changes each database in a transaction of its own, and reports on each. */
  async *apply(): AsyncGenerator<{ count: number; line: string }> {
    for (const [store, { changes }] of this.#plans) {
      if (changes.length === 0) continue
      await store.apply(changes)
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
