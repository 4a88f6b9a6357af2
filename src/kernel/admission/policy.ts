import type { Account, AccountLevel, HeavyAccounts, OwnerLevel } from './account.js'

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
  readonly sharePercent: Readonly<Record<OwnerLevel, number>>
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
/** An owner yields to another only if it uses this many times as much, so that owners of similar weight never evict each other. */
const RIVAL_FACTOR = 4
/** Eviction stops once the evictable memory in an account is down to this fraction of its share. That spares the smallest consumers. */
const SPARED_FRACTION = 1 / 4
/** What a read of a large message borrows on a small node: half of the default message size. Smaller loans would admit too many reads. */
const LARGE_LOAN_BYTES = 2 * 1024 * 1024

/**
 * Decides how much of a resource each account may use. An account's limit is its share of what everyone else leaves free, so something is
 * always left for a newcomer, and limits shrink as the node fills up. This is the dynamic threshold scheme of shared-memory switches
 * (Choudhury and Hahne, IEEE/ACM Transactions on Networking 6(2), 1998).
 */
export class SharingPolicy {
  readonly #guaranteed: number
  readonly reserve: number
  /** Caps a loan. Readers ask for their worst case, which a node with little memory or huge messages could never grant. */
  readonly loanMax: number
  readonly heavy: HeavyAccounts

  constructor(private readonly options: ResourceOptions) {
    const isMemory = options.unit === 'bytes'
    this.#guaranteed = isMemory ? Math.min(GUARANTEED_BYTES, options.max * LIGHT_CLIENT_FRACTION) : 0
    this.reserve = isMemory ? options.max * RESERVE_FRACTION : 0
    this.loanMax = Math.floor(Math.max(this.reserve / 8, Math.min(this.reserve / 2, LARGE_LOAN_BYTES)))
    const amountMin = isMemory ? options.max * LIGHT_CLIENT_FRACTION : Number.POSITIVE_INFINITY
    this.heavy = { amountMin, accounts: new Set() }
  }

  shareOf(level: AccountLevel, name: string): number {
    if (level === 'node') return 1
    return level === 'context' && name === UNAUTHENTICATED
      ? UNAUTHENTICATED_SHARE
      : this.percentOf(level) / 100
  }

  percentOf(level: OwnerLevel): number {
    const { sharePercent, contextPercentMax = 100 } = this.options
    return level === 'context' ? Math.min(sharePercent.context, contextPercentMax) : sharePercent[level]
  }

  /** Returns whether `amount` more would take the caller of `client` above `callerLimit`. */
  exceedsCallerLimit(client: Account, amount: number): boolean {
    const { callerLimit } = this.options
    const caller = client.parent!
    return (
      callerLimit !== undefined && caller.name !== client.name && caller.total.used + amount > callerLimit.max
    )
  }

  /** Returns the usage above which an account is evicted from. Only unconditional charges, guarantees and `outranks` take it that high. */
  ceilingOf(share: number): number {
    return this.reserve === 0 ? Number.POSITIVE_INFINITY : share * this.options.max + 2 * this.reserve
  }

  /**
   * Returns the usage at which eviction from an account stops. That is well below its ceiling, so that the search for victims is not repeated
   * for every charge. Memory that cannot be evicted may make that impossible, and must not cost the owners beside it all that they hold.
   */
  evictionTargetOf(account: Account): number {
    const spared = account.level === 'client' ? 0 : SPARED_FRACTION * account.share * this.options.max
    return Math.max(account.ceiling - this.reserve, account.used - account.evictableAmount() + spared)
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
    // A loan does not count here. On a small node it exceeds the threshold by itself, so an idle client would never qualify.
    const isLight = (isLoan ? client.used : clientAmount) <= this.options.max * LIGHT_CLIENT_FRACTION
    const reserve = isLight ? this.reserve : 0
    let exceeded: Account | undefined
    for (let account: Account | undefined = client; account !== undefined; account = account.parent) {
      const { total } = account
      const needed = total.used + amount + (isLoan ? total.borrowed : 0)
      if (needed > this.limitOf(total, node) + reserve) exceeded = total
    }
    return exceeded ?? (this.exceedsCallerLimit(client, amount) ? client.parent : undefined)
  }

  /**
   * Returns whether a light client gets an amount that does not fit, because a much heavier owner is in its way. If that takes an account
   * above its ceiling, the heaviest owner is evicted. One that is merely busy is not: its limit has shrunk, and its work soon ends.
   */
  outranks(client: Account, amount: number): boolean {
    if (client.used + amount > Math.min(this.reserve, client.share * this.options.max)) return false
    if (client.parent!.parent!.name === UNAUTHENTICATED) return false
    let excess = 0
    for (let account: Account | undefined = client; account !== undefined; account = account.parent)
      excess = Math.max(excess, account.total.used + amount - account.ceiling)
    if (excess > this.reserve) return false
    for (const rival of this.heavy.accounts) {
      if (rival.level === 'node') continue
      const weightMin = RIVAL_FACTOR * (weightAgainst(rival, client) + amount)
      if (rival.used > weightMin && (excess === 0 || rival.evictableAmount() > weightMin)) return true
    }
    return false
  }
}

/**
 * Returns the usage to compare with that of `rival`: the client's if they share a caller, the caller's if they share a context, and otherwise
 * the larger of the context's and the caller's.
 * A tenant therefore gains nothing by splitting its work among many clients, callers or contexts.
 */
function weightAgainst(rival: Account, client: Account): number {
  const caller = client.parent!
  const context = caller.parent!
  if (rival.parent?.total === caller.total) return client.used
  if (rival.parent === context) return caller.total.used
  return Math.max(context.used, caller.total.used)
}
