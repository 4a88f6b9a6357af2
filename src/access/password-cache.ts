import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { type Clock, lruCache } from '../kernel/index.js'

interface Login {
  /** The stored password hash at the time of the login. If it changes, the password must be verified again. */
  readonly storedHash: string
  readonly digest: Buffer
  readonly untilMs: number
}

const USERS_MAX = 1_000

/** Caches verified passwords as HMACs, because scripts send their credentials with every request and scrypt is slow. */
export class PasswordCache {
  readonly #key = randomBytes(32)
  readonly #logins = lruCache<string, Login>(USERS_MAX)

  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly ttlMs: number
  ) {}

  /** Returns whether this password was recently verified against this stored hash. */
  has(user: string, password: string, storedHash: string | undefined): boolean {
    const login = this.#logins.get(user)
    if (login === undefined || login.storedHash !== storedHash || this.clock.monotonicMs() >= login.untilMs)
      return false
    return timingSafeEqual(login.digest, this.#digest(password))
  }

  add(user: string, password: string, storedHash: string): void {
    const untilMs = this.clock.monotonicMs() + this.ttlMs
    this.#logins.set(user, { storedHash, digest: this.#digest(password), untilMs })
  }

  #digest(password: string): Buffer {
    return createHmac('sha256', this.#key).update(password).digest()
  }
}
