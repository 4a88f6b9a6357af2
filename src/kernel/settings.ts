import type { PropertyName } from './config/property-table.js'
import { type Token, token } from './di/token.js'

/** The fixed prefix of a map property, such as `logging.level` for `logging.level.<logger>`. */
type MapPrefix<Name> = Name extends `${infer Prefix}.<${string}` ? Prefix : never

/**
 * The validated configuration. Properties are read by canonical name (`axoniq.axonserver.port`). A getter throws if the name is undeclared
 * or the property has a different type; both are programming errors. The compiler accepts only built-in names and those in `Own`.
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
  /** Returns the `config` directory and the value of every path property, including defaults. All paths are absolute. */
  paths(): readonly string[]
  /** Returns whether the property is set explicitly rather than by its default. */
  isSet(name: PropertyName | Own): boolean
}

export const Settings = token<Settings>('kernel/Settings@1')

/** The settings as a third-party plugin sees them. The compiler accepts any name, because the plugin declares its own properties. */
export type PluginSettings = Settings<string>

export const PluginSettings = Settings as Token<PluginSettings>
