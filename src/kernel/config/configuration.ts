import { hasPlugin } from '../loader/default-plugins.js'
import type { PropertyDeclaration } from '../plugin.js'
import type { Settings } from '../settings.js'
import { ConfigurationError } from './configuration-error.js'
import { fromDeclaration } from './declared-settings.js'
import { type ConfigurationReport, effectiveProperties } from './effective.js'
import {
  type AvailableMemory,
  availableMemory,
  fitToMemory,
  type MemoryFit,
  raisedDefaults
} from './memory-limit.js'
import { findMalformedValues, findUnescapedWindowsPaths, findUnknownKeys } from './mistakes.js'
import { PropertyIndex } from './property-index.js'
import { PROPERTY_TABLE } from './property-table.js'
import { type ResolvedValues, resolveValues } from './resolved-values.js'
import { validateProperties } from './schema.js'
import { reviewSecurity, type SecurityReview } from './security/review.js'
import { SettingsView } from './settings-view.js'
import { type ConfigurationInputs, readConfigurationSources } from './sources/gather.js'
import { type ConfigurationSource, matchFileEntries } from './sources/source.js'

export interface ConfigLoadOptions extends ConfigurationInputs {
  /** Properties declared by add-ons and third-party plugins. `collectPluginProperties` checks that their names are unique. */
  readonly declarations?: readonly PropertyDeclaration[]
  /** The memory to which the defaults are fitted. By default, the limit of this process, if it has one. */
  readonly memoryLimitBytes?: number
}

export interface Configuration extends ConfigurationReport {
  readonly settings: Settings
  /** Likely mistakes that do not prevent startup. Logged at WARN. */
  readonly warnings: readonly string[]
  /** The subset of `warnings` about protections that are configured, but have no effect. */
  readonly securityWarnings: readonly string[]
  /** Properties that are set but have no effect in Myelin. Logged at INFO. */
  readonly notes: readonly string[]
  /** Keys that appear in the configuration files but belong to other programs. Logged at DEBUG. */
  readonly otherKeys: readonly string[]
  /** Absent without a memory limit. A limit that is too small is not among the `warnings`, because it must never prevent startup. */
  readonly memory: MemoryFit | undefined
}

/** A configuration together with any errors found while reading it. */
export interface UncheckedConfiguration extends Configuration {
  readonly problems: readonly string[]
  /** One error for each security setting that is set but would be ignored. These prevent startup, unless a plugin declares the setting. */
  readonly refusals: readonly string[]
  /** The subset of `warnings` that `myelin config check` reports as errors. */
  readonly exposures: readonly string[]
}

/** Reads and validates the configuration. Throws a `ConfigurationError` if it is invalid. */
export function loadConfiguration(options: ConfigLoadOptions): Configuration {
  return requireValidConfiguration(readConfiguration(options))
}

/** Throws a `ConfigurationError` if the configuration has errors. If `myelin.config.strict` is enabled, warnings count as errors. */
export function requireValidConfiguration(reading: UncheckedConfiguration): Configuration {
  const errors = [...reading.problems, ...reading.refusals]
  const strict = errors.length === 0 && reading.settings.boolean('myelin.config.strict')
  const problems = strict ? reading.warnings : errors
  if (problems.length > 0) throw new ConfigurationError(problems)
  return reading
}

/** Creates settings from the given values and the defaults, without reading any files or environment variables. */
export function createSettings(
  values: Readonly<Record<string, string | number | boolean>>,
  cwd = process.cwd(),
  declarations: readonly PropertyDeclaration[] = []
): Settings {
  const index = indexWith(declarations)
  const entries = Object.entries(values).map(([key, value]) => ({
    key,
    value: String(value),
    where: 'settingsFrom'
  }))
  const source = matchFileEntries(entries, index)
  const problems = source.unknown.map(({ key }) => `unknown property ${key}`)
  const reading = interpret([source], index, {}, cwd)
  if (problems.length + reading.problems.length > 0)
    throw new ConfigurationError([...problems, ...reading.problems])
  return reading.settings
}

/** Like `loadConfiguration`, but returns invalid values as `problems` instead of throwing. */
export function readConfiguration(options: ConfigLoadOptions): UncheckedConfiguration {
  const index = indexWith(options.declarations ?? [])
  const sources = readConfigurationSources(options, index)
  return interpret(sources, index, options.env, options.cwd, availableMemory(options.memoryLimitBytes))
}

const NOT_REVIEWED: SecurityReview = { refusals: [], warnings: [], exposures: [] }

function interpret(
  sources: readonly ConfigurationSource[],
  index: PropertyIndex,
  env: NodeJS.ProcessEnv,
  cwd: string,
  available?: AvailableMemory
): UncheckedConfiguration {
  const resolved = resolveValues(sources, index, env)
  const validation = validateProperties(index.properties, resolved.set.values())
  const unknown = findUnknownKeys(sources, index)
  const viewOf = (values: typeof validation.values) =>
    new SettingsView({ index, values, set: resolved.set, cwd })
  const memory =
    available?.limitBytes === undefined || validation.problems.length > 0
      ? undefined
      : fitToMemory(available.limitBytes, index.properties, viewOf(validation.values))
  const raised =
    available === undefined || validation.problems.length > 0
      ? undefined
      : raisedDefaults(available, index.properties, viewOf(validation.values))
  const settings = viewOf(new Map([...validation.values, ...(memory?.lowered ?? []), ...(raised ?? [])]))
  const security =
    validation.problems.length > 0
      ? NOT_REVIEWED
      : reviewSecurity(settings, resolved, sources, index.properties)
  return {
    settings,
    refusals: security.refusals,
    exposures: security.exposures,
    securityWarnings: security.warnings,
    problems: [
      ...sources.flatMap(source => source.problems),
      ...resolved.problems,
      ...findMalformedValues(resolved.set.values(), index),
      ...validation.problems
    ],
    warnings: [
      ...resolved.warnings,
      ...findUnescapedWindowsPaths(resolved.set.values()),
      ...unknown.warnings,
      ...security.warnings,
      ...security.exposures
    ],
    notes: notesOf(resolved, settings, env),
    otherKeys: unknown.others,
    memory,
    effective: () => effectiveProperties(index.properties, resolved.set, memory?.lowered, raised)
  }
}

function notesOf({ set }: ResolvedValues, settings: Settings, env: NodeJS.ProcessEnv): string[] {
  const notes: string[] = []
  if (env.AXONIQ_LICENSE !== undefined)
    notes.push('AXONIQ_LICENSE has no effect. Myelin does not need a license key.')
  for (const { match, where } of set.values()) {
    const { noEffect, plugin } = match.property
    if (noEffect !== undefined) notes.push(`${match.name} (${where}) has no effect. ${noEffect}`)
    else if (plugin !== undefined && !hasPlugin(settings, plugin))
      notes.push(`${match.name} (${where}) has no effect. Add +${plugin} to myelin.plugins.`)
  }
  return notes
}

let builtIn: PropertyIndex | undefined

function builtInIndex(): PropertyIndex {
  builtIn ??= new PropertyIndex(PROPERTY_TABLE)
  return builtIn
}

function indexWith(declarations: readonly PropertyDeclaration[]): PropertyIndex {
  if (declarations.length === 0) return builtInIndex()
  return new PropertyIndex([...PROPERTY_TABLE, ...declarations.map(fromDeclaration)])
}
