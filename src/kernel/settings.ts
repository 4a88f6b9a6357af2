import type { PropertyName } from './config/property-table.js'
import { token } from './token.js'

/** The fixed prefix of a map property, such as `logging.level` for `logging.level.<logger>`. */
export type MapPrefix<Name> = Name extends `${infer Prefix}.<${string}` ? Prefix : never

/**
 * The validated configuration, read by canonical property name (`axoniq.axonserver.port`). Reading an undeclared name, or using a getter
 * that does not match the property's type, is a programming error and throws. The compiler accepts only built-in names and `Own`, the names
 * that a plugin declares in `config`.
 */
export interface Settings<Own extends string = never> {
  /** Returns a number, with durations in milliseconds and sizes in bytes. Throws if the property is unset and has no default. */
  number(name: PropertyName | Own): number
  /** Like `number`, but returns undefined if the property is unset and has no default. */
  optionalNumber(name: PropertyName | Own): number | undefined
  /** Returns a boolean, which is false if the property is unset and has no default. */
  boolean(name: PropertyName | Own): boolean
  /** Returns a string, or undefined if the property is unset and has no default. Paths are made absolute. */
  string(name: PropertyName | Own): string | undefined
  /** Returns a list, which is empty if the property is unset and has no default. Durations are decimal strings of milliseconds. */
  list(name: PropertyName | Own): readonly string[]
  /** Returns all `prefix.<key>` entries by key, preserving the spelling of the keys. */
  map(prefix: MapPrefix<PropertyName> | Own): ReadonlyMap<string, string>
  /** Returns the absolute paths in all path properties, including defaults, plus the `config` directory. */
  paths(): readonly string[]
  /** Returns whether the property is set explicitly rather than by its default. */
  isSet(name: PropertyName | Own): boolean
}

export const Settings = token<Settings>('kernel/Settings@1')
