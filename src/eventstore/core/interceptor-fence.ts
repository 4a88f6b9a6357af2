import { ServerError } from '../../wire/index.js'
import { ANY_EPOCH, type EntryHeader } from './entry.js'

/** A plugin that is registered for a context. It is stored as JSON, in the cluster metadata and in the context's log. */
export interface PluginRecord {
  readonly name: string
  /** The semver range of the versions that may run. */
  readonly version: string
  readonly isActive: boolean
  /** Whether the plugin has interceptors. A node that lacks the plugin cannot find that out by itself. */
  readonly intercepts: boolean
  /** The properties that are set. The value of a sensitive one is a reference to a secret. */
  readonly config: Readonly<Record<string, string>>
}

/** All plugins of a context, in the order in which they were registered. */
export interface ContextPlugins {
  /** Increases with every change. It is derived from the time, so that it also orders the copies in a backup or a preserved store. */
  readonly revision: number
  readonly records: readonly PluginRecord[]
}

export const NO_PLUGINS: ContextPlugins = { revision: 0, records: [] }

/** Returns the plugins without which no node may serve the context. */
export function requiredPlugins({ records }: ContextPlugins): PluginRecord[] {
  return records.filter(({ isActive, intercepts }) => isActive && intercepts)
}

/** Returns the key of an `InterceptorFence`. It is stored, so every release must compute the same one. */
export function interceptorKey(plugins: ContextPlugins): string {
  const required = requiredPlugins(plugins)
  if (required.length === 0) return ''
  return JSON.stringify(
    required.map(({ name, version, config }) => [name, version, Object.entries(config).sort()])
  )
}

/**
 * The plugins that must intercept a context's writes, as of some point in its log (ADR 42). A write is intercepted before it is proposed,
 * so the plugins can change in between. Its entry therefore carries the epoch, and `apply` refuses an entry from another epoch.
 */
export interface InterceptorFence {
  /** Identifies the intercepting plugins and their configuration. Empty if there are none. */
  readonly key: string
  /** Starts at 0, changes with the key and in a switch-over, and wraps around to 1. */
  readonly epoch: number
  /** What staged events record of these plugins. See `staged-events.ts`. */
  readonly stamp: string
}

export const NO_INTERCEPTORS: InterceptorFence = { key: '', epoch: 0, stamp: '' }

/** The result of applying an entry from another epoch. */
export const FENCED_OFF = Symbol('fenced off')

/** Returns the epoch after the plugins have become those with this key. */
export function nextEpoch(fence: InterceptorFence, key: string): number {
  return key === fence.key ? fence.epoch : epochAfter(fence)
}

export function epochAfter({ epoch }: InterceptorFence): number {
  return (epoch % (ANY_EPOCH - 1)) + 1
}

export function isFencedOff({ epoch = 0 }: EntryHeader, fence: InterceptorFence): boolean {
  return epoch !== fence.epoch && epoch !== ANY_EPOCH
}

/** The node that received the write retries it on this code, and so intercepts it again. */
export function pluginsChangedError(context: string): ServerError {
  return new ServerError(
    'AXONIQ-1400',
    `The plugins of context ${context} are being changed. Nothing was stored. Try again; if this persists, see "myelin plugins"`
  )
}
