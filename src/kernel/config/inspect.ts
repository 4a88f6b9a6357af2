import { loadAddOnProperties } from '../loader/add-ons.js'
import type { ConfigLoadOptions, UncheckedConfiguration } from './configuration.js'

/** Reads the configuration as a node would, even if it is invalid. The reader is loaded on demand, so that commands start fast. */
export async function inspectConfiguration(
  options: Omit<ConfigLoadOptions, 'declarations'>
): Promise<UncheckedConfiguration> {
  const { readConfiguration } = await import('./configuration.js')
  return readConfiguration({ ...options, declarations: await loadAddOnProperties() })
}
