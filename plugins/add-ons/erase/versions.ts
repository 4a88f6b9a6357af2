/**
 * Finds the versions of events in which a field may have been missed. Applications read old versions through upcasters, so an operator knows
 * a field by its newest name, whereas the stored event may have another.
 */
import { type Field, fieldsFor, formatStep, parsePayload, select } from './fields.js'
import { type Value, withDescendants } from './payload.js'
import { isContactMask, maskText } from './shapes.js'

/** Bound the memory and the time for learning what the versions look like. */
const OTHER_VERSIONS_MAX = 1000
const OTHER_EVENTS_PER_VERSION = 20
const PATHS_PER_VERSION = 200

/** The events that have one type and revision. */
export class Version {
  selectedCount = 0
  /** How many of the selected events have a value in each field. */
  readonly counts = new Map<Field, number>()
  otherCount = 0
  /** The fields that occur in a payload, with the mask of one of their values. */
  readonly fields = new Map<Field, string>()
  /** The fields whose path has ended at a null or an empty collection. */
  readonly possibleFields = new Set<Field>()
  /** The masks that the strings outside the fields would have, by path. */
  readonly otherPaths = new Map<string, string>()

  constructor(
    readonly type: string,
    readonly revision: string
  ) {}

  /** As `--allow-missing` takes it. */
  get name(): string {
    return `${this.type}@${this.revision}`
  }
}

/** A version that lacks fields which another version of its type has. */
export interface VersionGap {
  readonly version: Version
  readonly other: Version
  readonly fields: readonly Field[]
  /** The strings that only `version` has, and that no field selects. The data may be there. */
  readonly suspects: readonly string[]
}

interface StoredPayload {
  readonly type: string
  readonly revision: string
  readonly data: Buffer
}

export class Versions {
  readonly #byType = new Map<string, Map<string, Version>>()
  /** The fields that occur anywhere. */
  readonly #known = new Set<Field>()
  #otherVersions = 0

  constructor(private readonly fields: readonly Field[]) {}

  /** The versions of the selected events. */
  get selected(): Version[] {
    const all = [...this.#byType.values()].flatMap(versions => [...versions.values()])
    return all.filter(({ selectedCount }) => selectedCount > 0)
  }

  /** The fields that no event is known to have. They are misspelled, or all of their events use another name. */
  get unknownFields(): Field[] {
    return this.fields.filter(field => !this.#known.has(field))
  }

  /** Whether the selected events have all fields, so that no other event could reveal a gap. */
  get isConclusive(): boolean {
    const hasAll = ({ type, fields }: Version) =>
      fieldsFor(type, this.fields).every(field => fields.has(field))
    return this.unknownFields.length === 0 && this.selected.every(hasAll)
  }

  get gaps(): VersionGap[] {
    return this.selected.flatMap(version =>
      [...this.#byType.get(version.type)!.values()]
        .flatMap(other => gapBetween(version, other) ?? [])
        .slice(0, 1)
    )
  }

  /** The `TYPE:PATH` of the addresses like those being erased, in versions without any field. An upcaster can rename a type too. */
  get lookalikes(): string[] {
    const { selected } = this
    const masks = new Set(selected.flatMap(({ fields }) => [...fields.values()]).filter(isContactMask))
    const paths = selected
      .filter(({ fields }) => fields.size === 0)
      .flatMap(({ type, otherPaths }) =>
        [...otherPaths].flatMap(([path, mask]) => (masks.has(mask) ? `${type}:${path}` : []))
      )
    return [...new Set(paths)]
  }

  /** Records a selected event. `found` are the fields that it has a value in, in its payload or its metadata. */
  addSelected(payload: StoredPayload, found: Iterable<Field>): void {
    const version = this.#versionOf(payload)
    version.selectedCount++
    for (const field of found) version.counts.set(field, (version.counts.get(field) ?? 0) + 1)
    this.addKnown(found)
    this.#learn(version, payload)
  }

  /** Records an event that is not erased, but shows where its version has the fields. */
  addOther(payload: StoredPayload): void {
    const isNew = !this.#byType.get(payload.type)?.has(payload.revision)
    if (isNew && this.#otherVersions++ >= OTHER_VERSIONS_MAX) return
    const version = this.#versionOf(payload)
    if (version.otherCount++ < OTHER_EVENTS_PER_VERSION) this.#learn(version, payload)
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

  #learn(version: Version, { type, data }: StoredPayload): void {
    const own = fieldsFor(type, this.fields)
    const root = own.length === 0 ? undefined : parsePayload(data)?.root
    if (root === undefined) return
    const selected = own.flatMap(field => {
      const values = select(root, field.steps)
      if (values.length > 0) version.fields.set(field, version.fields.get(field) || maskText(values[0]!.text))
      else if (endsEarly(root, field)) version.possibleFields.add(field)
      return values
    })
    this.addKnown(version.fields.keys())
    const seen = withDescendants(selected)
    const pending = [{ value: root, path: '$' }]
    for (const { value, path } of pending) {
      if (seen.has(value) || version.otherPaths.size >= PATHS_PER_VERSION) continue
      seen.add(value)
      if (value.kind === 'string') version.otherPaths.set(path, maskText(value.text))
      // The path is printed, so it leaves out a name that may be data.
      for (const { name, value: child } of value.members) {
        const isName = !value.isCollection && /^[a-z_]\w*$/i.test(`${name}`)
        pending.push({ value: child, path: path + (isName ? formatStep(name) : '[*]') })
      }
    }
  }
}

/** Fields that only `version` has are taken for the former or later names of those that it lacks, unless its other strings suggest more. */
function gapBetween(version: Version, other: Version): VersionGap | undefined {
  const fields = [...other.fields.keys()].filter(
    field => !version.fields.has(field) && !version.possibleFields.has(field)
  )
  if (fields.length === 0) return undefined
  const renamed = [...version.fields.keys()].filter(field => !other.fields.has(field))
  const suspects = [...version.otherPaths.keys()].filter(path => !other.otherPaths.has(path))
  const masks = fields.flatMap(field => other.fields.get(field) || [])
  const isExplained =
    renamed.length >= fields.length
      ? !suspects.some(path => masks.includes(version.otherPaths.get(path)!))
      : renamed.length > 0 && suspects.length === 0
  return isExplained ? undefined : { version, other, fields, suspects }
}

function endsEarly(root: Value, { steps }: Field): boolean {
  const isEmpty = ({ kind, members, text }: Value) =>
    kind !== 'object' && members.length === 0 && text.trim() === ''
  return steps.some((_, length) => length > 0 && select(root, steps.slice(0, length)).some(isEmpty))
}
