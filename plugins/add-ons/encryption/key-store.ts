import { createHmac, randomBytes } from 'node:crypto'
import type { PluginState } from '../../../src/plugin-api.js'
import { KEY_ID_LENGTH, type SubjectKey, seal, unseal } from './ciphertext.js'
import { type CachedKeys, type FoundKey, SHREDDED } from './key-cache.js'
import { formatHeader, HEADER, KEY_BYTES, MasterSecrets, parseHeader } from './master-secrets.js'

/** `unknown` means that the subject has no key, and `shredded-in-advance` that it has none and never will. */
export type ShredOutcome = 'shredded' | 'already-shredded' | 'shredded-in-advance' | 'unknown'

/** Calls `visit` with each item, and lets other calls run in between. Rejects once the work is no longer needed. */
export type ForEach = <T>(items: Iterable<T>, visit: (item: T) => void) => Promise<void>

/** Far below the size limit of one write. */
const KEYS_PER_SLICE = 500

/** The keys of one context's data subjects. Shredding takes effect as soon as a replica has applied it, because that ends their caching. */
export class KeyStore {
  readonly secrets: MasterSecrets
  /** What the master secrets yield for the last header that was used. */
  #unlocked: { readonly header: string; readonly wrappingKeys: readonly Buffer[] } | undefined
  #cached: { readonly watch: AbortSignal; readonly keys: CachedKeys | undefined } | undefined

  constructor(
    private readonly state: PluginState,
    secret: string,
    formerSecrets: readonly string[] = [],
    private readonly onWrongSecret: (error: Error) => void = () => {},
    /** Returns a place to keep keys in until `watch` is aborted. */
    private readonly openCache?: (watch: AbortSignal) => CachedKeys
  ) {
    this.secrets = new MasterSecrets([...new Set([secret, ...formerSecrets])])
  }

  /** Returns the context's header, unless it has neither keys nor tombstones yet. */
  async readHeader(linearizable = false): Promise<string | undefined> {
    return (await this.state.get([HEADER], { linearizable }))[0]
  }

  /** Returns the wrapping keys, starting with the one for new keys. Throws if this node lacks a master secret that the header names. */
  unlock(header: string): readonly Buffer[] {
    if (this.#unlocked?.header === header) return this.#unlocked.wrappingKeys
    const wrappingKeys = this.secrets.wrappingKeysFor(parseHeader(header))
    if (wrappingKeys !== undefined) {
      this.#unlocked = { header, wrappingKeys }
      return wrappingKeys
    }
    const error = new Error(
      `this node's master secret is not the one that the context's keys are wrapped with. Install the original secret. If that has been replaced, as before a rotation or since a restored backup was made, put it into another file on every node, and list it with "myelin configure-plugin -p encryption -c CONTEXT -prop former-keys=secret:FILE"`
    )
    this.onWrongSecret(error)
    throw error
  }

  /** Returns the key of each subject, and creates those that do not exist. */
  async obtain(
    subjects: ReadonlySet<string>,
    forEach: ForEach,
    isRetry = false
  ): Promise<Map<string, SubjectKey>> {
    const header = await this.#claimHeader(await this.readHeader(isRetry))
    const { salt } = parseHeader(header)
    const wrappingKeys = this.unlock(header)
    const keys = new Map<string, SubjectKey>()
    for (const slice of slices(subjects)) {
      const ids: string[] = []
      await forEach(slice, subject => ids.push(keyIdOf(salt, subject)))
      const stored = await this.state.get(ids)
      const missing = new Map<string, string>()
      await forEach(ids.entries(), ([i, id]) => {
        if (stored[i] === undefined) missing.set(id, seal(wrappingKeys[0]!, randomBytes(KEY_BYTES), id))
      })
      // Concurrent appends may both create a key, so only the result of this write may be used. Without the condition, a late key under the
      // old secret could escape a rotation.
      const created = await this.state.putIfAbsent(missing, { expected: new Map([[HEADER, header]]) })
      if (created.size < missing.size) return this.obtain(subjects, forEach, true)
      await forEach(ids.entries(), ([i, id]) => {
        const bytes = unwrap(wrappingKeys, id, stored[i] ?? created.get(id)!)
        keys.set(slice[i]!, { id, bytes: bytes === SHREDDED ? undefined : bytes })
      })
    }
    return keys
  }

  /** Returns the keys with these ids. One that the context does not have is left out. */
  async find(ids: ReadonlySet<string>, forEach: ForEach) {
    // The watch must begin before the keys are read, or it could miss a shred in between.
    const cached = this.#cacheFor(await this.state.watch())
    const keys = new Map<string, FoundKey>()
    const missing: string[] = []
    await forEach(ids, id => {
      const key = cached?.get(id)
      if (key === undefined) missing.push(id)
      else keys.set(id, key)
    })
    for (const slice of slices(missing)) {
      const [header, ...stored] = await this.state.get([HEADER, ...slice])
      if (header === undefined) break
      const wrappingKeys = this.unlock(header)
      await forEach(slice.entries(), ([i, id]) => {
        if (stored[i] === undefined) return
        const key = unwrap(wrappingKeys, id, stored[i])
        keys.set(id, key)
        cached?.set(id, key)
      })
    }
    return keys
  }

  #cacheFor(watch: AbortSignal | undefined): CachedKeys | undefined {
    if (watch !== this.#cached?.watch) this.#cached = watch && { watch, keys: this.openCache?.(watch) }
    return this.#cached?.keys
  }

  /** Returns a header that names a secret. The first node that needs a key enters its own. */
  async #claimHeader(stored: string | undefined): Promise<string> {
    const { salt, checks } = parseHeader(stored)
    if (checks.length > 0) return stored!
    const claim = new Map([[HEADER, formatHeader({ salt, checks: [this.secrets.checkOf(salt)!] })]])
    if (stored === undefined) return this.#claimHeader((await this.state.putIfAbsent(claim)).get(HEADER))
    await this.state.put(claim, { expected: new Map([[HEADER, stored]]) })
    return (await this.readHeader(true))!
  }
}

