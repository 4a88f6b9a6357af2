import { formatOf, type Value } from './formats.js'
import { PROPERTY_TABLE, type PropertyName } from './property-table.js'

/**
 * The default of a built-in property, for parts that can be made without `Settings`. Durations are in milliseconds, data sizes in
 * bytes. Throws if the default is no number.
 */
export function defaultNumber(name: PropertyName): number {
  const value = defaultOf(name)
  if (typeof value !== 'number') throw new Error(`the default of ${name} is no number`)
  return value
}

/** Like `defaultNumber`, for a property that is on or off. */
export function defaultBoolean(name: PropertyName): boolean {
  const value = defaultOf(name)
  if (typeof value !== 'boolean') throw new Error(`the default of ${name} is neither true nor false`)
  return value
}

function defaultOf(name: PropertyName): Value | undefined {
  const property = PROPERTY_TABLE.find(row => row.name === name)!
  return property.default === null ? undefined : formatOf(property).parse(property.default)
}
