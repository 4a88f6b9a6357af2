import type { PluginState } from '../../../src/plugin-api.js'
import { KEY_ID_LENGTH, seal, unseal } from './ciphertext.js'
import type { KeyStore } from './key-store.js'
import { formatHeader, HEADER, parseHeader } from './master-secrets.js'

/** The name of the state's entry that holds the newest `Rotation`. */
export const ROTATION = 'rotation'

/** A rotation of the master secret. It is stored as JSON. */
export interface Rotation {
  /** The fingerprints of the new secret, and of all earlier ones. */
  readonly target: string
  readonly former: readonly string[]
  readonly requester: string
  readonly phase: 'rewrapping' | 'done'
  /** The last entry of the state that has been visited. */
  readonly after?: string
  readonly rewrappedKeys: number
}

export function parseRotation(text: string | undefined): Rotation | undefined {
  return text === undefined ? undefined : (JSON.parse(text) as Rotation)
}

/**
 * Takes the next step of the rotation, and returns false if there is none. Each step is one write, which is conditional on all that it has
 * read. So a step can be lost or taken twice, and never overwrites a tombstone.
 */
export async function advanceRotation(state: PluginState, keyStore: KeyStore): Promise<boolean> {
  const [header, stored] = await state.get([HEADER, ROTATION])
  const rotation = parseRotation(stored)
  if (rotation === undefined || rotation.phase === 'done') return false
  const expected = new Map(Object.entries({ [HEADER]: header, [ROTATION]: stored }))
  const entries = new Map<string, string>()
  const commit = (changes: Partial<Rotation>, erasure = {}) => {
    entries.set(ROTATION, JSON.stringify({ ...rotation, ...changes }))
    return state.put(entries, { expected, ...erasure })
  }

  const { salt, checks } = parseHeader(header)
  const target = keyStore.secrets.checkOf(salt, rotation.target)
  if (target === undefined)
    throw new Error(
      'this node lacks the master secret that the keys are being rotated to. Install it, or run "myelin rotate-secret" to rotate to the configured one'
    )
  // From this step on, no key can be created under a former secret, so one pass finds them all.
  if (checks[0] !== target) {
    entries.set(HEADER, formatHeader({ salt, checks: [...new Set([target, ...checks])] }))
    await commit({})
    return true
  }

  const page = await state.list(rotation.after)
  if (page.size === 0) {
    entries.set(HEADER, formatHeader({ salt, checks: [target] }))
    const erasure = { erasedBy: rotation.requester, rotatedKeys: rotation.rewrappedKeys }
    // If the purge fails or is lost, the context's leader compacts by itself a minute later.
    if (await commit({ phase: 'done' }, erasure)) await state.purge(0).catch(() => {})
    return true
  }
  const [wrappingKey, ...formerKeys] = keyStore.unlock(header!)
  for (const [id, wrapped] of page) {
    const key = id.length === KEY_ID_LENGTH && formerKeys.map(one => unseal(one, wrapped, id)).find(Boolean)
    if (!key) continue
    expected.set(id, wrapped)
    entries.set(id, seal(wrappingKey!, key, id))
  }
  await commit({ after: [...page.keys()].at(-1)!, rewrappedKeys: rotation.rewrappedKeys + entries.size })
  return true
}
