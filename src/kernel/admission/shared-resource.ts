import type { Clock } from '../clock.js'
import { Account, type AccountLevel, type Evictable, type Owner } from './account.js'
import { type Lender, Loan, LoanQueue } from './loan.js'
import { type ResourceOptions, SharingPolicy, UNAUTHENTICATED } from './policy.js'
import { type Ledger, Reservation } from './reservation.js'

/** Releasing this much makes the queued loans worth checking. */
const RELEASED_BYTES_MIN = 16 * 1024
/** Unused accounts are removed after at least this many have been created, rather than after every call. */
const PRUNE_INTERVAL_MIN = 1024
const NAME_LENGTH_MAX = 100

/** Notified when a context has reached a limit. `reason` is the message that the client receives. */
export type OverloadListener = (kind: 'refused' | 'evicted', context: string, reason: string) => void

/** A resource of the node that clients compete for, such as memory or search processes. See README.md. */
export class SharedResource implements Ledger, Lender {
  readonly node: Account
  /** Has a child for each identified caller, which sums up that caller's accounts in all contexts. It counts nothing itself. */
  readonly #callers: Account
  readonly #policy: SharingPolicy
  readonly #loans = new LoanQueue(this)
  #releasedAmount = 0
  #createsUntilPrune = PRUNE_INTERVAL_MIN
  #isEvictionScheduled = false
  /** Positive after an eviction that left an account above its ceiling. The next search for victims waits until this much has been charged. */
  #amountUntilEviction = 0

  constructor(
    readonly options: ResourceOptions,
    readonly clock: Clock,
    private readonly onOverload: OverloadListener = () => {}
  ) {
    this.#policy = new SharingPolicy(options)
    this.node = this.#create('node', '')
    this.#callers = this.#create('node', '')
  }

  get used(): number {
    return this.node.used
  }

  /** Number of loans that are waiting for memory. */
  get waiting(): number {
    return this.#loans.size
  }

