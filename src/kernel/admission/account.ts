/** Who uses a resource. Each member is unique within the one before it. */
export interface Owner {
  /** The context, which is the unit of isolation. A name in angle brackets stands for usage outside any context. */
  readonly context: string
  /** The application or user. Without access control, it is the same as `client`. */
  readonly caller: string
  /** One connection, or the queue of one message handler. */
  readonly client: string
}

export type AccountLevel = 'node' | keyof Owner

/** An amount that the node can take back by ending the work that holds it. */
export interface Evictable {
  readonly owner: Owner
  readonly amount: number
  evict(reason: string): void
  /** Its position in `Account.evictables`, or -1. Only the account changes it. */
  evictionIndex: number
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

  constructor(
    readonly level: AccountLevel,
    readonly name: string,
    /** The fraction that this account may use of what everyone else on the node leaves free. */
    readonly share: number,
    /** Usage above this amount causes eviction. */
    readonly ceiling: number,
    readonly parent?: Account
  ) {}

  /** Changes the usage of this account and its ancestors. Returns true if any of them is now above its ceiling. */
  add(amount: number): boolean {
    let isAboveCeiling = false
    for (let account: Account | undefined = this; account !== undefined; account = account.parent) {
      account.used += amount
      isAboveCeiling ||= account.used > account.ceiling
    }
    return isAboveCeiling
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
}
