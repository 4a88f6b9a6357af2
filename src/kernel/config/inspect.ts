import type { ConfigLoadOptions, UncheckedConfiguration } from './configuration.js'

/** Reads the configuration as a node would, even if it is invalid. The reader is loaded on demand, so that commands start fast. */
export async function inspectConfiguration(options: ConfigLoadOptions): Promise<UncheckedConfiguration> {
  return (await import('./configuration.js')).readConfiguration(options)
}
