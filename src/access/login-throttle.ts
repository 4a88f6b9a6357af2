import type { LRUCache } from 'lru-cache'
import { type Clock, lruCache } from '../kernel/index.js'

/**
 * Fewer than 100 guesses per hour (OWASP ASVS 4.0, §2.2.1). `LoginBackoff` keeps a single network below this rate, so that it takes several
 * networks to delay a user's logins from elsewhere.
 */
const PER_USER: GuessRate = { burst: 12, intervalMs: 45_000 }
/**
 * Bounds the CPU time that is spent on hashing wrong passwords. It also admits far fewer names within the refill time of `PER_USER` than a
 * `GuessBudget` holds, so that a flood of other names cannot evict the name under attack.
 */
const PER_NODE: GuessRate = { burst: 60, intervalMs: 1_000 }
/** The capacity of each table of users or networks. */
const KEYS_MAX = 10_000
const FAMILIAR_NETWORKS_PER_USER_MAX = 8

export interface LoginSource {
  /** The user name as presented. It need not exist. */
  readonly name: string
  /** The result of `clientNetworkKey`. */
  readonly network: string
}

/**
 * Decides when a password may be checked (ADR 39). It does not know which users exist, so its delays cannot reveal that.
 *
 * Each network has backoffs. In addition, all networks share one budget per user name and one for the node. A network from which the user
 * has logged in before is *familiar*, and has a budget of its own instead, so that an attack from elsewhere does not lock the user out.
 */
