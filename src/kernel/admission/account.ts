/** Who uses a resource. Each member is unique within the one before it. */
export interface Owner {
  /** The context, which is the unit of isolation. A name in angle brackets stands for usage outside any context. */
  readonly context: string
  /** The application or user. Without access control, it is the same as `client`. */
  readonly caller: string
  /** Set if `caller` is an authenticated identity. It then has one share of the node, in however many contexts it works. */
  readonly isIdentified?: boolean | undefined
  /** One connection, or the queue of one message handler. */
  readonly client: string
}

export type OwnerLevel = 'context' | 'caller' | 'client'
export type AccountLevel = 'node' | OwnerLevel

/** Something in which events or snapshots wait for a reader. After an erasure, `flushContent` sees to it that they do not wait for long. */
export interface ContentHolder {
  /** Yields for as long as it holds any of the content that it held at the first step. The caller waits between the steps. */
  whileHolding(): Iterable<void>
  /** Drops the content, and ends the read with an error after which the reader can continue where it was. */
  discard(): void
}

/** An amount that the node can take back by ending the work that holds it. */
export interface Evictable {
  readonly owner: Owner
  readonly amount: number
  readonly holder?: ContentHolder | undefined
  evict(reason: string): void
  /** Its position in `Account.evictables`, or -1. Only the account changes it. */
  evictionIndex: number
}

/** The accounts of a resource that use more than `amountMin`. There are few of them, however many clients there are. */
export interface HeavyAccounts {
  readonly amountMin: number
  readonly accounts: Set<Account>
}

/** The usage of one resource by the node, a context, a caller or a client. It includes the usage of the account's children. */
export class Account {
  used = 0
  /** How much of `used` is on loan; see `Loan`. */
  borrowed = 0
  /** Number of open reservations and loans. Only a client's account has any. */
  holders = 0
  /** In no particular order. Every call is added and removed twice, which costs several times as much in a `Set`. */
  readonly evictables: Evictable[] = []
  readonly children = new Map<string, Account>()
  /** The account whose limit applies. For an identified caller in a context, it sums up that caller's accounts in all contexts. */
  total: Account = this

  constructor(
    readonly level: AccountLevel,
    readonly name: string,
    /** The fraction that this account may use of what everyone else on the node leaves free. */
    readonly share: number,
    /** Usage above this amount causes eviction. */
    readonly ceiling: number,
    private readonly heavy: HeavyAccounts,
    readonly parent?: Account
  ) {}

  /** Changes the usage of this account and its ancestors. Returns true if any of them is now above its ceiling. */
  add(amount: number): boolean {
    // An account that ends up with at most this much was light before, and still is. That holds for nearly every call.
    const lightMax = this.heavy.amountMin + Math.min(0, amount)
    let isAboveCeiling = false
    for (let account: Account | undefined = this; account !== undefined; account = account.parent) {
      const total: Account = account.total
      account.used += amount
      if (total !== account) total.used += amount
      isAboveCeiling ||= total.used > total.ceiling
      if (total.used <= lightMax) continue
      account.#classify()
      if (total !== account) total.#classify()
    }
    return isAboveCeiling
  }

  /** Records that this much more of the usage is on loan. */
  addBorrowed(amount: number): void {
    for (let account: Account | undefined = this; account !== undefined; account = account.parent)
      account.total.borrowed += amount
  }

  /** Returns how much of the usage can be evicted. It takes time in proportion to the number of reservations. */
  evictableAmount(): number {
    let sum = 0
    for (const { amount } of this.evictables) sum += amount
    for (const child of this.children.values()) sum += child.evictableAmount()
    return sum
  }

  addEvictable(evictable: Evictable): void {
    if (evictable.evictionIndex < 0) evictable.evictionIndex = this.evictables.push(evictable) - 1
  }

  removeEvictable(evictable: Evictable): void {
    if (evictable.evictionIndex < 0) return
    const last = this.evictables.pop()!
    if (last !== evictable) this.evictables[evictable.evictionIndex] = last
    last.evictionIndex = evictable.evictionIndex
    evictable.evictionIndex = -1
  }

  /** Removes the descendants that nothing refers to. Returns true if this account is unused too. */
  prune(): boolean {
    for (const [name, child] of this.children) if (child.prune()) this.children.delete(name)
    return this.holders === 0 && this.children.size === 0
  }

  #classify(): void {
    const { amountMin, accounts } = this.heavy
    if (this.used > amountMin) accounts.add(this)
    else accounts.delete(this)
  }
}
