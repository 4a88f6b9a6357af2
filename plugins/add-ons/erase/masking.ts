/** Masks the fields of one event, and looks for their values elsewhere. Nothing here calls a server. */
import { isUtf8 } from 'node:buffer'
import { type InterceptedMessage, READ, readEventContent, type TypedValue } from '../../../src/wire/index.js'
import { type Field, fieldsFor, formatOf, isTypeMarker, parsePayload } from './fields.js'
import type { Identity } from './identifiers.js'
import { someJsonLiteral } from './json.js'
import type { Literal, Value } from './payload.js'
import { type Example, PayloadMask } from './payload-mask.js'
import { maskText } from './shapes.js'

/** The payload type of an erased event or snapshot. */
export const BLANK_TYPE = 'empty'
/** The metadata of Myelin's own plugins. It holds no personal data, and may be needed to read the payload. */
const RESERVED_PREFIX = 'myelin.'
/** Readers see this metadata key only while the plugin `encryption` is not there to decrypt the event. */
const ENCRYPTED_KEY = 'myelin.encryption'
/** A shorter value occurs within other text by chance, so it counts only as a whole word. */
const DISTINCTIVE_LENGTH_MIN = 6
/** Scripts without letter case, such as Chinese, have no spaces between words either. */
const WORD_CHARACTER = '[\\p{LC}\\p{N}]'
const VALUES_MAX = 1000
/** The tree of a payload can take 300 times its size, so larger JSON is searched without one. */
export const SEARCHED_TREE_BYTES_MAX = 64 * 1024

export interface Masked {
  /** The encoded `Event`, or undefined if masking changes nothing. */
  readonly event: Buffer | undefined
  /** The fields that the event has, whether or not they were masked before. */
  readonly found: ReadonlySet<Field>
  /** Undefined if the payload was not read. */
  readonly payload: PayloadMask | undefined
  /** Returns a value of the field that masking changes, if there is one. */
  exampleOf(field: Field): Example | undefined
}

/** The values that an erasure removes. They never leave this process. */
export class ErasedValues {
  /** Whether there were too many to look for them all. */
  isIncomplete = false
  readonly #values = new Set<string>()
  readonly #needles: string[] = []
  readonly #words: { readonly text: string; readonly pattern: RegExp }[] = []

  get isEmpty(): boolean {
    return this.#values.size === 0
  }

