import type { PropertyType } from './config/property.js'
import type { Logger } from './logger.js'
import type { MapPrefix, Settings } from './settings.js'
import type { Token } from './token.js'

/** Looks up services. Each token has one instance per kernel, created on first use. */
export interface Services {
  /** Returns the service. Throws KERNEL_SERVICE_UNKNOWN if it is not bound. */
  get<T>(token: Token<T>): T
  /** Returns the service, or undefined if no plugin provides it. Use this for services listed in `optional`. */
  find<T>(token: Token<T>): T | undefined
  /** Returns all contributions to an extension point, in plugin order. */
  all<T>(token: Token<T>): readonly T[]
}

/** Binds services and contributions during `register`. */
export interface ServiceRegistry {
  /** Binds a service. Throws KERNEL_SERVICE_BOUND_TWICE if the token is already bound. */
  bind<T>(token: Token<T>, factory: (services: Services) => T): void
  /** Adds a contribution to an extension point. */
  add<T>(token: Token<T>, factory: (services: Services) => T): void
}

/** The argument of a plugin's `register`. */
export interface RegisterContext<Own extends string = never> {
  readonly services: ServiceRegistry
  readonly settings: Settings<Own>
  readonly log: Logger
}

/** The argument of a plugin's `start` and `stop`. */
export interface PluginContext<Own extends string = never> {
  readonly services: Services
  readonly settings: Settings<Own>
  readonly log: Logger
  /** Aborted when this `start` or `stop` call times out, or when startup is cancelled. */
  readonly signal: AbortSignal
}

/** The properties that a plugin owns, as canonical names or as prefixes ending in a dot. */
export type OwnedProperties = readonly string[]

/** A property that a third-party plugin declares. Built-in properties are in `config/property-table.ts`. */
export interface PropertyDeclaration<Name extends string = string> {
  /** Canonical kebab-case name, for example `acme.audit.file`. */
  readonly name: Name
  readonly type: PropertyType
  readonly default: string | number | boolean | null
  readonly doc: string
  readonly sensitive?: boolean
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

/** A plugin's manifest and lifecycle hooks. `State` is passed from `start` to `stop`; `Own` is the union of the names in `config`. */
export interface Plugin<State = unknown, Own extends string = never> {
  /** A short name such as `rocksdb`, or a package name such as `@acme/audit`. */
  readonly name: string
  readonly version: string
  /** The semver range of Myelin versions that this plugin supports. */
  readonly kernel: string
  readonly owns?: OwnedProperties
  /** The properties that this plugin declares. */
  readonly config?: readonly PropertyDeclaration[]
  /** Services that this plugin binds in `register`. */
  readonly provides?: readonly Token<unknown>[]
  /** Services that must exist. Their providers start before this plugin. */
  readonly requires?: readonly Token<unknown>[]
  /** Services that this plugin uses if they exist. Their providers start before this plugin. */
  readonly optional?: readonly Token<unknown>[]
  /** Extension points that this plugin contributes to. */
  readonly extends?: readonly Token<unknown>[]
  /** Extension points that this plugin reads. Their contributors start before this plugin. */
  readonly collects?: readonly Token<unknown>[]
  /** Timeout for `start`. Defaults to 30 s. */
  readonly startDeadlineMs?: number
  /** Timeout for `stop`. Defaults to 10 s. */
  readonly stopDeadlineMs?: number
  /** Binds the plugin's services. Must be synchronous and must not perform I/O. */
  register?(context: RegisterContext<Own>): void
  /** Starts the plugin, for example by opening files or listening on ports. The result is passed to `stop`. */
  start?(context: PluginContext<Own>): Promise<State> | State
  /** Validates the configuration, including any files that it refers to, for `myelin config check`. Must have no side effects. */
  check?(settings: Settings<Own>, context: CheckContext): Promise<Findings>
  /** Stops the plugin. Plugins stop in reverse startup order. Not called if this plugin's `start` failed. */
  stop?(context: PluginContext<Own>, state: State): Promise<void> | void
}

/** Returns its argument unchanged. Wrapping a plugin in this call lets TypeScript infer `State` and the plugin's own property names. */
export function definePlugin<State, Own extends string = never>(
  plugin: Plugin<State, NoInfer<Own | MapPrefix<Own>>> & {
    readonly config?: readonly PropertyDeclaration<Own>[]
  }
): Plugin<State> {
  return plugin
}
