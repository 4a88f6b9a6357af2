import { createHmac, randomBytes, type ScryptOptions, scrypt, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import { type Clock, lruCache, Mutex } from '../kernel/index.js'
import { ServerError } from '../wire/index.js'

/** OWASP's recommendation for scrypt with 16 MiB of memory. */
const COST = { N: 2 ** 14, r: 8, p: 5 }
const SALT_BYTES = 16
const KEY_BYTES = 32
/** Maximum queue length. scrypt shares the thread pool with the journal's fsyncs, so only one hash runs at a time. */
const WAITING_MAX = 16
/** Longer passwords are rejected, because hashing them could be abused to exhaust the CPU. */
const CHARACTERS_MAX = 1024

/** PCI DSS 4.0, requirement 8.3.6. */
export const ADMINISTRATOR_PASSWORD_CHARACTERS_MIN = 12
/** Ends the hash of a password that is long enough for an administrator. Release 0.5 ignores it, and never writes it. */
const LONG_MARK = '$long'

/** Returns whether a hash is known to be that of a password which is long enough for an administrator. */
export function isLongPassword(storedHash: string): boolean {
  return storedHash.endsWith(LONG_MARK)
}

const deriveKey = promisify<string, Buffer, number, ScryptOptions, Buffer>(scrypt)

/** Hashes and verifies passwords, one at a time. A hash has the form `scrypt$N$r$p$salt$key`, with salt and key in base64. */
export class PasswordHasher {
  readonly #mutex = new Mutex()
  /** The password of an unknown user is checked against this hash, so that response times do not reveal which names exist. */
  readonly #dummyHash =
    `scrypt$${COST.N}$${COST.r}$${COST.p}$${randomBytes(SALT_BYTES).toString('base64')}$${randomBytes(KEY_BYTES).toString('base64')}`

  get waiting(): number {
    return this.#mutex.pending
  }

  /** Hashes a password with a random salt. Rejects with AXONIQ-2311 if it is too long, and AXONIQ-1900 if the queue is full. */
  async hash(password: string): Promise<string> {
    const salt = randomBytes(SALT_BYTES)
    const key = await this.#derive(password, salt, COST)
    const hash = ['scrypt', COST.N, COST.r, COST.p, salt.toString('base64'), key.toString('base64')].join('$')
    return [...password.normalize('NFC')].length >= ADMINISTRATOR_PASSWORD_CHARACTERS_MIN
      ? hash + LONG_MARK
      : hash
  }

  /** Returns whether the password matches the hash. For an unknown user, pass undefined: the check takes just as long, and fails. */
  async verify(password: string, storedHash: string | undefined): Promise<boolean> {
    const [, N, r, p, salt = '', key = ''] = (storedHash ?? this.#dummyHash).split('$')
    const cost = { N: Number(N), r: Number(r), p: Number(p) }
    const derived = await this.#derive(password, Buffer.from(salt, 'base64'), cost)
    const expected = Buffer.from(key, 'base64')
    return (
      derived.length === expected.length && timingSafeEqual(derived, expected) && storedHash !== undefined
    )
  }

  #derive(password: string, salt: Buffer, cost: ScryptOptions): Promise<Buffer> {
    if (password.length > CHARACTERS_MAX)
      throw new ServerError('AXONIQ-2311', `The password must be at most ${CHARACTERS_MAX} characters long`)
    if (this.waiting >= WAITING_MAX)
      throw new ServerError('AXONIQ-1900', 'Too many password checks are in progress. Try again shortly')
    return this.#mutex.run(() => deriveKey(password.normalize('NFC'), salt, KEY_BYTES, cost))
  }
}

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