  add({ value, isString }: Omit<Literal, 'path'>): void {
    const lower = value.toLowerCase()
    if (lower === '' || this.#values.has(lower)) return
    this.isIncomplete ||= this.#values.size === VALUES_MAX
    if (this.isIncomplete) return
    this.#values.add(lower)
    const quoted = JSON.stringify(lower)
    if (lower.length >= DISTINCTIVE_LENGTH_MIN) this.#needles.push(...new Set([lower, quoted.slice(1, -1)]))
    else if (lower.length > 1 && /\p{L}/u.test(lower)) {
      const escaped = lower.replace(/[\\^$.*+?()[\]{}|/]/g, '\\$&')
      const pattern = new RegExp(`(?<!${WORD_CHARACTER})${escaped}(?!${WORD_CHARACTER})`, 'u')
      this.#words.push({ text: lower, pattern })
    } else if (isString) this.#needles.push(quoted)
  }

  includesAll(others: ErasedValues): boolean {
    return [...others.#values].every(value => this.#values.has(value))
  }

  /** Returns whether a literal is one of the values as a whole, and not by chance. */
  isOne({ value, isString, isName }: Literal): boolean {
    const isDistinctive = isString && !isName && value.length >= DISTINCTIVE_LENGTH_MIN
    return isDistinctive && this.#values.has(value.toLowerCase())
  }

  /** Returns whether a text contains one of the values, in any letter case. */
  areIn(text: string): boolean {
    const lower = text.toLowerCase()
    return (
      this.#needles.some(needle => lower.includes(needle)) ||
      this.#words.some(({ text, pattern }) => lower.includes(text) && pattern.test(lower))
    )
  }

  areInLiteral({ value, isString }: Omit<Literal, 'path'>): boolean {
    // A mask may contain an erased value by chance.
    return this.areIn(isString ? `"${value}"` : value) && maskText(value) !== value
  }

  /** Like `areIn`, for a tag value or an aggregate identifier, which may also be a short number. */
  areInIdentifier(value: string): boolean {
    return this.#values.has(value.toLowerCase()) || this.areIn(value)
  }
}

/**
 * Masks the fields of an encoded `Event`, and leaves every other byte as it is. A path of one step also selects the metadata entry of that
 * name. Adds what it removes to `values`. Returns undefined if the event is encrypted, or may have a field but is neither JSON nor XML.
 * Throws if a replacement does not fit its field.
 */
export function maskEvent(
  event: Buffer,
  fields: readonly Field[],
  identity?: Identity,
  values?: ErasedValues
): Masked | undefined {
  const { message, seal } = READ.event(event)
  if (isEncrypted(message!)) return undefined
  const { type, data } = message!.payload
  const own = fieldsFor(message!.payload, fields)
  let payload: PayloadMask | undefined
  if (own.length > 0 && data.length > 0) {
    const parsed = parsePayload(data)
    if (parsed === undefined) return undefined
    payload = new PayloadMask(parsed, own, {
      identifiers: [readEventContent(event).event.aggregateIdentifier, ...(identity?.identifiers ?? [])],
      rules: identity?.rules.filter(rule => rule.type === type) ?? []
    })
    const masked = payload.result()
    if (masked !== undefined) message!.setPayload({ data: Buffer.from(masked) })
    if (values !== undefined) addErased(payload.erased, values)
  }
  const found = new Set(payload?.found)
  const examples = new Map<Field, Example | undefined>()
  for (const [key, value] of readEventContent(event).metaData()) {
    const field = own.find(({ steps }) => steps.length === 1 && (steps[0]!.name ?? key) === key)
    if (field === undefined || value === null || key.startsWith(RESERVED_PREFIX)) continue
    found.add(field)
    examples.set(field, maskMetaData(message!, key, value, field, values))
  }
  const exampleOf = (field: Field) => payload?.exampleOf(field) ?? examples.get(field)
  return { event: seal() === event ? undefined : seal(), found, payload, exampleOf }
}

/** Returns an encoded `Event` without its payload and metadata, as a transformation leaves a deleted one. */
export function blankEvent(event: Buffer): Buffer {
  const { message, seal } = READ.event(event)
  for (const key of message!.metaData.keys()) message!.setMetaData(key, undefined)
  message!.setPayload({ type: BLANK_TYPE, revision: '', data: Buffer.alloc(0) })
  return seal()
}

export function isEncrypted({ metaData }: InterceptedMessage): boolean {
  return metaData.has(ENCRYPTED_KEY)
}

/**
 * Returns the literals of a message. A payload that cannot be parsed counts as one string with an empty path. With `event`, which is the
 * message as an encoded `Event`, serialized objects in the metadata count too.
 */
export function literalsOf(message: InterceptedMessage, event?: Buffer): Literal[] {
  const { data } = message.payload
  const root = parsePayload(data)?.root
  const literals: Literal[] = root === undefined ? [unparsed(data)] : []
  const paths = new Map<Value, Literal['path']>(root && [[root, []]])
  for (const [node, path] of paths) {
    if (isLiteral(node)) literals.push({ path, ...toLiteral(node) })
    for (const { name, value } of node.members) {
      const childPath = [...path, name]
      if (!paths.has(value)) paths.set(value, childPath)
      if (typeof name === 'string')
        literals.push({ path: childPath, value: name, isString: true, isName: true })
    }
  }
  return literals.concat(metaDataLiterals(message, event))
}

/** Returns whether one of `literalsOf` passes a test that needs at most the last step of a path. In large JSON, type ids may pass too. */
export function someLiteral(
  message: InterceptedMessage,
  test: (literal: Literal) => boolean,
  event?: Buffer
): boolean {
  const { data } = message.payload
  const text = data.length > SEARCHED_TREE_BYTES_MAX && isUtf8(data) ? data.toString() : undefined
  if (text === undefined || formatOf(text) === 'XML') return literalsOf(message, event).some(test)
  return (someJsonLiteral(text, test) ?? test(unparsed(data))) || metaDataLiterals(message, event).some(test)
}

function unparsed(data: Buffer): Literal {
  return { path: [], value: data.toString(), isString: true }
}

function metaDataLiterals({ metaData }: InterceptedMessage, event: Buffer | undefined): Literal[] {
  const entries: Iterable<readonly [string, unknown]> =
    event === undefined ? metaData : readEventContent(event).metaData()
  return Array.from(entries, ([key, value]) => ({ path: [key], value: `${value ?? ''}`, isString: true }))
}

/** Adds the literals in the erased values, apart from their type markers. */
function addErased(erased: ReadonlySet<Value>, values: ErasedValues): void {
  const all = new Set(erased)
  for (const value of all) {
    if (isLiteral(value)) values.add(toLiteral(value))
    for (const member of value.members) if (!isTypeMarker(member)) all.add(member.value)
  }
}

function maskMetaData(
  message: InterceptedMessage,
  key: string,
  value: NonNullable<TypedValue>,
  { text, replacement }: Field,
  values: ErasedValues | undefined
): Example | undefined {
  const type = typeof value === 'bigint' ? 'number' : typeof value
  const kind = replacement?.value.kind ?? type
  if (kind !== type && kind !== 'null')
    throw new Error(
      `Nothing was changed, because --field ${text} would replace a JSON ${type} with a JSON ${kind}, which applications may be unable to load`
    )
  // A serialized object cannot be written back, so its entry is removed.
  const isRemoved = kind === 'null' || message.metaData.get(key) === undefined
  const mask = typeof value === 'string' ? maskText(value) : type === 'number' ? 0 : false
  const masked = isRemoved ? undefined : replacement === undefined ? mask : JSON.parse(replacement.json)
  if (!isRemoved && `${masked}` === `${value}`) return undefined
  if (type !== 'boolean') values?.add({ value: `${value}`, isString: type === 'string' })
  message.setMetaData(key, masked)
  return {
    before: type === 'string' ? JSON.stringify(value) : `${value}`,
    after: JSON.stringify(masked ?? null)
  }
}

function isLiteral({ kind }: Value): boolean {
  return kind === 'string' || kind === 'number'
}

/** A number counts as written, because a parsed one may be rounded. */
function toLiteral({ kind, text }: Value): Omit<Literal, 'path'> {
  return { value: text, isString: kind === 'string' }
}
