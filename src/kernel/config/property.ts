/** The types available to properties that plugins declare. */
export type PropertyType =
  'string' | 'boolean' | 'int' | 'float' | 'duration' | 'dataSize' | 'list' | 'path' | 'choice'

/** All property types, including those that only built-in properties use. */
export type InternalPropertyType = PropertyType | 'switch' | 'durationList'

export type DurationUnit = 'ms' | 's' | 'h'

/** What any property may specify, whether the core or a plugin declares it. */
export interface PropertyAttributes {
  /** Describes a default that is computed rather than fixed. */
  readonly defaultText?: string
  readonly sensitive?: boolean
  /** Set for a map whose keys differ even if only their case or punctuation does. */
  readonly hasExactKeys?: boolean
  /** The unit of a duration given as a plain number. Defaults to milliseconds. */
  readonly unit?: DurationUnit
  /** The values of a `choice`. */
  readonly choices?: readonly string[]
  /** Inclusive bounds of an int, a duration (in milliseconds) or a dataSize (in bytes). */
  readonly min?: number
  readonly max?: number
  /**
   * Marks a property that an operator relies on. Setting it without loading its plugin is a security warning. One that protects `logins`
   * also prevents startup without access control.
   */
  readonly protects?: 'logins' | 'data'
  /** The bytes of memory that the node may need for each unit of the value. Under a memory limit, the node lowers the default to fit. */
  readonly memoryBytesPerUnit?: number
}

/** The definition of one property. Validation, docs/reference/configuration.md and the tests are all derived from these definitions. */
export interface Property<Name extends string = string> extends PropertyAttributes {
  /** The canonical kebab-case name. In a map property, `<...>` matches one dot-separated element, or several if it is the last element. */
  readonly name: Name
  readonly group: string
  readonly type: InternalPropertyType
  /** The default as it would be written in a file, or null if there is none. */
  readonly default: string | null
  readonly doc: string
  /** The property whose value applies if this one is unset. */
  readonly inherits?: string
  /** Alternative names. Spelling variants that `normalizeKey` already handles are not listed. */
  readonly aliases?: readonly string[]
  /** Why the property has no effect in Myelin. Present only on properties that are accepted just for compatibility. */
  readonly noEffect?: string
  /** The add-on that declares the property. The node may not have loaded it. */
  readonly plugin?: string
}

export type PropertyOptions = Omit<Partial<Property>, 'name' | 'type' | 'default' | 'doc'>
export type UngroupedProperty<Name extends string> = Omit<Property<Name>, 'group'>
type Default = string | number | boolean | null

const row =
  (type: InternalPropertyType) =>
  <Name extends string>(
    name: Name,
    defaultValue: Default,
    doc: string,
    options: PropertyOptions = {}
  ): UngroupedProperty<NoInfer<Name>> => ({
    name,
    type,
    default: defaultValue === null ? null : String(defaultValue),
    doc,
    ...options
  })

/** Defines a string property. The other helpers below do the same for their types. */
export const text = row('string')
export const flag = row('boolean')
/** Defines a lenient boolean: any value other than false, no, off or 0 enables it. */
export const lenientFlag = row('switch')
export const int = row('int')
export const float = row('float')
export const duration = row('duration')
export const durationList = row('durationList')
export const dataSize = row('dataSize')
export const list = row('list')
export const path = row('path')

export const choice = <Name extends string>(
  name: Name,
  choices: readonly string[],
  defaultValue: string | null,
  doc: string,
  options: PropertyOptions = {}
): UngroupedProperty<NoInfer<Name>> => ({ ...row('choice')(name, defaultValue, doc, options), choices })

type Completed<Prefix extends string, Name extends string> = Name extends `.${string}`
  ? `${Prefix}${Name}`
  : Name

/** Assigns properties to a section of the reference, and prepends `prefix` to names that start with a dot. */
export function group<Prefix extends string, R extends UngroupedProperty<string>>(
  name: string,
  prefix: Prefix,
  rows: readonly R[]
): readonly Property<Completed<Prefix, R['name']>>[] {
  const complete = (written: string) => (written.startsWith('.') ? prefix + written : written)
  return rows.map(({ name: short, aliases, inherits, ...rest }: UngroupedProperty<string>) => ({
    ...rest,
    name: complete(short) as Completed<Prefix, R['name']>,
    group: name,
    ...(aliases && { aliases: aliases.map(complete) }),
    ...(inherits && { inherits: complete(inherits) })
  }))
}

/** Returns the prefix of a map property (the text before `.<...>`), or undefined for any other property. */
export function mapPropertyPrefix(name: string): string | undefined {
  const start = name.indexOf('.<')
  return start < 0 ? undefined : name.slice(0, start)
}
