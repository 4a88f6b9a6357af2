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
function requiredPlugins({ records }: ContextPlugins): PluginRecord[] {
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
