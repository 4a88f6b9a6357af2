import { KernelError } from '../kernel-error.js'
import { changesDefaults, defaultPlugins } from './default-plugins.js'

export interface PluginList {
  /** Plugin names and paths, without `+` or `-` prefixes. */
  readonly entries: readonly string[]
  /** A warning for an explicit list that omits built-in plugins. It names them and explains how to add them. */
  readonly advice?: string
  /** Names the built-in plugins that a `-` entry removes, for the error about a missing service. */
  readonly removalHint?: string
}

/**
 * Parses `myelin.plugins`. If any entry has a `+` or `-` prefix, the list modifies the defaults: `-name` removes a plugin and every other
 * entry adds one. Otherwise the list replaces the defaults, so it does not pick up built-in plugins added in newer versions.
 */
export function readPluginList(written: readonly string[]): PluginList {
  const defaults = defaultPlugins()
  if (!changesDefaults(written)) return explicitList(written, defaults)
  const entries = new Set(defaults)
  for (const entry of written) {
    const name = entry.replace(/^[+-]\s*/, '')
    if (!entry.startsWith('-')) entries.add(name)
    else if (!entries.delete(name)) {
      const problems = `myelin.plugins tries to remove ${name}, which is not one of ${[...entries].join(', ')}.`
      throw new KernelError('KERNEL_CONFIGURATION', { problems })
    }
  }
  const removed = defaults.filter(name => !entries.has(name))
  if (removed.length === 0) return { entries: [...entries] }
  return { entries: [...entries], removalHint: `myelin.plugins currently removes ${removed.join(', ')}.` }
}

function explicitList(entries: readonly string[], defaults: readonly string[]): PluginList {
  const omitted = defaults.filter(name => !entries.includes(name))
  if (omitted.length === 0) return { entries }
  const added = entries.filter(name => !defaults.includes(name)).map(name => `+${name}`)
  const alternative = added.length === 0 ? 'remove the property' : `set myelin.plugins=${added.join(',')}`
  return {
    entries,
    advice: `myelin.plugins omits built-in plugins: add ${omitted.join(',')} to the list, or ${alternative} to load all built-in plugins. To omit a plugin on purpose, prefix its name with a minus sign, as in -${omitted[0]}.`
  }
}
