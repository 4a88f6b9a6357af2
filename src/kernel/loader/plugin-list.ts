import { DEFAULT_PLUGINS } from '../config/properties/own.js'
import { KernelError } from '../kernel-error.js'

export interface PluginList {
  /** Names and paths, without signs. */
  readonly entries: readonly string[]
  /** Says which built-in plugins a complete list lacks, and what to do. */
  readonly advice?: string
}

/**
 * Reads `myelin.plugins`. A list in which an entry has a sign changes the default list: `-name` removes, all other entries add. A list
 * without signs is complete, so it does not get the built-in plugins of a newer version by itself.
 */
export function readPluginList(written: readonly string[]): PluginList {
  if (!written.some(entry => /^[+-]/.test(entry))) return completeList(written)
  const entries = new Set(DEFAULT_PLUGINS)
  for (const entry of written) {
    const name = entry.replace(/^[+-]\s*/, '')
    if (!entry.startsWith('-')) entries.add(name)
    else if (!entries.delete(name)) {
      const problems = `myelin.plugins removes ${name}, which is not among ${[...entries].join(', ')}.`
      throw new KernelError('KERNEL_CONFIGURATION', { problems })
    }
  }
  return { entries: [...entries] }
}

function completeList(entries: readonly string[]): PluginList {
  const lacking = DEFAULT_PLUGINS.filter(name => !entries.includes(name))
  if (lacking.length === 0) return { entries }
  const added = entries.filter(name => !DEFAULT_PLUGINS.includes(name)).map(name => `+${name}`)
  const alternative = added.length === 0 ? 'remove the property' : `write myelin.plugins=${added.join(',')}`
  return {
    entries,
    advice: `myelin.plugins lacks built-in plugins: add ${lacking.join(',')} to it, or ${alternative} to get all of them. To leave one out on purpose, write it as -${lacking[0]}.`
  }
}
