/** Masks the fields of one event, and looks for their values elsewhere. Nothing here calls a server. */
import type { Node } from 'jsonc-parser'
import { type InterceptedMessage, READ, readEventContent, type TypedValue } from '../../../src/wire/index.js'
import { childrenOf, type Field, parseJson, select, withDescendants } from './fields.js'

/** The payload type of an erased event or snapshot. */
export const BLANK_TYPE = 'empty'
/** The metadata of Myelin's own plugins. It holds no personal data, and may be needed to read the payload. */
const RESERVED_PREFIX = 'myelin.'
/** Readers see this metadata key only while the plugin `encryption` is not there to decrypt the event. */
const ENCRYPTED_KEY = 'myelin.encryption'
const EMPTY_VALUES: Partial<Record<Node['type'], string>> = {
  string: '""',
  number: '0',
  boolean: 'false',
  array: '[]'
}
/** A shorter value occurs within other text by chance, so it counts only as a whole JSON string. */
const DISTINCTIVE_LENGTH_MIN = 6
const VALUES_MAX = 1000

export interface Masked {
  /** The encoded `Event`, or undefined if masking changes nothing. */
  readonly event: Buffer | undefined
  /** The fields that the event has, whether or not they were masked before. */
  readonly found: ReadonlySet<Field>
}

/** A string, a number or a member's name in a payload, or a value in the metadata. */
export interface Literal {
  readonly path: readonly (string | number)[]
  readonly value: string
  readonly isString: boolean
  /** Whether it is the name of the member at `path`. The keys of a map are data too. */
  readonly isName?: boolean
}

/** The values that an erasure removes. They never leave this process. */
export class ErasedValues {
  /** Whether there were too many to look for them all. */
  isIncomplete = false
  readonly #values = new Set<string>()
  readonly #needles: string[] = []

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
    else if (isString) this.#needles.push(quoted)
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
    return this.#needles.some(needle => lower.includes(needle))
  }

  areInLiteral({ value, isString }: Omit<Literal, 'path'>): boolean {
    return this.areIn(isString ? JSON.stringify(value) : value)
  }

  /** Like `areIn`, for a tag value or an aggregate identifier, which may also be a short number. */
  areInIdentifier(value: string): boolean {
    return this.#values.has(value.toLowerCase()) || this.areIn(value)
  }
}

/**
 * Masks the fields of an encoded `Event`, and leaves every other byte as it is. A path of one step also selects the metadata entry of that
 * name. Adds what it removes to `values`. Returns undefined if the event is encrypted, or may have a field but is not JSON. Throws if a
 * replacement has another JSON type than its field.
 */