export class LoginThrottle {
  readonly #backoff: LoginBackoff
  readonly #sprayBackoff: PasswordSprayBackoff
  readonly #perUser: GuessBudget
  readonly #perNode: GuessBudget
  readonly #perFamiliarNetwork: GuessBudget
  /** For each user, the networks of the latest successful logins, oldest first. */
  readonly #familiar = lruCache<string, readonly string[]>(KEYS_MAX)

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#backoff = new LoginBackoff(clock)
    this.#sprayBackoff = new PasswordSprayBackoff(clock)
    this.#perUser = new GuessBudget(clock, PER_USER)
    this.#perNode = new GuessBudget(clock, PER_NODE)
    this.#perFamiliarNetwork = new GuessBudget(clock, PER_USER)
  }

  /** Returns the time until a password from this source may be checked, or 0 if it may be checked now. */
  waitMs(source: LoginSource): number {
    return Math.max(
      this.#backoff.waitMs(sourceKey(source)),
      this.sprayWaitMs(source),
      ...this.#budgetsOf(source).map(([budget, key]) => budget.waitMs(key))
    )
  }

  /** Returns the part of `waitMs` that is due to failures for other names. It can grow while a password is being checked. */
  sprayWaitMs({ name, network }: LoginSource): number {
    return this.#sprayBackoff.waitMs(network, name)
  }

  /**
   * Records the start of a password check, and returns the function that records its outcome. The check counts as a failure until it has
   * succeeded. Otherwise guesses that are concurrent, or that find the hash queue full, would be free.
   */
  begin(source: LoginSource): (isCorrect: boolean) => void {
    const { name, network } = source
    const budgets = this.#budgetsOf(source)
    this.#backoff.failed(sourceKey(source))
    for (const [budget, key] of budgets) budget.spend(key)
    return isCorrect => {
      // Names are counted only after they have failed, because many users may log in through one proxy at the same time.
      if (!isCorrect) return this.#sprayBackoff.failed(network, name)
      this.#sprayBackoff.succeeded(network, name)
      this.#backoff.succeeded(sourceKey(source))
      for (const [budget, key] of budgets) budget.refund(key)
      const others = (this.#familiar.peek(name) ?? []).filter(other => other !== network)
      this.#familiar.set(name, [...others, network].slice(-FAMILIAR_NETWORKS_PER_USER_MAX))
    }
  }

  #budgetsOf(source: LoginSource): (readonly [GuessBudget, string])[] {
    if (this.#familiar.peek(source.name)?.includes(source.network))
      return [[this.#perFamiliarNetwork, sourceKey(source)]]
    // An authenticator may accept many spellings of one name, as LDAP does.
    const foldedName = source.name.normalize('NFKC').toLowerCase().replace(/\s/g, '')
    return [
      [this.#perUser, foldedName],
      [this.#perNode, '']
    ]
  }
}

export function sourceKey({ name, network }: LoginSource): string {
  return `${name} from ${network}`
}

/** The first few failures incur no delay, because people mistype passwords. */
const FREE_FAILURES = 5
const FIRST_WAIT_MS = 1_000
const WAIT_MS_MAX = 60_000
/** Failed logins for a key are forgotten after this long without a new failure. */
const FAILURE_TTL_MS = 15 * 60_000

interface Failures {
  readonly count: number
  readonly lastMs: number
}

/** Applies exponential backoff to failed logins, per key. */
export class LoginBackoff {
  readonly #failures: LRUCache<string, Failures>

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {
    this.#failures = lruCache(KEYS_MAX, { clock, ttlMs: FAILURE_TTL_MS })
  }

  /** Returns the time until the key may try again, or 0 if it may try now. */
  waitMs(key: string): number {
    const failures = this.#failures.peek(key)
    if (failures === undefined) return 0
    return Math.max(0, failures.lastMs + backoffMs(failures.count) - this.clock.monotonicMs())
  }

  failed(key: string): void {
    const count = (this.#failures.peek(key)?.count ?? 0) + 1
    this.#failures.set(key, { count, lastMs: this.clock.monotonicMs() })
  }

  succeeded(key: string): void {
    this.#failures.delete(key)
  }
}

/** Returns the delay, in milliseconds, that follows this many failures. */
export function backoffMs(failures: number): number {
  return failures <= FREE_FAILURES
    ? 0
    : Math.min(WAIT_MS_MAX, FIRST_WAIT_MS * 2 ** (failures - FREE_FAILURES - 1))
}

/** The backoff reaches its maximum once logins have failed for this many distinct user names. */
const NAMES_MAX = 12

interface Guess {
  readonly name: string
  readonly firstMs: number
  readonly lastMs: number
}

/**
 * Applies backoff to a network that tries many user names (password spraying). It counts distinct names rather than failures. All users
 * behind a proxy share one address, so counting failures would let one script with an outdated password delay all of them.
 */
export class PasswordSprayBackoff {
  /** For each network, the user names with failed logins, sorted by the time of their last failure. */
  readonly #networks: LRUCache<string, readonly Guess[]>

  constructor(private readonly clock: Pick<Clock, 'monotonicMs'>) {
    this.#networks = lruCache(KEYS_MAX, { clock, ttlMs: FAILURE_TTL_MS })
  }

  /**
   * Returns the time until the network may try this user name, or 0 if it may try now. If a login with this name has already failed, the
   * delay starts at the network's latest failure. Otherwise it starts at the latest failure that involved a previously untried name.
   */
  waitMs(network: string, name: string): number {
    const guesses = this.#recent(network)
    const hasFailed = guesses.some(guess => guess.name === name)
    const sinceMs = Math.max(...guesses.map(({ firstMs, lastMs }) => (hasFailed ? lastMs : firstMs)))
    return Math.max(0, sinceMs + backoffMs(guesses.length) - this.clock.monotonicMs())
  }

  failed(network: string, name: string): void {
    const lastMs = this.clock.monotonicMs()
    const firstMs = this.#recent(network).find(guess => guess.name === name)?.firstMs ?? lastMs
    const guesses = [...this.#without(network, name), { name, firstMs, lastMs }]
    this.#networks.set(network, guesses.slice(-NAMES_MAX))
  }

  /** Clears the failures of this name only. Otherwise an attacker with one valid account could reset the backoff by logging in. */
  succeeded(network: string, name: string): void {
    if (this.#networks.has(network))
      this.#networks.set(network, this.#without(network, name), { noUpdateTTL: true })
  }

  #without(network: string, name: string): readonly Guess[] {
    return this.#recent(network).filter(guess => guess.name !== name)
  }

  #recent(network: string): readonly Guess[] {
    const nowMs = this.clock.monotonicMs()
    return (this.#networks.peek(network) ?? []).filter(({ lastMs }) => nowMs - lastMs < FAILURE_TTL_MS)
  }
}

interface GuessRate {
  /** How many wrong passwords are checked without delay. */
  readonly burst: number
  /** Once the burst is spent, one more password is checked per interval. */
  readonly intervalMs: number
}

/** Limits the rate of wrong passwords, with one token bucket per key. Unlike a backoff, a successful login does not reset it. */
class GuessBudget {
  /** For each key, the monotonic time at which its bucket is full again. */
  readonly #fullMs = lruCache<string, number>(KEYS_MAX)

  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly rate: GuessRate
  ) {}

  /** Returns the time until the key may try again, or 0 if it may try now. */
  waitMs(key: string): number {
    const { burst, intervalMs } = this.rate
    return Math.max(0, this.#refillMs(key) - (burst - 1) * intervalMs)
  }

  spend(key: string): void {
    this.#fullMs.set(key, this.clock.monotonicMs() + this.#refillMs(key) + this.rate.intervalMs)
  }

  /** Undoes one `spend`. */
  refund(key: string): void {
    const refillMs = this.#refillMs(key) - this.rate.intervalMs
    if (refillMs > 0) this.#fullMs.set(key, this.clock.monotonicMs() + refillMs)
    else this.#fullMs.delete(key)
  }

  #refillMs(key: string): number {
    const nowMs = this.clock.monotonicMs()
    return Math.max(0, (this.#fullMs.peek(key) ?? nowMs) - nowMs)
  }
}
