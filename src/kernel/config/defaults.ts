import { type PropertyValue, valueFormat } from './formats.js'
import { PROPERTY_TABLE, type PropertyName } from './property-table.js'

/**
 * Returns the default of a numeric built-in property, for components that can be created without `Settings`. Durations are in milliseconds
 * and sizes in bytes. Throws if the default is not a number.
 */
export function defaultNumber(name: PropertyName): number {
  const value = defaultOf(name)
  if (typeof value !== 'number') throw new Error(`the default of ${name} is not a number`)
  return value
}

/** Returns the default of a boolean built-in property. Throws if the default is not a boolean. */
export function defaultBoolean(name: PropertyName): boolean {
  const value = defaultOf(name)
  if (typeof value !== 'boolean') throw new Error(`the default of ${name} is not a boolean`)
  return value
}

function defaultOf(name: PropertyName): PropertyValue | undefined {
  const property = PROPERTY_TABLE.find(row => row.name === name)!
  return property.default === null ? undefined : valueFormat(property).parse(property.default)
}
