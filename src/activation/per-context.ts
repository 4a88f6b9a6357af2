import {
  type Dependency,
  definePlugin as defineKernelPlugin,
  type Plugin,
  type PluginSettings,
  type PropertyDeclaration,
  perContextToken,
  type Resolved,
  token
} from '../kernel/index.js'
import type { Hooks, Role } from '../wire/index.js'

/** The part of a plugin that an operator activates and configures for each context. It needs `intercept`, `lead` or both. */
export interface PerContext<Injected extends Dependency = Dependency> {
  /**
   * The properties of an activation. A `sensitive` one must be set to `secret:NAME`, or to a list of those, and is read from files on each
   * node.
   */
  readonly config?: readonly (PropertyDeclaration & {
    readonly required?: boolean
    /** @deprecated It has no effect. */
    readonly needsUpgradedCluster?: boolean
  })[]
  /** What the activation's `Client` may do in its context. */
  readonly roles?: readonly Role[]
  /** What `intercept` and `lead` receive. Besides the usual dependencies, it can have the services of the activation. */
  readonly inject?: Injected
  /** Throws if the configuration is invalid. Runs before a change is stored, so sensitive properties hold their references. Not async. */
  validate?(config: ContextConfig): void
  /**
   * Returns what would be protected less after a change of the configuration, as a clause such as "card numbers will no longer be masked",
   * or undefined. The operator is told, and must force the change if the plugin has state in the context. Like `validate`, it gets no secrets.
   */
  weakens?(before: ContextConfig, after: ContextConfig): string | undefined
  /**
   * Throws if this node cannot run with the configuration, for example because a secret is malformed. Runs before `intercept` and `lead`,
   * and in the trial before a change is accepted. Sensitive properties hold their secrets.
   */
  preflight?(config: ContextConfig): void | Promise<void>
  /**
   * Creates the context's interceptor. A node on which this fails does not serve the context, and tries again. It is also called for a trial
   * before an activation is accepted. The context's calls wait for it, so it must not make any. `signal` is aborted when the hooks are no
   * longer used.
   */
  intercept?(injected: Resolved<Injected>, signal: AbortSignal): Hooks | Promise<Hooks>
  /**
   * Runs on the context's leader until `signal` is aborted. If it throws, it is restarted with a backoff. After a leader change, the old and
   * the new run can overlap briefly, so external effects must be idempotent.
   */
  lead?(injected: Resolved<Injected>, signal: AbortSignal): Promise<unknown>
  /** Lets `lead` run in a copy that no operator has armed yet. Set it only if `lead` changes nothing but the plugin's own state. */
  readonly leadsWhileDisarmed?: boolean
}

/** Returns its argument unchanged. Wrapping a plugin in this call lets TypeScript infer the arguments of its functions. */
export function definePlugin<
  State,
  Injected extends Dependency = Record<never, never>,
  InjectedPerContext extends Dependency = Record<never, never>
>(
  plugin: Omit<Plugin<State, Injected>, 'perContext'> & {
    readonly perContext?: PerContext<InjectedPerContext>
  }
): Plugin {
  return defineKernelPlugin(plugin)
}

/** The configuration of an activation. Sensitive properties hold the content of their secrets. */
export type ContextConfig = Omit<PluginSettings, 'map' | 'paths'>

export const ContextConfig = perContextToken<ContextConfig>('ContextConfig@1')

/** Describes an activation, and lets the plugin end it. */
export interface ContextInfo {
  /** The name of the context. */
  readonly name: string
  /** The range of the plugin's versions that may run. During a rolling upgrade, write only formats that all of them can read. */
  readonly versionRange: string
  /**
   * Reports that the plugin cannot run on this node after all. The node then acts as if it had failed to start, and tries again. The error
   * is logged, so it must not quote data.
   */
  fail(error: unknown): void
  /** Sets a short text about this activation, which every node can read from `PluginActivations`. It must not reveal a secret. */
  publish(note: string): void
}

export const ContextInfo = perContextToken<ContextInfo>('ContextInfo@1')

