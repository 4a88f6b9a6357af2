import {
  type Clock,
  type Hooks,
  type InterceptedEvent,
  type RequestScope,
  type Scheduler,
  TimeSlice
} from '../../../src/plugin-api.js'
import {
  type EncryptedField,
  encryptFields,
  findEncryptedFields,
  MARKER_KEY,
  replaceFields,
  SHREDDED_KEY,
  unseal
} from './ciphertext.js'
import { type Field, findFields } from './fields.js'
import { PayloadError } from './json-tree.js'
import { SHREDDED } from './key-cache.js'
import type { ForEach, KeyStore } from './key-store.js'
import type { Replacements } from './replacements.js'
import type { Rule } from './rules.js'

export interface HookOptions {
  readonly rules: ReadonlyMap<string, readonly Rule[]>
  readonly replacements: Replacements
  readonly keyStore: KeyStore
  readonly ignoresLostKeys: boolean
  readonly scheduler: Scheduler
  readonly clock: Pick<Clock, 'defer' | 'monotonicMs'>
}

const NULL = Buffer.from('null')
/** Bounds the memory of one transaction, and the keys that it can create. */
const TRANSACTION_FIELDS_MAX = 50_000
/** The scheduler's budget. */
const SLICE_MS_MAX = 10

/** Returns the hooks that encrypt and decrypt. They are synchronous for a batch that needs no key. */
export function encryptionHooks(options: HookOptions): Hooks {
  return {
    append(events, scope) {
      // Otherwise a client could have a copied ciphertext decrypted, or store an event that nobody can read.
      events.find(isMarked)?.refuse(`The metadata key ${MARKER_KEY} is reserved for the plugin encryption`)
      // Applications copy metadata from one message to the next, so this key is dropped instead of refused.
      const flagged = events.filter(dropFlag)
      const selected = events.filter(({ payload }) => options.rules.has(payload.type))
      return selected.length > 0 && encrypt(selected, flagged, options, scope)
    },
    read(events, scope) {
      if (events.some(isMarked)) return decrypt(events, options, inSlices(options, scope))
      // Clients could store the flag while the plugin was not active.
      for (const event of events) dropFlag(event)
      return undefined
    }
  }
}

async function encrypt(
  events: InterceptedEvent[],
  flagged: readonly InterceptedEvent[],
  { rules, replacements, keyStore, scheduler }: HookOptions,
  scope: RequestScope
) {
  const forEach = inTurns(scheduler, scope)
  const wasFlagged = new Set(flagged)
  const found: ({ event: InterceptedEvent } & ReturnType<typeof findFields>)[] = []
  let fieldCount = 0
  await forEach(events, event => {
    const { type } = event.payload
    // An event that was read as shredded, and is written back, stays so even if its fields read as null.
    const includesNull = ({ text }: Rule) => wasFlagged.has(event) && !replacements.has(type, text.field)
    const { text, fields } = findOrRefuse(event, rules.get(type)!, includesNull)
    if (fields.length > 0) found.push({ event, text, fields })
    fieldCount += fields.length
    if (fieldCount > TRANSACTION_FIELDS_MAX)
      refuse(event, `its transaction has more than ${TRANSACTION_FIELDS_MAX} fields to encrypt`)
  })
  if (found.length === 0) return

  const subjects = new Set(found.flatMap(({ fields }) => fields.map(({ subject }) => subject)))
  const keys = await keyStore.obtain(subjects, forEach)
  await forEach(found, ({ event, text, fields }) => {
    const isStored = ({ start, end, subject }: Field) => {
      const json = text.slice(start, end)
      if (keys.get(subject)!.bytes !== undefined) return json !== 'null'
      // No value of a shredded subject is stored. A client should learn that its data would be lost, so only a transformation and an
      // event that was accepted earlier drop one.
      if (event.kind === 'replacement' || scope.isRepeated || replacements.isPlaceholder(json)) return true
      return refuse(
        event,
        'its subject has been shredded, so its personal fields must be null, empty or their replacements'
      )
    }
    const stored = fields.filter(isStored)
    if (stored.length === 0) return
    const { marker, data } = encryptFields(text, stored, subject => keys.get(subject)!)
    event.setPayload({ data })
    event.setMetaData(MARKER_KEY, marker)
  })
}

async function decrypt(events: readonly InterceptedEvent[], options: HookOptions, forEach: ForEach) {
  const found: { event: InterceptedEvent; marker: string; fields: EncryptedField[] }[] = []
  const ids = new Set<string>()
  await forEach(events, event => {
    dropFlag(event)
    if (!isMarked(event)) return
    const marker = event.metaData.get(MARKER_KEY) ?? ''
    const fields = findEncryptedFields(event.payload.data, marker)
    found.push({ event, marker, fields })
    for (const { keyId } of fields) ids.add(keyId)
  })
  const keys = await options.keyStore.find(ids, forEach)
  await forEach(found, ({ event, marker, fields }) => {
    let replacements: (Buffer | undefined)[] | undefined
    let isShredded = false
    const data = replaceFields(event.payload.data, fields, ({ keyId, sealed }, i) => {
      const key = keys.get(keyId)
      const plaintext = key === SHREDDED ? undefined : key && unseal(key, sealed, marker)
      if (plaintext !== undefined) return plaintext
      isShredded ||= key === SHREDDED
      replacements ??= options.replacements.select(event.payload.type, event.payload.data, marker)
      if (key === SHREDDED || options.ignoresLostKeys) return replacements[i] ?? NULL
      // Reading null would let applications act on a loss that a restore may still undo.
      throw new Error(
        `the key of a field of the ${event.kind} ${event.head.messageIdentifier} (${event.payload.type}) is lost. Restore the context from a backup, or set ignore-lost-keys=true to read such fields as null`
      )
    })
    event.setPayload({ data })
    event.setMetaData(MARKER_KEY, undefined)
    // A string, so that both APIs of a DCB context present the same event.
    if (isShredded) event.setMetaData(SHREDDED_KEY, 'true')
  })
}

/** Removes `SHREDDED_KEY`, and returns whether the event had it. */
function dropFlag(event: InterceptedEvent): boolean {
  const isFlagged = event.metaData.has(SHREDDED_KEY)
  if (isFlagged) event.setMetaData(SHREDDED_KEY, undefined)
  return isFlagged
}

function isMarked({ metaData }: InterceptedEvent): boolean {
  return metaData.has(MARKER_KEY)
}

function findOrRefuse(
  event: InterceptedEvent,
  rules: readonly Rule[],
  includesNull: (rule: Rule) => boolean
) {
  try {
    return findFields(event, rules, includesNull)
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

/** Like `inTurns`, but also yields after each short slice, because a replay would use up the scheduler's budget in every iteration. */
function inSlices({ scheduler, clock }: HookOptions, { context, rights, signal }: RequestScope): ForEach {
  const slice = new TimeSlice(clock, SLICE_MS_MAX)
  return async (items, visit) => {
    for (const item of items) {
      if (slice.isOver) await slice.next()
      if (scheduler.isSpent) await scheduler.nextTurn({ context, caller: rights.identity.id })
      signal.throwIfAborted()
      visit(item)
    }
  }
}
