import type { PropertyType } from '../plugin.js'

export type ValueType = PropertyType | 'switch' | 'choice' | 'durationList'

export type DurationUnit = 'ms' | 's' | 'h'

/** One row of the property table, which drives the schemas, docs/configuration.md and the tests. */
export interface Property<Name extends string = string> {
  /** Canonical kebab-case name. `<...>` stands for one free element (or, at the end, several): a map. */
  readonly name: Name
  readonly group: string
  readonly type: ValueType
  /** In the form in which a file would set it; null: no default. */
  readonly default: string | null
  readonly doc: string
  /** Describes the default when it is a rule and no fixed value. */
  readonly defaultText?: string
  /** Property whose value counts while this one is not set. */
  readonly inherits?: string
  /** Other names, without the spellings that `normaliseKey` makes equal. */
  readonly aliases?: readonly string[]
  readonly sensitive?: boolean
  /** Unit of a duration that is a plain number; milliseconds unless stated. */
  readonly unit?: DurationUnit
  readonly choices?: readonly string[]
  /** Bounds of an int, duration (milliseconds) or dataSize (bytes). */
  readonly min?: number
  readonly max?: number
  /** Present: the property is accepted without effect, for this reason. */
  readonly accepted?: string
}

export type Options = Omit<Partial<Property>, 'name' | 'type' | 'default' | 'doc'>
export type Row<Name extends string> = Omit<Property<Name>, 'group'>
type Default = string | number | boolean | null

const row =
  (type: ValueType) =>
  <Name extends string>(
    name: Name,
    defaultValue: Default,
    doc: string,
    options: Options = {}
  ): Row<NoInfer<Name>> => ({
    name,
    type,
    default: defaultValue === null ? null : String(defaultValue),
    doc,
    ...options
  })

export const text = row('string')
export const flag = row('boolean')
/** Every value except `false` (also written no, off or 0) turns it on. */
export const onUnlessFalse = row('switch')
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
  options: Options = {}
): Row<NoInfer<Name>> => ({ ...row('choice')(name, defaultValue, doc, options), choices })

type Completed<Prefix extends string, Name extends string> = Name extends `.${string}`
  ? `${Prefix}${Name}`
  : Name

/** Names that start with a dot are completed with the prefix. */
export function group<Prefix extends string, R extends Row<string>>(
  name: string,
  prefix: Prefix,
  rows: readonly R[]
): readonly Property<Completed<Prefix, R['name']>>[] {
  const complete = (written: string) => (written.startsWith('.') ? prefix + written : written)
  return rows.map(({ name: short, aliases, inherits, ...rest }: Row<string>) => ({
    ...rest,
    name: complete(short) as Completed<Prefix, R['name']>,
    group: name,
    ...(aliases && { aliases: aliases.map(complete) }),
    ...(inherits && { inherits: complete(inherits) })
  }))
}

/** The fixed part of a map's name, before `.<...>`. */
export function mapPrefix(name: string): string | undefined {
  const start = name.indexOf('.<')
  return start < 0 ? undefined : name.slice(0, start)
}
