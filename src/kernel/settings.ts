import type { PropertyName } from './config/property-table.js'
import { token } from './token.js'

/** The fixed part of the names of maps: `logging.level` of `logging.level.<logger>`. */
export type MapPrefix<Name> = Name extends `${infer Prefix}.<${string}` ? Prefix : never

/**
 * The validated configuration, read by canonical property name (`axoniq.axonserver.port`). Throws for a name that is not declared,
 * and for a method that does not fit the type of the property: both are bugs of the calling code. In TypeScript, only the names of
 * built-in properties compile, and `Own`: those that a plugin declares in its `config`.
 */
export interface Settings<Own extends string = never> {
  /** Durations are in milliseconds, data sizes in bytes. Throws if the property is not set and has no default. */
  number(name: PropertyName | Own): number
  /** Like `number`, but undefined if the property is not set and has no default. */
  optionalNumber(name: PropertyName | Own): number | undefined
  /** False if the property is not set and has no default. */
  boolean(name: PropertyName | Own): boolean
  /** Undefined if the property is not set and has no default. Paths are absolute. */
  string(name: PropertyName | Own): string | undefined
  /** Empty if the property is not set and has no default. Durations in a list are milliseconds, as decimal text. */
  list(name: PropertyName | Own): readonly string[]
  /** All `prefix.<key>` entries as key to value, keys as written; empty when none is set. */
  map(prefix: MapPrefix<PropertyName> | Own): ReadonlyMap<string, string>
  /** Absolute paths of all files and directories that properties name, also by default, and of the directory `config`. */
  paths(): readonly string[]
  /** True if a source sets the property, false if its default counts. */
  isSet(name: PropertyName | Own): boolean
}

export const Settings = token<Settings>('kernel/Settings@1')