/**
 * Overwrites the keys of subjects with tombstones. It does not need the master secret, so it also works while the plugin is paused. A
 * subject without a key gets a tombstone only with `inAdvance`, because a typo would otherwise lock out a future subject for good.
 */
export async function shred(
  state: PluginState,
  subjects: readonly string[],
  requester: string,
  inAdvance = false
): Promise<ShredOutcome[]> {
  if (inAdvance) {
    // The ids need a salt.
    const header = formatHeader(parseHeader(undefined))
    await state.put(new Map([[HEADER, header]]), { expected: new Map([[HEADER, undefined]]) })
  }
  const [header] = await state.get([HEADER], { linearizable: true })
  if (header === undefined) return subjects.map(() => 'unknown')
  const ids = subjects.map(subject => keyIdOf(parseHeader(header).salt, subject))
  const stored = await state.get(ids, { linearizable: true })
  const withoutKey = inAdvance ? 'shredded-in-advance' : 'unknown'
  const outcomes = stored.map(value =>
    value === undefined ? withoutKey : value === SHREDDED ? 'already-shredded' : 'shredded'
  )
  const destroyed = ids.filter((_, i) => outcomes[i] !== 'unknown' && outcomes[i] !== 'already-shredded')
  await state.put(new Map(destroyed.map(id => [id, SHREDDED])), { erasedBy: requester })
  return outcomes
}

function keyIdOf(salt: string, subject: string): string {
  return createHmac('sha256', salt).update(subject).digest('base64url').slice(0, KEY_ID_LENGTH)
}

function unwrap(wrappingKeys: readonly Buffer[], id: string, stored: string): FoundKey {
  if (stored === SHREDDED) return SHREDDED
  for (const wrappingKey of wrappingKeys) {
    const key = unseal(wrappingKey, stored, id)
    if (key !== undefined) return key
  }
  throw new Error(`the stored key ${id} is corrupt`)
}

function* slices(items: Iterable<string>): Generator<string[]> {
  const all = [...items]
  for (let i = 0; i < all.length; i += KEYS_PER_SLICE) yield all.slice(i, i + KEYS_PER_SLICE)
}