/**
 * A plugin's key-value store in one context. It is replicated and backed up with the context's events, and is kept when the plugin is
 * unregistered. A key has at most 1 KiB, a value at most 64 KiB, and a write at most 1 MiB in total. Stored events may depend on the state of
 * a plugin with interceptors, so while it has any, such a plugin is paused or unregistered only by force.
 */
export interface PluginState {
  /**
   * Returns the value of each key, or undefined. It reflects every write that preceded an event which this node has served. With
   * `linearizable`, it reflects every write that was acknowledged before the call, at the cost of a round trip to a quorum.
   */
  get(keys: readonly string[], options?: { readonly linearizable?: boolean }): Promise<(string | undefined)[]>
  /**
   * Lets a plugin cache values. Those that `get` returns afterwards stay as current as `get` itself until the signal is aborted, which any
   * `put` does. An absent key may appear without that. Returns the same signal until then, or undefined if this node has no replica.
   */
  watch(): Promise<AbortSignal | undefined>
  /** Returns the next 100 entries after the key `after`, or the first ones, ordered by their keys' bytes. It is linearizable. */
  list(after?: string): Promise<Map<string, string>>
  /**
   * Atomically sets the keys that have no value yet, and returns the value that each key then has. If the condition fails, it changes nothing
   * and returns an empty map. The condition is checked only once the context has feature version 7.
   */
  putIfAbsent(entries: ReadonlyMap<string, string>, options?: WriteCondition): Promise<Map<string, string>>
  /**
   * Atomically sets the keys. An undefined value deletes its key. If that makes stored events unreadable, pass the caller's name as
   * `erasedBy`, and call `purge` afterwards. The change is then listed by `myelin erasures`. If it completes the rotation of
   * a secret instead, also pass the number of `rotatedKeys`. Returns false if the condition fails, and then changes nothing. A condition is
   * refused with AXONIQ-2311 until the context has feature version 7.
   */
  put(
    entries: ReadonlyMap<string, string | undefined>,
    options?: WriteCondition & { readonly erasedBy?: string; readonly rotatedKeys?: number }
  ): Promise<boolean>
  /**
   * Erases overwritten and deleted values from the disks of all replicas, by compacting the context. Resolves with the members that have not
   * finished after `timeoutMs`; they continue in the background. Backups are not changed, and a value of more than 2,000 bytes may remain
   * until the compaction after the next transformation.
   */
  purge(timeoutMs: number): Promise<{ readonly node: string; readonly reason: string }[]>
}

/** Makes a write to a `PluginState` conditional. */
interface WriteCondition {
  /** The values that keys must have when the write is applied. Undefined expects a key to be absent. */
  readonly expected?: ReadonlyMap<string, string | undefined>
}

export const PluginState = perContextToken<PluginState>('PluginState@1')

/** Opens a plugin's state outside an activation, for example in a route. */
export interface PluginStates {
  open(plugin: string, context: string): PluginState
}

export const PluginStates = token<PluginStates>('activation/PluginStates@1')

/** A plugin in one context, as the context's members have last reported it. */
export interface PluginActivation {
  readonly context: string
  readonly isActive: boolean
  /** The properties that are set. Sensitive ones hold their references. */
  readonly config: Readonly<Record<string, string>>
  readonly members: readonly {
    readonly node: string
    /** The text that the plugin has passed to `ContextInfo.publish` on this member. Absent if there is a `problem`. */
    readonly note?: string | undefined
    /** Why the member does not run the current configuration. */
    readonly problem?: string
  }[]
}

/** Shows a plugin's activations on all nodes, for example to a route. A plugin with `perContext` must inject it with `lazy`. */
export interface PluginActivations {
  /** Lists every context that has ever had a plugin, because the state outlives a registration. */
  of(plugin: string): PluginActivation[]
  /**
   * Asks a member for the `secret:NAME` of each secret whose file no longer holds what the plugin has read from it. Rejects if the member
   * does not respond.
   */
  changedSecrets(plugin: string, context: string, node: string): Promise<string[]>
}

export const PluginActivations = token<PluginActivations>('activation/PluginActivations@1')
