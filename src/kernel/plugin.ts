import type { Logger } from './logger.js'
import type { MapPrefix, Settings } from './settings.js'
import type { Token } from './token.js'

/** The bound services. Each token has one instance per kernel, created at the first `get`. */
export interface Services {
  get<T>(token: Token<T>): T
  /** The service, or undefined when no plugin provides it (`optional` in the manifest). */
  find<T>(token: Token<T>): T | undefined
  /** All contributions to an extension point, in plugin order. */
  all<T>(token: Token<T>): readonly T[]
}

export interface ServiceRegistry {
  /** Binds a service; a second binding for one token is an error. */
  bind<T>(token: Token<T>, factory: (services: Services) => T): void
  /** Adds a contribution to an extension point. */
  add<T>(token: Token<T>, factory: (services: Services) => T): void
}

export interface RegisterContext<Own extends string = never> {
  readonly services: ServiceRegistry
  readonly settings: Settings<Own>
  readonly log: Logger
}

export interface PluginContext<Own extends string = never> {
  readonly services: Services
  readonly settings: Settings<Own>
  readonly log: Logger
  /** Aborted when the deadline of this step has passed. */
  readonly signal: AbortSignal
}

/** The properties that a plugin owns: canonical names, or prefixes that end in a dot (maps). */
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

export type PropertyType = 'string' | 'boolean' | 'int' | 'float' | 'duration' | 'dataSize' | 'list' | 'path'

/** What the `check` of a plugin may ask about the other plugins. */
export interface CheckContext {
  /** Whether one of the selected plugins provides the service. */
  isProvided(service: Token<unknown>): boolean
}

/** What the `check` of a plugin has found. */
export interface Findings {
  /** Each of them would make a start fail. */
  readonly problems: readonly string[]
  readonly warnings: readonly string[]
  readonly notes: readonly string[]
}

/** `State` is what `start` returns and `stop` gets. `Own` are the names in `config`. */
export interface Plugin<State = unknown, Own extends string = never> {
  /** `rocksdb`, or a package name such as `@acme/audit`. */
  readonly name: string
  readonly version: string
  /** Semver range of the kernel that this plugin was built for. */
  readonly kernel: string
  readonly owns?: OwnedProperties
  readonly config?: readonly PropertyDeclaration[]
  readonly provides?: readonly Token<unknown>[]
  readonly requires?: readonly Token<unknown>[]
  readonly optional?: readonly Token<unknown>[]
  /** Extension points that this plugin contributes to. */
  readonly extends?: readonly Token<unknown>[]
  /** Extension points whose contributors must have started before this plugin starts. */
  readonly collects?: readonly Token<unknown>[]
  /** Deadline of `start`, 30 s unless stated. */
  readonly startDeadlineMs?: number
  /** Deadline of `stop`, 10 s unless stated. */
  readonly stopDeadlineMs?: number
  /** Binds services; synchronous, no input or output. */
  register?(context: RegisterContext<Own>): void
  /** Starts the work of the plugin: opens files, listens on ports. Returns what `stop` needs. */
  start?(context: PluginContext<Own>): Promise<State> | State
  /** Called by `myelin config check`, for example to check the files that properties name. Must not change anything. */
  check?(settings: Settings<Own>, context: CheckContext): Promise<Findings>
  /** Called in reverse order of start, with a deadline; not for a plugin whose own start failed. */
  stop?(context: PluginContext<Own>, state: State): Promise<void> | void
}

/** Lets TypeScript find `State`, and the names that the plugin may read besides the built-in ones. */
export function definePlugin<State, Own extends string = never>(
  plugin: Plugin<State, NoInfer<Own | MapPrefix<Own>>> & {
    readonly config?: readonly PropertyDeclaration<Own>[]
  }
): Plugin<State> {
  return plugin
}
