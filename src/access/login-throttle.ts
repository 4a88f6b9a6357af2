import { type Clock, lruCache } from '../kernel/index.js'
import { GuessBudget, type GuessRate } from './guess-budget.js'
import { LoginBackoff } from './login-backoff.js'
import { PasswordSprayBackoff } from './password-spray-backoff.js'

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
const FAMILIAR_USERS_MAX = 10_000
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
  readonly #familiar = lruCache<string, readonly string[]>(FAMILIAR_USERS_MAX)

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
