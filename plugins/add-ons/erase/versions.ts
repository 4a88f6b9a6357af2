/**
 * Finds the versions of events in which a field may have been missed. Applications read old versions through upcasters, so an operator knows
 * a field by its newest name, whereas the stored event may have another.
 */
import {
  type Field,
  fieldsFor,
  formatStep,
  isTypeMarker,
  parsePayload,
  select,
  type TypeAndRevision
} from './fields.js'
import { JAVA_CLASS, type Value } from './payload.js'
import { isContactMask, maskNumbers, maskText } from './shapes.js'

/** Bound the memory and the time for learning what the versions look like. */
const OTHER_VERSIONS_MAX = 1000
const OTHER_EVENTS_PER_VERSION = 100
const SHAPES_PER_VERSION = 100
const PATHS_PER_SHAPE = 200
/** What `maskOf` returns for an object or a list, which has no mask of its own. */
const COMPOUND = '{}'

/** What the events of a version look like that have values at the same selected paths. Each map has the mask of a value, by path. */
class Shape {
  /** Whether one of the events is to be erased. */
  isSelected = false
  /** The values that the fields select. */
  readonly masked = new Map<string, string>()
  /** The strings, numbers and dates outside the fields. */
  readonly unmasked = new Map<string, string>()
  /** The paths at which there is a null, or an empty string or collection. */
  readonly empty = new Set<string>()
}

/** The events that have one type and revision. */
export class Version {
  selectedCount = 0
  /** How many of the selected events have a value in each field. */
  readonly counts = new Map<Field, number>()
  otherCount = 0
  /** By their masked paths. */
  readonly shapes = new Map<string, Shape>()

  constructor(
    readonly type: string,
    readonly revision: string
  ) {}

  /** As `--allow-missing` takes it. */
  get name(): string {
    return `${this.type}@${this.revision}`
  }
}

/** A version that lacks values which other events of its type have. */
export interface VersionGap {
  readonly version: Version
  readonly missing: readonly string[]
  /** The values that those events do not have, and that no field selects. The data may be there. */
  readonly suspects: readonly string[]
  /** Whether other events of the same version have the missing values. */
  readonly isPartial: boolean
}

interface StoredPayload extends TypeAndRevision {
  readonly data: Buffer
}

export class Versions {
  readonly #byType = new Map<string, Map<string, Version>>()
  /** The fields that occur anywhere. */
  readonly #known = new Set<Field>()
  #otherVersions = 0

  constructor(private readonly fields: readonly Field[]) {}

  get #all(): Version[] {
    return [...this.#byType.values()].flatMap(versions => [...versions.values()])
  }

  /** The versions of the selected events. */
  get selected(): Version[] {
    return this.#all.filter(({ selectedCount }) => selectedCount > 0)
  }

