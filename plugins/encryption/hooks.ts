import type { Hooks, InterceptedEvent, RequestScope, Scheduler } from '../../src/plugin-api.js'
import {
  encryptFields,
  findEncryptedFields,
  MARKER_KEY,
  replaceFields,
  type SubjectKey,
  unseal
} from './ciphertext.js'
import { findFields } from './fields.js'
import { PayloadError } from './json-tree.js'
import { type ForEach, type KeyStore, SHREDDED } from './key-store.js'
import type { Rule } from './rules.js'

export interface HookOptions {
  readonly rules: ReadonlyMap<string, readonly Rule[]>
  readonly keyStore: KeyStore
  readonly ignoresLostKeys: boolean
  readonly scheduler: Scheduler
}

const NULL = Buffer.from('null')
/** Bounds the memory of one transaction, and the keys that it can create. */
const TRANSACTION_FIELDS_MAX = 50_000

/** Returns the hooks that encrypt and decrypt. They are synchronous for a batch that needs no key. */
export function encryptionHooks(options: HookOptions): Hooks {
  return {
    append(events, scope) {
      // Otherwise a client could have a copied ciphertext decrypted, or store an event that nobody can read.
      events.find(isMarked)?.refuse(`The metadata key ${MARKER_KEY} is reserved for the plugin encryption`)
      const selected = events.filter(({ payload }) => options.rules.has(payload.type))
      return selected.length > 0 && encrypt(selected, options, inTurns(options.scheduler, scope))
    },
    read(events, scope) {
      const marked = events.filter(isMarked)
      return marked.length > 0 && decrypt(marked, options, inTurns(options.scheduler, scope))
    }
  }
}

async function encrypt(events: InterceptedEvent[], { rules, keyStore }: HookOptions, forEach: ForEach) {
  const found: ({ event: InterceptedEvent } & ReturnType<typeof findFields>)[] = []
  let fieldCount = 0
  await forEach(events, event => {
    const { text, fields } = findOrRefuse(event, rules.get(event.payload.type)!)
    if (fields.length > 0) found.push({ event, text, fields })
    fieldCount += fields.length
    if (fieldCount > TRANSACTION_FIELDS_MAX)
      refuse(event, `its transaction has more than ${TRANSACTION_FIELDS_MAX} fields to encrypt`)
  })
  if (found.length === 0) return

  const subjects = new Set(found.flatMap(({ fields }) => fields.map(({ subject }) => subject)))
  const keys = await keyStore.obtain(subjects, forEach)
  await forEach(found, ({ event, text, fields }) => {
    const keyOf = (subject: string): SubjectKey => {
      const key = keys.get(subject)!
      return key === SHREDDED
        ? refuse(event, 'its subject has been shredded, so its personal fields must be null')
        : key
    }
    const { marker, data } = encryptFields(text, fields, keyOf)
    event.setPayload({ data })
    event.setMetaData(MARKER_KEY, marker)
  })
}

async function decrypt(events: InterceptedEvent[], options: HookOptions, forEach: ForEach) {
  const found = events.map(event => {
    const marker = event.metaData.get(MARKER_KEY) ?? ''
    return { event, marker, fields: findEncryptedFields(event.payload.data, marker) }
  })
  const ids = new Set(found.flatMap(({ fields }) => fields.map(({ keyId }) => keyId)))
  const keys = await options.keyStore.find(ids, forEach)
  await forEach(found, ({ event, marker, fields }) => {
    const data = replaceFields(event.payload.data, fields, ({ keyId, sealed }) => {
      const key = keys.get(keyId)
      const plaintext = key === SHREDDED ? NULL : key && unseal(key, sealed, marker)
      if (plaintext !== undefined || options.ignoresLostKeys) return plaintext ?? NULL
      // Reading null would let applications act on a loss that a restore may still undo.
      throw new Error(
        `the key of a field of the ${event.kind} ${event.head.messageIdentifier} (${event.payload.type}) is lost. Restore the context from a backup, or set ignore-lost-keys=true to read such fields as null`
      )
    })
    event.setPayload({ data })
    event.setMetaData(MARKER_KEY, undefined)
  })
}

function isMarked({ metaData }: InterceptedEvent): boolean {
  return metaData.has(MARKER_KEY)
}

function findOrRefuse(event: InterceptedEvent, rules: readonly Rule[]) {
  try {
    return findFields(event, rules)
  } catch (error) {
    if (error instanceof PayloadError) refuse(event, error.message)
    throw error
  }
}

function refuse(event: InterceptedEvent, reason: string): never {
  return event.refuse(`The plugin encryption cannot encrypt ${event.payload.type}, because ${reason}`)
}

function inTurns(scheduler: Scheduler, { context, rights, signal }: RequestScope): ForEach {
  return (items, visit) =>
    scheduler.forEach({ context, caller: rights.identity.id }, items, item => {
      signal.throwIfAborted()
      visit(item)
    })
}
