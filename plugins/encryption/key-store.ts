import { createHmac, hkdfSync, randomBytes } from 'node:crypto'
import type { PluginState } from '../../src/plugin-api.js'
import { KEY_ID_LENGTH, type SubjectKey, seal, unseal } from './ciphertext.js'

export const SHREDDED = 'shredded'

/** `unknown` means that the subject has no key. */
export type ShredOutcome = 'shredded' | 'already-shredded' | 'unknown'

/** Calls `visit` with each item, and lets other calls run in between. Rejects once the work is no longer needed. */
export type ForEach = <T>(items: Iterable<T>, visit: (item: T) => void) => Promise<void>

/** The state's entry `SALT:CHECK`, which is written before the first key and never changes. Every other entry is named by a key id. */
const HEADER = 'header'
const KEY_BYTES = 32
/** Far below the size limit of one write. */
const KEYS_PER_SLICE = 500

/** The keys of one context's data subjects. It caches none of them, so shredding takes effect as soon as a replica has applied it. */
export class KeyStore {
  /** What the master secret yields for the last salt that was used. */
  #derived: { readonly salt: string; readonly wrappingKey: Buffer; readonly header: string } | undefined

  constructor(
    private readonly state: PluginState,
    private readonly secret: string,
    private readonly onWrongSecret: (error: Error) => void = () => {}
  ) {}

  /** Returns the context's header, unless it has no keys yet. */
  async readHeader(): Promise<string | undefined> {
    return (await this.state.get([HEADER]))[0]
  }

  /** Derives the context's keys from the master secret. Throws if that is not the secret with which the header was written. */
  unlock(header: string) {
    const derived = this.#derive(saltOf(header))
    if (derived.header === header) return derived
    const error = new Error(
      "this node's master secret is not the one that the context's keys were created with. Install the original secret"
    )
    this.onWrongSecret(error)
    throw error
  }

  /** Returns the key of each subject, and creates those that do not exist. */
  async obtain(subjects: ReadonlySet<string>, forEach: ForEach) {
    const { salt, wrappingKey } = this.unlock((await this.readHeader()) ?? (await this.#createHeader()))
    const keys = new Map<string, SubjectKey | typeof SHREDDED>()
    for (const slice of slices(subjects)) {
      const ids: string[] = []
      await forEach(slice, subject => ids.push(keyIdOf(salt, subject)))
      const stored = await this.state.get(ids)
      const missing = new Map<string, string>()
      await forEach(ids.entries(), ([i, id]) => {
        if (stored[i] === undefined) missing.set(id, seal(wrappingKey, randomBytes(KEY_BYTES), id))
      })
      // Concurrent appends may both create a key, so only the result of this write may be used.
      const created = await this.state.putIfAbsent(missing)
      await forEach(ids.entries(), ([i, id]) => {
        const bytes = unwrap(wrappingKey, id, stored[i] ?? created.get(id)!)
        keys.set(slice[i]!, bytes === SHREDDED ? SHREDDED : { id, bytes })
      })
    }
    return keys
  }

  /** Returns the keys with these ids. One that the context does not have is left out. */
  async find(ids: ReadonlySet<string>, forEach: ForEach) {
    const keys = new Map<string, Buffer | typeof SHREDDED>()
    for (const slice of slices(ids)) {
      const [header, ...stored] = await this.state.get([HEADER, ...slice])
      if (header === undefined) break
      const { wrappingKey } = this.unlock(header)
      await forEach(slice.entries(), ([i, id]) => {
        if (stored[i] !== undefined) keys.set(id, unwrap(wrappingKey, id, stored[i]))
      })
    }
    return keys
  }

  async #createHeader(): Promise<string> {
    const { header } = this.#derive(randomBytes(16).toString('base64url'))
    return (await this.state.putIfAbsent(new Map([[HEADER, header]]))).get(HEADER)!
  }

  #derive(salt: string) {
    if (this.#derived?.salt !== salt) {
      const derive = (purpose: string) =>
        Buffer.from(hkdfSync('sha256', this.secret, salt, `myelin encryption ${purpose}`, KEY_BYTES))
      const header = `${salt}:${derive('check').toString('base64url')}`
      this.#derived = { salt, wrappingKey: derive('wrap'), header }
    }
    return this.#derived
  }
}

/**
 * Overwrites the keys of subjects with tombstones. It does not need the master secret, so it also works while the plugin is paused. A
 * subject without a key gets no tombstone, because a typo would otherwise lock out a future subject for good.
 */
export async function shred(
  state: PluginState,
  subjects: readonly string[],
  requester: string
): Promise<ShredOutcome[]> {
  const [header] = await state.get([HEADER], { linearizable: true })
  if (header === undefined) return subjects.map(() => 'unknown')
  const ids = subjects.map(subject => keyIdOf(saltOf(header), subject))
  const stored = await state.get(ids, { linearizable: true })
  const outcomes = stored.map(value =>
    value === undefined ? 'unknown' : value === SHREDDED ? 'already-shredded' : 'shredded'
  )
  const destroyed = ids.filter((_, i) => outcomes[i] === 'shredded')
  await state.put(new Map(destroyed.map(id => [id, SHREDDED])), { erasedBy: requester })
  return outcomes
}

function saltOf(header: string): string {
  return header.slice(0, header.indexOf(':'))
}

function keyIdOf(salt: string, subject: string): string {
  return createHmac('sha256', salt).update(subject).digest('base64url').slice(0, KEY_ID_LENGTH)
}

function unwrap(wrappingKey: Buffer, id: string, stored: string): Buffer | typeof SHREDDED {
  const key = stored === SHREDDED ? SHREDDED : unseal(wrappingKey, stored, id)
  if (key === undefined) throw new Error(`the stored key ${id} is corrupt`)
  return key
}

function* slices(items: ReadonlySet<string>): Generator<string[]> {
  const all = [...items]
  for (let i = 0; i < all.length; i += KEYS_PER_SLICE) yield all.slice(i, i + KEYS_PER_SLICE)
}
