import type { PropertyAttributes, PropertyType } from './config/property.js'
import type { Binding } from './di/binding.js'
import type { Dependency, Resolved } from './di/dependency.js'
import type { Token } from './di/token.js'
import type { PluginSettings } from './settings.js'

/** The properties that a plugin owns, as canonical names or as prefixes ending in a dot. */
export type OwnedProperties = readonly string[]

/** A property that a plugin declares. Those of the core are in `config/property-table.ts`. */
export interface PropertyDeclaration extends PropertyAttributes {
  /** Canonical kebab-case name, for example `acme.audit.file`. With an element in angle brackets, as in `acme.limits.<user>`, it is a map. */
  readonly name: string
  readonly type: PropertyType
  /** Written as in a properties file, such as `15s`, or `a, b` for a list. Without it, the property is unset by default. */
  readonly default?: string | number | boolean | null
  readonly doc: string
}

/** Documents a kind of finding. A kind stands for one remedy, and the text of each finding says what happened. Both texts are Markdown. */
export interface FindingDeclaration {
  readonly meaning: string
  readonly remedy: string
}

/** Gives a plugin's `check` hook information about the other plugins. */
export interface CheckContext {
  /** Returns whether any selected plugin provides the service. */
  isProvided(service: Token<unknown>): boolean
}

/** The result of a plugin's `check`. */
export interface Findings {
  /** Errors that would prevent startup. */
  readonly problems: readonly string[]
  readonly warnings: readonly string[]
  readonly notes: readonly string[]
}

/** A plugin's manifest and lifecycle hooks. `State` is passed from `start` to `stop`. */
export interface Plugin<State = unknown, Injected extends Dependency = Dependency> {
  /** A short name such as `rocksdb`, or a package name such as `@acme/audit`. */
  readonly name: string
  readonly version: string
  /** The semver range of Myelin versions that this plugin supports. */
  readonly kernel: string
  readonly owns?: OwnedProperties
  /** The properties that this plugin declares. */
  readonly config?: readonly PropertyDeclaration[]
  /** The kinds of problem that its health checks report, by a name in camel case. The name becomes a metric label. */
  readonly findings?: Readonly<Record<string, FindingDeclaration>>
  /** What this plugin provides and contributes. It starts after the plugins that these bindings depend on. */
  readonly services?: readonly Binding[]
  /** What `start` and `stop` receive. It is resolved once, after its providers have started. */
  readonly inject?: Injected
  /** The part of the plugin that is activated per context. `src/activation/per-context.ts` describes its other members. */
  readonly perContext?: { readonly config?: readonly PropertyDeclaration[]; readonly inject?: Dependency }
  /** Timeout for `start`. Defaults to 10 minutes. */
  readonly startDeadlineMs?: number
  /** Timeout for `stop`. Defaults to 10 s. */
  readonly stopDeadlineMs?: number
  /** Runs before any plugin starts, and throws to prevent startup. Must be synchronous. */
  preflight?(settings: PluginSettings): void
  /** Starts the plugin, for example by opening files or ports. `signal` is aborted on timeout, and when startup is cancelled. */
  start?(injected: Resolved<Injected>, signal: AbortSignal): Promise<State> | State
  /** Stops the plugin. Plugins stop in reverse startup order. Not called if `start` failed. `signal` is aborted on timeout. */
  stop?(injected: Resolved<Injected>, state: State, signal: AbortSignal): Promise<void> | void
  /** Validates the configuration, including any files that it refers to, for `myelin config check`. Must have no side effects. */
  check?(settings: PluginSettings, context: CheckContext): Promise<Findings>
}

/** Returns its argument unchanged. Wrapping a plugin in this call lets TypeScript infer the arguments of `start` and `stop`. */
export function definePlugin<State, Injected extends Dependency = Record<never, never>>(
  plugin: Plugin<State, Injected>
): Plugin {
  return plugin as Plugin
}
