import { randomBytes, scrypt, timingSafeEqual } from 'node:crypto'
import { Mutex } from '../kernel/index.js'
import { ServerError } from '../wire/index.js'

/** OWASP's recommendation for scrypt with 16 MiB of memory. */
const COST = { N: 2 ** 14, r: 8, p: 5 }
const SALT_BYTES = 16
const KEY_BYTES = 32
/** Checks use the same thread pool as syncs of the journal. Therefore only one runs at a time, and few may wait. */
const WAITING_MAX = 16
/** Longer passwords are refused, because hashing them could be used to overload the processor. */
const CHARACTERS_MAX = 1024

interface Cost {
  readonly N: number
  readonly r: number
  readonly p: number
}

/** Hashes passwords as `scrypt$N$r$p$salt$key`, salt and key in base64, and checks them, one after the other. */
export class Passwords {
  readonly #mutex = new Mutex()
  /** Checked for unknown users, so that the response time does not reveal which names exist. */
  readonly #nobody =
    `scrypt$${COST.N}$${COST.r}$${COST.p}$${randomBytes(SALT_BYTES).toString('base64')}$${randomBytes(KEY_BYTES).toString('base64')}`

  get waiting(): number {
    return this.#mutex.pending
  }

  async hash(password: string): Promise<string> {
    const salt = randomBytes(SALT_BYTES)
    const key = await this.#derive(password, salt, COST)
    return ['scrypt', COST.N, COST.r, COST.p, salt.toString('base64'), key.toString('base64')].join('$')
  }

  /** Takes the same time for an unknown user, for whom `kept` is undefined. */
  async verify(password: string, kept: string | undefined): Promise<boolean> {
    const [, N, r, p, salt = '', key = ''] = (kept ?? this.#nobody).split('$')
    const cost = { N: Number(N), r: Number(r), p: Number(p) }
    const derived = await this.#derive(password, Buffer.from(salt, 'base64'), cost)
    const expected = Buffer.from(key, 'base64')
    return derived.length === expected.length && timingSafeEqual(derived, expected) && kept !== undefined
  }

  #derive(password: string, salt: Buffer, cost: Cost): Promise<Buffer> {
    if (password.length > CHARACTERS_MAX)
      throw new ServerError('AXONIQ-2311', `A password has at most ${CHARACTERS_MAX} characters`)
    if (this.waiting >= WAITING_MAX)
      throw new ServerError('AXONIQ-1900', 'Many passwords are being checked: try again in a moment')
    return this.#mutex.run(
      () =>
        new Promise<Buffer>((resolve, reject) => {
          scrypt(password.normalize('NFC'), salt, KEY_BYTES, cost, (error, key) =>
            error === null ? resolve(key) : reject(error)
          )
        })
    )
  }
}
