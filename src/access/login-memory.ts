import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { type Clock, lruCache } from '../kernel/index.js'

interface Login {
  /** Stored hash of the password at the time of the login. If it has changed, the password is checked again. */
  readonly kept: string
  readonly digest: Buffer
  readonly untilMs: number
}

const USERS_MAX = 1_000

/** Remembers correct passwords for a while, because scripts send name and password with every request and checking is slow. */
export class LoginMemory {
  readonly #key = randomBytes(32)
  readonly #logins = lruCache<string, Login>(USERS_MAX)

  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly ttlMs: number
  ) {}

  knows(user: string, password: string, kept: string | undefined): boolean {
    const login = this.#logins.get(user)
    if (login === undefined || login.kept !== kept || this.clock.monotonicMs() >= login.untilMs) return false
    return timingSafeEqual(login.digest, this.#digest(password))
  }

  remember(user: string, password: string, kept: string): void {
    const untilMs = this.clock.monotonicMs() + this.ttlMs
    this.#logins.set(user, { kept, digest: this.#digest(password), untilMs })
  }

  #digest(password: string): Buffer {
    return createHmac('sha256', this.#key).update(password).digest()
  }
}
