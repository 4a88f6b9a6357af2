import type { Settings } from '../settings.js'

/** Returns whether `myelin.plugins` loads a plugin that is not in the default list. */
export function isPluginListed(settings: Settings, name: string): boolean {
  const last = settings.list('myelin.plugins').findLast(entry => entry.replace(/^[+-]\s*/, '') === name)
  return last !== undefined && !last.startsWith('-')
}