  /** The fields that no event is known to have. They are misspelled, or all of their events use another name. */
  get unknownFields(): Field[] {
    return this.fields.filter(field => !this.#known.has(field))
  }

  /** An upcaster can move a class to another package, so types are compared by their simple names. */
  get gaps(): VersionGap[] {
    const relatedTo = ({ type }: Version) =>
      this.#all.filter(each => simpleName(each.type) === simpleName(type))
    return this.selected.flatMap(version => gapOf(version, relatedTo(version)) ?? [])
  }

  /** The `TYPE:PATH` of the addresses like those in the fields, in events that have none there. An upcaster can rename a type altogether. */
  get lookalikes(): string[] {
    const masksOf = ({ masked }: Shape) => [...masked.values()].filter(isContactMask)
    const masks = new Set(shapesOf(this.#all).flatMap(masksOf))
    const paths = this.selected.flatMap(version =>
      shapesOf([version]).flatMap(shape =>
        [...(shape.isSelected ? shape.unmasked : [])]
          .filter(([, mask]) => masks.has(mask) && !masksOf(shape).includes(mask))
          .map(([path]) => `${version.type}:${path}`)
      )
    )
    return [...new Set(paths)]
  }

  /** Records a selected event. `found` are the fields that it has a value in, in its payload or its metadata. */
  addSelected(payload: StoredPayload, found: Iterable<Field>): void {
    const version = this.#versionOf(payload)
    version.selectedCount++
    for (const field of found) version.counts.set(field, (version.counts.get(field) ?? 0) + 1)
    this.addKnown(found)
    this.#learn(version, payload, true)
  }

  /** Records an event that is not erased, but shows where its version has the fields. */
  addOther(payload: StoredPayload): void {
    const isNew = !this.#byType.get(payload.type)?.has(payload.revision)
    if (isNew && this.#otherVersions++ >= OTHER_VERSIONS_MAX) return
    const version = this.#versionOf(payload)
    if (version.otherCount++ < OTHER_EVENTS_PER_VERSION) this.#learn(version, payload, false)
  }

  addKnown(fields: Iterable<Field>): void {
    for (const field of fields) this.#known.add(field)
  }

  #versionOf({ type, revision }: StoredPayload): Version {
    const versions = this.#byType.get(type) ?? new Map<string, Version>()
    const version = versions.get(revision) ?? new Version(type, revision)
    this.#byType.set(type, versions.set(revision, version))
    return version
  }

  #learn({ shapes }: Version, payload: StoredPayload, isSelected: boolean): void {
    const root = parsePayload(payload.data)?.root
    if (root === undefined) return
    const selected = fieldsFor(payload, this.fields).flatMap(field => {
      const values = select(root, field.steps)
      if (values.length > 0) this.#known.add(field)
      return values
    })
    const shape = shapeOf(root, new Set(selected))
    // The values of other people's events must not become suspects, so they have shapes of their own.
    const keyOf = () => [isSelected, ...[...shape.masked.keys()].sort()].join()
    // Further shapes count as having no field, which errs on the side of an objection.
    if (!shapes.has(keyOf()) && shapes.size >= SHAPES_PER_VERSION) shape.masked.clear()
    const key = keyOf()
    const known = shapes.get(key) ?? new Shape()
    shapes.set(key, known)
    known.isSelected = isSelected
    for (const part of ['masked', 'unmasked'] as const)
      for (const [path, mask] of shape[part])
        if (known[part].size < PATHS_PER_SHAPE && !known[part].get(path)) known[part].set(path, mask)
    for (const path of shape.empty) if (known.empty.size < PATHS_PER_SHAPE) known.empty.add(path)
  }
}

function shapeOf(root: Value, selected: ReadonlySet<Value>): Shape {
  const shape = new Shape()
  const seen = new Set<Value>()
  const pending = [{ value: root, path: '$' }]
  for (const { value, path } of pending) {
    const { kind, text, members, isCollection } = value
    const mask = maskOf(value)
    if (kind !== 'null' && selected.has(value)) shape.masked.set(path, mask)
    else if (members.length === 0 && text.trim() === '') shape.empty.add(path)
    else if (
      mask !== COMPOUND &&
      kind !== 'boolean' &&
      kind !== 'null' &&
      !members.some(each => selected.has(each.value))
    )
      shape.unmasked.set(path, shape.unmasked.get(path) || mask)
    else if (!seen.has(value)) {
      seen.add(value)
      // The path is printed, so it leaves out a name that may be data.
      for (const member of members.filter(each => !isTypeMarker(each) || selected.has(each.value))) {
        const isName = !isCollection && /^[a-z_]\w*$/i.test(`${member.name}`)
        pending.push({ value: member.value, path: path + (isName ? formatStep(member.name) : '[*]') })
      }
    }
  }
  return shape
}

/** Returns a value's mask, which serves as its type: a renamed field has the same mask under both names. */
function maskOf({ kind, text, members }: Value): string {
  if (kind !== 'array' && kind !== 'object') return kind === 'number' ? '0' : maskText(text)
  const isNumeric = kind === 'array' && members.every(({ value }) => value.kind === 'number')
  return (isNumeric ? maskNumbers(members.map(({ value }) => value.text))?.join() : undefined) ?? COMPOUND
}

/** Compares each selected shape of a version with the `related` versions' shapes that have a value which it lacks. */
function gapOf(version: Version, related: readonly Version[]): VersionGap | undefined {
  const own = shapesOf([version])
  const sameType = shapesOf(related.filter(({ type }) => type === version.type))
  const all = shapesOf(related)
  const gap = { missing: new Set<string>(), suspects: new Set<string>(), isPartial: true }
  for (const path of new Set(all.flatMap(({ masked }) => [...masked.keys()]))) {
    const has = ({ masked }: Shape) => masked.has(path)
    const isOptional = own.some(has)
    const holders = (isOptional ? own : all).filter(has)
    const masks = new Set(holders.map(({ masked }) => masked.get(path)))
    const isUnique = (other: string) =>
      !holders.some(
        ({ masked, unmasked, empty }) =>
          masked.has(other) || unmasked.has(other) || (isOptional && empty.has(other))
      )
    // A selected value that only this version has may be the same one under another name.
    const standIns = own.flatMap(({ masked }) => [...masked]).filter(([other]) => isUnique(other))
    // A stand-in replaces only one field, so there must be as many stand-ins as absent fields with that mask.
    const absent = holders
      .flatMap(({ masked }) => [...masked])
      .filter(([other]) => !own.some(({ masked }) => masked.has(other)))
    const countAlike = (values: readonly [string, string][]) =>
      new Map(values.filter(([, mask]) => masks.has(mask))).size
    // If the absence has an explanation, only a value of the same shape casts doubt on it. For an object, that is any text.
    const isExplained = isOptional || countAlike(standIns) >= countAlike(absent)
    const isAlike = (mask: string) => masks.has(mask) || (masks.has(COMPOUND) && mask === '')
    const isDeclared = own.some(({ empty }) => [...empty].some(other => isWithin(path, other)))
    const isUnknown = !isOptional && !isDeclared && standIns.length === 0 && sameType.some(has)
    for (const shape of own.filter(each => each.isSelected && !has(each))) {
      const suspects = [...shape.unmasked].filter(
        ([other, mask]) => isUnique(other) && (!isExplained || isAlike(mask))
      )
      if (suspects.length === 0 && !isUnknown) continue
      gap.missing.add(path)
      gap.isPartial &&= isOptional
      for (const [other] of suspects) gap.suspects.add(other)
    }
  }
  const { missing, suspects, isPartial } = gap
  return missing.size > 0 ? { version, missing: [...missing], suspects: [...suspects], isPartial } : undefined
}

function shapesOf(versions: readonly Version[]): Shape[] {
  return versions.flatMap(({ shapes }) => [...shapes.values()])
}

function isWithin(path: string, parent: string): boolean {
  return path === parent || path.startsWith(`${parent}.`) || path.startsWith(`${parent}[`)
}

function simpleName(type: string): string {
  return JAVA_CLASS.test(type) ? type.slice(type.lastIndexOf('.') + 1) : type
}
