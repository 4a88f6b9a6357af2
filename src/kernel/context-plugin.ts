import { extensionPoint, type Token } from './di/token.js'
import type { Logger } from './logger.js'
import type { Plugin } from './plugin.js'
import type { PluginSettings } from './settings.js'

/** An existing instance to bind to a service token. */
export interface ServiceInstance {
  readonly token: Token<unknown>
  readonly instance: unknown
}

/** A loaded plugin that can be activated per context. The kernel contributes one for each manifest that has `perContext`. */
export interface ContextPlugin {
  readonly manifest: Pick<Plugin, 'name' | 'version'> & Required<Pick<Plugin, 'perContext'>>
  readonly log: Logger
  /** Validates values against `perContext.config`. Ignore the settings if there are problems. */
  configure(values: Readonly<Record<string, string>>): {
    readonly settings: PluginSettings
    readonly problems: readonly string[]
  }
  /** Resolves `perContext.inject` in a new child of the plugin's container, which holds the services of one activation. */
  inject(services: readonly ServiceInstance[]): unknown
}

export const ContextPlugin = extensionPoint<ContextPlugin>('kernel/ContextPlugin@1')
