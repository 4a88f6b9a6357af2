import type { Settings } from '../settings.js'
import { findAddOns } from './add-ons.js'

/** The plugins in `plugins`, which make up a node. Where their dependencies leave a choice, they start in this order. */
const CORE_PLUGINS = [
  'clients',
  'grpc',
  'tls',
  'journal',
  'peers',
  'raft',
  'rocksdb',
  'interceptors',
  'eventstore',
  'messaging',
  'cluster',
  'plugin-state',
  'context-plugins',
  'routing',
  'access-control',
  'rest'
]

/** Returns the plugins that a node loads unless `myelin.plugins` says otherwise. */
export function defaultPlugins(): string[] {
  return [...CORE_PLUGINS, ...findAddOns().flatMap(({ name, isDefault }) => (isDefault ? name : []))]
}

/** Returns whether `myelin.plugins` loads a built-in plugin. Unlike `readPluginList`, it accepts any list. */
export function hasPlugin(settings: Pick<Settings, 'list'>, name: string): boolean {
  const entries = settings.list('myelin.plugins')
  const last = entries.findLast(entry => entry.replace(/^[+-]\s*/, '') === name)
  if (last !== undefined) return !last.startsWith('-')
  return changesDefaults(entries) && defaultPlugins().includes(name)
}

/** Returns whether the entries of `myelin.plugins` modify the default list, rather than replace it. */
export function changesDefaults(entries: readonly string[]): boolean {
  return entries.length === 0 || entries.some(entry => /^[+-]/.test(entry))
}
