/** Masks the fields of one payload, such that the application can still load it. */
import { type Field, formatStep, isTypeMarker, select } from './fields.js'
import { type Identity, identifiersIn, subjectsIn } from './identifiers.js'
import {
  applyEdits,
  type Edit,
  JAVA_CLASS,
  type Member,
  type Payload,
  type Value,
  withDescendants
} from './payload.js'
import { isConstantLike, maskNumbers, maskText } from './shapes.js'
import { hasDuplicates } from './xml.js'

/** What a class can call a member. Any other name is the key of a map, and thus data. */
const MEMBER_NAME = /^[\p{L}_$@#][\p{L}\p{N}_$:-]*$/u
/** The names under which applications often record which subtype an object is. */
const DISCRIMINATOR = /^_?(type|kind|class|className)$|^_tag$|[a-z](Type|Kind|_type|_kind)$/
const TYPE_NAME = /^[a-zA-Z][\w.$-]*$/

/** A field's value, as it is written before and after masking. */
export interface Example {
  readonly before: string
  readonly after: string
}

export class PayloadMask {
  /** The fields that have a value, whether or not it was masked before. */
  readonly found = new Set<Field>()
  /** The values that masking changes or removes. */
  readonly erased = new Set<Value>()
  /** The strings that may be constants of an enum, by path. */
  readonly constants = new Map<string, string>()
  /** The paths of the strings that stay, because they may be type markers. */
  readonly keptPaths = new Set<string>()
  /** The paths of the objects whose members stay, although their names may be the keys of a map. */
  readonly keptKeys = new Set<string>()
  /** The paths of the identifiers that stay within a field. */
  readonly keptIdentifiers = new Set<string>()
  /** The fields that name an identifier, which stays. */
  readonly identifierFields = new Set<Field>()
  /** The fields whose replacement is not applied, because it would move encrypted data to another subject's key. */
  readonly subjectFields = new Set<Field>()
  readonly #identifiers: ReadonlySet<Value>
  /** The subjects of the encrypted values that no field selects. */
  readonly #subjects: ReadonlySet<Value>
  readonly #selected = new Map<Field, Value[]>()
  /** The values that a path selects, as opposed to those within them. */
  readonly #named = new Set<Value>()
  readonly #hasSmallNames: boolean
  readonly #replaced = new Set<Value>()
  readonly #visited = new Set<Value>()
  readonly #edits: Edit[] = []

  /** Throws if a replacement does not fit. */
  constructor(
    private readonly payload: Payload,
    fields: readonly Field[],
    identity: Identity = { identifiers: [], rules: [] }
  ) {
    this.#identifiers = identifiersIn(payload.root, identity)
    this.#hasSmallNames = !hasOnlyCapitals(payload.root.members)
    for (const field of fields) {
      const selected = select(payload.root, field.steps)
      const values = selected.filter(({ kind }) => kind !== 'null')
      if ((field.replacement?.value.kind === 'null' ? selected : values).length > 0) this.found.add(field)
      this.#selected.set(field, values)
      for (const value of values) this.#named.add(value)
    }
    const selected = withDescendants(this.#named)
    this.#subjects = new Set(
      subjectsIn(payload.root, identity.rules).flatMap(({ subject, encrypted }) =>
        encrypted.every(value => selected.has(value)) ? [] : subject
      )
    )
    // A replacement takes precedence over the default mask of an enclosing value.
    for (const [field, values] of this.#selected)
      if (field.replacement) for (const value of values) this.#replace(value, field)
    for (const [field, values] of this.#selected)
      if (!field.replacement) for (const value of values) this.#mask(value, field)
  }

  /** Returns the masked text, or undefined if it is the same. Throws if Java could not load it. */
  result(): string | undefined {
    const { format, text } = this.payload
    const masked = applyEdits(text, this.#edits)
    if (masked === text) return undefined
    if (format === 'XML' && hasDuplicates(masked))
      throw new Error(
        'Nothing was changed, because the masks would make two elements of a Set.of or a Map.of equal, which Java cannot load. Mask the whole collection instead. If it holds an identifier, name only its personal values'
      )
    return masked
  }

  /** Returns the field's first value, if masking changes it. */
  exampleOf(field: Field): Example | undefined {
    const { text } = this.payload
    const [value] = this.#selected.get(field) ?? []
    if (value === undefined) return undefined
    const before = text.slice(value.start, value.end)
    const after = field.replacement?.json ?? applyEdits(text, this.#edits, value)
    return before === after ? undefined : { before, after }
  }

  #replace(value: Value, field: Field): void {
    const { replacement } = field
    const { format, text } = this.payload
    const edits = value.replace(replacement!)
    if (edits === undefined)
      throw new Error(
        `Nothing was changed, because --field ${field.text} would replace ${format === 'XML' ? 'an' : 'a'} ${format} ${value.kind} with a JSON ${replacement!.value.kind}, which applications may be unable to load`
      )
    if (this.#visited.has(value)) return
    this.#visited.add(value)
    this.#replaced.add(value)
    if (edits.every(edit => edit.text === text.slice(edit.start, edit.end))) return
    if (holdsAny(value, this.#subjects)) this.subjectFields.add(field)
    else this.#erase([value], edits)
  }

  /** References can make a value arbitrarily deep, so this does not recurse. */
  #mask(root: Value, field: Field): void {
    const isNamed = field.steps.at(-1)?.name !== undefined
    const pending = [{ value: root, path: field.path }]
    for (const { value, path } of pending) {
      if (this.#identifiers.has(value) && !this.#replaced.has(value)) {
        if (value === root && isNamed) this.identifierFields.add(field)
        else this.keptIdentifiers.add(path)
        continue
      }
      if (this.#visited.has(value)) continue
      this.#visited.add(value)
      if (value.members.length === 0) this.#maskScalar(value, path)
      for (const member of value.kind === 'array' ? this.#maskArray(value) : this.#maskObject(value)) {
        const isKey = member.key !== undefined && isMapEntry(value, member)
        const mayBeKey = !isKey && this.#mayBeKey(member, field)
        const next = path + (isKey || mayBeKey || value.isCollection ? '[*]' : formatStep(member.name))
        if (isKey) pending.push({ value: member.key!, path: next })
        if (mayBeKey) this.keptKeys.add(path)
        if (mayBeTypeMarker(value, member) && !this.#named.has(member.value)) this.keptPaths.add(next)
        else pending.push({ value: member.value, path: next })
      }
    }
  }

  #mayBeKey({ name }: Member, { mayHoldMaps }: Field): boolean {
    if (mayHoldMaps) return typeof name === 'string'
    return /\P{ASCII}/u.test(`${name}`) || (this.#hasSmallNames && /^[A-Z]/.test(`${name}`))
  }

  #maskScalar(value: Value, path: string): void {
    const { kind, text } = value
    if (text.trim() === '') return
    if (isConstantLike(text) && text.length > (this.constants.get(path)?.length ?? 0))
      this.constants.set(path, text)
    this.#write(value, kind === 'number' && this.payload.format === 'JSON' ? '0' : maskText(text))
  }

  /** Empties a list. Returns the elements of a tuple, or of a list that cannot be emptied, which have yet to be masked. */
  #maskArray(array: Value): readonly Member[] {
    const { members, isCollection } = array
    const kinds = new Set(members.map(({ value }) => value.kind).filter(kind => kind !== 'null'))
    if (!isCollection && kinds.size > 1) return members
    const isNumeric = !isCollection && members.every(({ value }) => value.kind === 'number')
    const masks = isNumeric ? maskNumbers(members.map(({ value }) => value.text)) : undefined
    if (masks === undefined) return this.#remove(array, members, () => true)
    // A date is masked whole, even if its day equals an identifier. Other numbers are masked one by one: a time such as [7, 30] must
    // keep its length, and a list of ids must keep the identifier.
    if (masks[0] === '0' && holdsAny(array, this.#identifiers)) return members
    for (const [i, { value }] of members.entries())
      if (!this.#visited.has(value)) this.#write(value, masks[i]!)
    return []
  }

  /** Removes the entries of a map. Returns the other members, which stay because a class may require them. */
  #maskObject(object: Value): readonly Member[] {
    const members = object.members.filter(member => !isTypeMarker(member))
    // Where members begin with a small letter, capitals are data. A single one may be the name of a subtype.
    const isMap =
      hasOnlyCapitals(members) &&
      (members.length > 1 || members[0]?.value.kind !== 'object') &&
      this.#hasSmallNames
    return this.#remove(object, members, member => isMap || isMapEntry(object, member))
  }

  /** Removes the members that match and hold no identifier, if the payload allows it. Returns those that stay. */
  #remove(
    parent: Value,
    members: readonly Member[],
    matches: (member: Member) => boolean
  ): readonly Member[] {
    const stays = ({ key, value }: Member) =>
      [key, value].some(each => each && holdsAny(each, this.#identifiers))
    const removed = new Set(members.filter(each => matches(each) && !stays(each)))
    const edits = removed.size === 0 ? undefined : parent.remove(removed)
    if (edits === undefined) return members
    this.#erase(
      [...removed].flatMap(({ key, value }) => (key === undefined ? [value] : [key, value])),
      edits
    )
    return members.filter(member => !removed.has(member))
  }

  #write(value: Value, text: string): void {
    if (text !== value.text) this.#erase([value], [value.write(text)])
  }

  #erase(values: readonly Value[], edits: readonly Edit[]): void {
    for (const value of values) this.erased.add(value)
    for (const edit of edits) this.#edits.push(edit)
  }
}

function holdsAny(value: Value, values: ReadonlySet<Value>): boolean {
  return values.size > 0 && [...withDescendants([value])].some(each => values.has(each))
}

function hasOnlyCapitals(members: readonly Member[]): boolean {
  return members.every(({ name }) => /^\p{Lu}/u.test(`${name}`))
}

function isMapEntry(parent: Value, { name }: Member): boolean {
  return parent.isCollection === true || !MEMBER_NAME.test(`${name}`) || maskText(`${name}`) !== ''
}

/** Covers a member such as `"type": "card"`, and Jackson's wrapper array with a logical name: `["card", {…}]`. */
function mayBeTypeMarker({ members, isCollection }: Value, { name, value: { kind, text } }: Member): boolean {
  if (isCollection || kind !== 'string' || !TYPE_NAME.test(text) || maskText(text) !== '') return false
  if (name === 0) return members.length === 2 && members[1]!.value.kind === 'object'
  return DISCRIMINATOR.test(`${name}`) || (JAVA_CLASS.test(text) && /^(com|org|net|io|java)\./.test(text))
}