  /** Returns whether any client of a context is waiting for a loan. */
  hasWaiting(context: string): boolean {
    return [...this.#loans.clients].some(client => client.parent!.parent!.name === context)
  }

  /** Opens an empty reservation. */
  reserve(owner: Owner): Reservation {
    return new Reservation(this, owner)
  }

  accountOf({ context, caller, isIdentified, client }: Owner): Account {
    if (this.#createsUntilPrune <= 0) {
      this.node.prune()
      this.#callers.prune()
      this.#createsUntilPrune = Math.max(PRUNE_INTERVAL_MIN, countAccounts(this.node))
    }
    const inContext = this.#child(this.#child(this.node, 'context', context), 'caller', caller)
    if (isIdentified && inContext.total === inContext) this.#addToTotal(inContext)
    return this.#child(inContext, 'client', client)
  }

  fits(client: Account, amount: number): boolean {
    return (
      this.#policy.findExceeded(client, this.node, amount) === undefined ||
      this.#policy.outranks(client, amount)
    )
  }

  change(client: Account, amount: number): void {
    const isAboveCeiling = client.add(amount)
    if (amount < 0) this.#onReleased(-amount)
    else if (isAboveCeiling) this.#scheduleEviction(amount)
  }

  refuse(client: Account, amount: number, isLoan = false): string {
    const exceeded = this.#policy.findExceeded(client, this.node, amount, isLoan) ?? client
    const isCallerLimit = exceeded.level === 'caller' && this.#policy.exceedsCallerLimit(client, amount)
    const reason = `${isCallerLimit ? this.#describeCallerLimit(exceeded) : this.#describe(exceeded)} Retry later, or reduce the amount of concurrent work.`
    this.onOverload('refused', client.parent!.parent!.name, reason)
    return reason
  }

  canLend(client: Account, amount: number): boolean {
    return (
      this.#policy.findExceeded(client, this.node, amount, true) === undefined ||
      this.#policy.outranks(client, amount)
    )
  }

  lend(client: Account, bytes: number, onGranted: () => void, onTimeout: (reason: string) => void): Loan {
    const amount = Math.min(bytes, this.#policy.loanMax)
    const loan = new Loan(this.#loans, client, amount, onGranted, () =>
      onTimeout(this.refuse(client, amount, true))
    )
    this.#loans.request(loan)
    return loan
  }

  #child(parent: Account, level: AccountLevel, name: string): Account {
    let child = parent.children.get(name)
    if (child !== undefined) return child
    child = this.#create(level, name, parent)
    parent.children.set(name, child)
    this.#createsUntilPrune--
    return child
  }

  #create(level: AccountLevel, name: string, parent?: Account): Account {
    const share = this.#policy.shareOf(level, name)
    return new Account(level, name, share, this.#policy.ceilingOf(share), this.#policy.heavy, parent)
  }

  #addToTotal(caller: Account): void {
    const total = this.#callers.children.getOrInsertComputed(caller.name, () =>
      this.#create('caller', caller.name)
    )
    total.children.set(caller.parent!.name, caller)
    total.add(caller.used)
    caller.total = total
  }

  #onReleased(amount: number): void {
    this.#releasedAmount += amount
    if (this.#releasedAmount < RELEASED_BYTES_MIN) return
    this.#releasedAmount = 0
    this.#loans.schedule()
  }

  /** Evicts asynchronously, because a service may be in the middle of a write and does not expect its calls to end. */
  #scheduleEviction(chargedAmount: number): void {
    this.#amountUntilEviction -= chargedAmount
    if (this.#isEvictionScheduled || this.#amountUntilEviction > 0) return
    this.#isEvictionScheduled = true
    queueMicrotask(() => {
      try {
        for (const root of [this.#callers, this.node])
          for (const account of accountsAboveCeiling(root)) {
            this.#evictFrom(account)
            if (account.used > account.ceiling) this.#amountUntilEviction = this.#policy.reserve / 4
          }
      } finally {
        this.#isEvictionScheduled = false
      }
    })
  }

  #evictFrom(account: Account): void {
    const target = this.#policy.evictionTargetOf(account)
    const reason = `${this.#describe(account)} The server has ended this call. Read responses faster, or open fewer calls.`
    // A caller that is spread over many contexts may be heavier than any of them.
    const totals = account === this.node ? [...this.#callers.children.values()] : []
    for (const victim of victimsOf(account, totals)) {
      if (account.used <= target) return
      this.onOverload('evicted', victim.owner.context, reason)
      victim.evict(reason)
    }
  }

  /** Describes the limit of an account. The text goes to a client, so it never names an account of anyone else. */
  #describe(account: Account): string {
    const { name, max, property, sharePercent } = this.options
    const total = `The node's limit is ${this.#format(max)}${property === undefined ? '' : ` (${property})`}`
    if (account.level === 'node') return `This node has reached its limit for ${name}. ${total}.`
    const usage = `${this.#format(account.used)} in use, ${this.#format(this.#policy.limitOf(account, this.node))} allowed`
    if (account.level === 'context' && account.name === UNAUTHENTICATED)
      return `Unauthenticated clients have reached their limit for ${name} (${usage}). ${total}.`
    const { level } = account
    const who = `${level[0]!.toUpperCase()}${level.slice(1)} ${account.name.slice(0, NAME_LENGTH_MAX)}`
    const percent = this.#policy.percentOf(level)
    const source = percent === sharePercent[level] ? ` (myelin.admission.${level}-percent)` : ''
    const share = `one ${level} may use ${percent}% of what others leave free${source}`
    return `${who} has reached its limit for ${name} (${usage}). ${total}, and ${share}.`
  }

  #describeCallerLimit(caller: Account): string {
    const { max, property } = this.options.callerLimit!
    const who = `Caller ${caller.name.slice(0, NAME_LENGTH_MAX)}`
    return `${who} has reached its limit for ${this.options.name}. One caller may use ${this.#format(max)} on a node (${property}).`
  }

  #format(amount: number): string {
    if (this.options.unit === 'slots') return String(amount)
    return amount < 2 ** 20 ? `${amount} bytes` : `${Math.round(amount / 2 ** 20)} MB`
  }
}

function countAccounts({ children }: Account): number {
  let count = 1
  for (const child of children.values()) count += countAccounts(child)
  return count
}

/** Yields the accounts that are above their ceiling, children first. Each is checked only after the previous one has been dealt with. */
function* accountsAboveCeiling(account: Account): Generator<Account> {
  for (const child of account.children.values()) yield* accountsAboveCeiling(child)
  if (account.used > account.ceiling) yield account
}

/** Yields the reservations to evict: first those of callers that are above their ceiling, then the rest in `evictionOrder`. */
function* victimsOf(account: Account, others: readonly Account[]): Generator<Evictable> {
  for (const root of [...others, account])
    for (const offender of accountsAboveCeiling(root))
      if (offender.level === 'caller') yield* evictionOrder(offender)
  yield* evictionOrder(account, others)
}

/**
 * Yields the evictable amounts below an account in the order in which to evict them: the heaviest context first, within it the heaviest
 * caller, then the heaviest client, and then its largest amount. Only what can be evicted counts as weight. `others` compete with the children.
 */
function* evictionOrder(account: Account, others: Iterable<Account> = []): Generator<Evictable> {
  yield* [...account.evictables].sort((a, b) => b.amount - a.amount)
  const children = [...account.children.values(), ...others].map(child => ({
    child,
    weight: child.evictableAmount()
  }))
  for (const { child } of children.sort((a, b) => b.weight - a.weight)) yield* evictionOrder(child)
}