export function maskEvent(
  event: Buffer,
  fields: readonly Field[],
  values?: ErasedValues
): Masked | undefined {
  const { message, seal } = READ.event(event)
  if (isEncrypted(message!)) return undefined
  const { type, data } = message!.payload
  const own = fields.filter(field => (field.type ?? type) === type)
  const found = new Set<Field>()
  if (own.length > 0 && data.length > 0) {
    const root = parseJson(data)
    if (root === undefined) return undefined
    const masked = maskJson(data.toString(), root, own, found, values)
    if (masked !== undefined) message!.setPayload({ data: Buffer.from(masked) })
  }
  for (const [key, value] of readEventContent(event).metaData()) {
    const field = own.find(({ steps }) => steps.length === 1 && (steps[0]!.name ?? key) === key)
    if (field === undefined || value === null || key.startsWith(RESERVED_PREFIX)) continue
    found.add(field)
    maskMetaData(message!, key, value, field, values)
  }
  return { event: seal() === event ? undefined : seal(), found }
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
 * Returns the literals of a message. A payload that is not JSON counts as one string with an empty path. With `event`, which is the message
 * as an encoded `Event`, serialized objects in the metadata count too.
 */
export function literalsOf({ payload: { data }, metaData }: InterceptedMessage, event?: Buffer): Literal[] {
  const root = parseJson(data)
  const text = data.toString()
  const literals: Literal[] = root === undefined ? [{ path: [], value: text, isString: true }] : []
  const nodes = root === undefined ? [] : [{ node: root, path: [] as Literal['path'] }]
  for (const { node, path } of nodes) {
    if (node.type === 'string' || node.type === 'number') literals.push({ path, ...toLiteral(text, node) })
    for (const [i, { name, node: child }] of childrenOf(node).entries()) {
      const childPath = [...path, node.type === 'array' ? i : name]
      nodes.push({ node: child, path: childPath })
      if (node.type === 'object')
        literals.push({ path: childPath, value: name, isString: true, isName: true })
    }
  }
  for (const [key, value] of event === undefined ? metaData : readEventContent(event).metaData())
    literals.push({ path: [key], value: `${value ?? ''}`, isString: true })
  return literals
}

/** Returns the field that selects a literal in events of one type. */
export function fieldOf(type: string, { path }: Pick<Literal, 'path'>): Field {
  const format = (step: string | number) =>
    typeof step === 'number' ? `[${step}]` : /^\w+$/.test(step) ? `.${step}` : `['${step}']`
  const steps = path.map(step => ({ name: `${step}`, isDeep: false }))
  const text = `${type}:$${path.map(format).join('')}`
  return { text, type, steps, replacement: undefined, replacementText: undefined }
}

/** Returns the masked text, or undefined if it is the same. */
function maskJson(
  text: string,
  root: Node,
  fields: readonly Field[],
  found: Set<Field>,
  values: ErasedValues | undefined
): string | undefined {
  const edits = fields.flatMap(field =>
    select(root, field.steps).flatMap(node => {
      found.add(field)
      if (field.replacement === undefined) return emptyingEdits(node)
      checkReplacement(field, node.type)
      return { node, json: field.replacementText! }
    })
  )
  let masked = ''
  let end = 0
  for (const { node, json } of edits.sort((a, b) => a.node.offset - b.node.offset)) {
    // The value is within one that has been replaced as a whole.
    if (node.offset < end) continue
    if (sourceOf(text, node) !== json)
      for (const each of literalNodes(node)) values?.add(toLiteral(text, each))
    masked += text.slice(end, node.offset) + json
    end = node.offset + node.length
  }
  masked += text.slice(end)
  return masked === text ? undefined : masked
}

/** An object keeps its members, because a class may require them. */
function emptyingEdits(node: Node): { node: Node; json: string }[] {
  if (node.type === 'object') return childrenOf(node).flatMap(child => emptyingEdits(child.node))
  return node.type === 'null' ? [] : [{ node, json: EMPTY_VALUES[node.type]! }]
}

function maskMetaData(
  message: InterceptedMessage,
  key: string,
  value: NonNullable<TypedValue>,
  field: Field,
  values: ErasedValues | undefined
): void {
  const type = typeof value === 'bigint' ? 'number' : (typeof value as Node['type'])
  checkReplacement(field, type)
  // A serialized object has no empty value, so its entry is removed.
  const isSerialized = message.metaData.get(key) === undefined
  const masked = isSerialized ? undefined : JSON.parse(field.replacementText ?? EMPTY_VALUES[type]!)
  if (!isSerialized && `${masked}` === `${value}`) return
  if (type !== 'boolean') values?.add({ value: `${value}`, isString: type === 'string' })
  message.setMetaData(key, masked)
}

function checkReplacement({ text, replacement }: Field, type: Node['type']): void {
  if (replacement === undefined || replacement.type === type) return
  throw new Error(
    `Nothing was changed, because --field ${text} would replace a JSON ${type} with a JSON ${replacement.type}, which applications may be unable to load`
  )
}

function literalNodes(root: Node): Node[] {
  return withDescendants(root).filter(({ type }) => type === 'string' || type === 'number')
}

/** A number counts as written, because a parsed one may be rounded. */
function toLiteral(text: string, node: Node): Omit<Literal, 'path'> {
  const isString = node.type === 'string'
  return { value: isString ? node.value : sourceOf(text, node), isString }
}

function sourceOf(text: string, { offset, length }: Node): string {
  return text.slice(offset, offset + length)
}
