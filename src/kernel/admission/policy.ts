import type { Account, AccountLevel, Owner } from './account.js'

/** The context of usage by callers that have not been authenticated. */
export const UNAUTHENTICATED = '<unauthenticated>'

/** Describes a resource that clients compete for. */
export interface ResourceOptions {
  /** A plural or mass noun, such as `memory` or `searches`. It appears in messages, and is the `resource` label of the metrics. */
  readonly name: string
  readonly max: number
  /** The property that sets `max`, if there is one. */
  readonly property?: string
  /** Memory is counted in bytes. It may be overcommitted slightly, whereas slots never are. */
  readonly unit: 'bytes' | 'slots'
  /** For each level, the percentage that one account may use of what everyone else on the node leaves free. */
  readonly sharePercent: Readonly<Record<keyof Owner, number>>
  /** Caps the percentage of a context, for a resource that is too scarce for the configured one. */
  readonly contextPercentMax?: number
  /** A fixed limit for each application or user, across all contexts. It does not apply without access control. */
  readonly callerLimit?: { readonly max: number; readonly property: string }
}

const UNAUTHENTICATED_SHARE = 1 / 32
/** A client is never refused memory while it uses less than this, so that it can always make a few small calls. */
const GUARANTEED_BYTES = 64 * 1024
/** Light clients may exceed the limit of their caller, their context and the node by this fraction of the node's limit. */
const RESERVE_FRACTION = 1 / 16
/** A client is light while it uses at most this fraction of the node's limit. */
const LIGHT_CLIENT_FRACTION = 1 / 64

/**
 * Decides how much of a resource each account may use. An account's limit is its share of what everyone else leaves free, so something is
 * always left for a newcomer, and limits shrink as the node fills up. This is the dynamic threshold scheme of shared-memory switches
 * (Choudhury and Hahne, IEEE/ACM Transactions on Networking 6(2), 1998).
 */
export class SharingPolicy {
  readonly #guaranteed: number
  readonly reserve: number

  constructor(private readonly options: ResourceOptions) {
    const isMemory = options.unit === 'bytes'
    this.#guaranteed = isMemory ? Math.min(GUARANTEED_BYTES, options.max * LIGHT_CLIENT_FRACTION) : 0
    this.reserve = isMemory ? options.max * RESERVE_FRACTION : 0
  }

  shareOf(level: AccountLevel, name: string): number {
    if (level === 'node') return 1
    return level === 'context' && name === UNAUTHENTICATED
      ? UNAUTHENTICATED_SHARE
      : this.percentOf(level) / 100
  }

  percentOf(level: keyof Owner): number {
    const { sharePercent, contextPercentMax = 100 } = this.options
    return level === 'context' ? Math.min(sharePercent.context, contextPercentMax) : sharePercent[level]
  }

  /** Returns whether `amount` more would take the caller of `client` above `callerLimit`. */
  exceedsCallerLimit(client: Account, node: Account, amount: number): boolean {
    const { callerLimit } = this.options
    if (callerLimit === undefined) return false
    const { name } = client.parent!
    if (name === client.name) return false
    let needed = amount
    for (const context of node.children.values()) needed += context.children.get(name)?.used ?? 0
    return needed > callerLimit.max
  }

  /** Returns the usage above which an account is evicted from. Only unconditional charges and guarantees can take it that high. */
  ceilingOf(share: number): number {
    return this.reserve === 0 ? Number.POSITIVE_INFINITY : share * this.options.max + 2 * this.reserve
  }

  /** Returns the current limit of an account. Below the node, it is at least 1, so that the last free slot can be used. */
  limitOf(account: Account, node: Account): number {
    if (account === node) return this.options.max
    return Math.max(1, Math.floor(account.share * (this.options.max - node.used + account.used)))
  }

  /**
   * Returns the highest account whose limit would be exceeded if `client` used `amount` more, or undefined if the amount fits. For a loan,
   * all borrowed amounts count twice. Loans can therefore take only half of what is available, and leave the rest to work that cannot wait.
   */
  findExceeded(client: Account, node: Account, amount: number, isLoan = false): Account | undefined {
    const clientAmount = client.used + amount
    if (clientAmount <= this.#guaranteed) return undefined
    const reserve = clientAmount <= this.options.max * LIGHT_CLIENT_FRACTION ? this.reserve : 0
    let exceeded: Account | undefined
    for (let account: Account | undefined = client; account !== undefined; account = account.parent) {
      const needed = account.used + amount + (isLoan ? account.borrowed : 0)
      if (needed > this.limitOf(account, node) + reserve) exceeded = account
    }
    return exceeded ?? (this.exceedsCallerLimit(client, node, amount) ? client.parent : undefined)
  }
}
