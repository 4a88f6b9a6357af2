import { pathToFileURL } from 'node:url'
import { KernelError, reasonOf } from '../kernel-error.js'
import type { Plugin } from '../plugin.js'
import type { Product } from '../product.js'
import { type LocatedPlugin, locatePlugin, type PluginSearchPaths } from './locate-plugin.js'
import { checkManifest } from './manifest-check.js'
import { checkMyelinVersion, checkPeerDependencies } from './peer-check.js'

/** A plugin that has been imported and whose manifest is valid. */
export interface LoadedPlugin {
  readonly plugin: Plugin
  readonly origin: string
}

/** Receives the time it took to load each plugin. */
export type PluginLoadListener = (plugin: string, elapsedMs: number) => void

/**
 * Locates, validates and imports the listed plugins, in order. Throws on the first failure; a plugin is never skipped. Programs that embed
 * the kernel may also pass plugin objects in the list.
 */
export async function loadPlugins(
  list: readonly (string | Plugin)[],
  searchPaths: PluginSearchPaths,
  product: Product,
  onLoaded: PluginLoadListener = () => {}
): Promise<LoadedPlugin[]> {
  const located = list.map(item => (typeof item === 'string' ? locatePlugin(item, searchPaths) : item))
  for (const one of located) if (isLocated(one)) checkPeerDependencies(one, product)
  const loaded: LoadedPlugin[] = []
  for (const one of located) {
    const startMs = performance.now()
    const next = await loadPlugin(one, product)
    rejectDuplicate(loaded, next)
    loaded.push(next)
    onLoaded(next.plugin.name, performance.now() - startMs)
  }
  return loaded
}

async function loadPlugin(item: LocatedPlugin | Plugin, product: Product): Promise<LoadedPlugin> {
  const location = isLocated(item)
    ? item
    : { specifier: item.name, file: EMBEDDED_ORIGIN, origin: EMBEDDED_ORIGIN }
  const plugin = checkManifest(isLocated(item) ? await importPlugin(item) : item, location)
  checkMyelinVersion(plugin.name, plugin.kernel, product.version)
  return { plugin, origin: location.origin }
}

const EMBEDDED_ORIGIN = 'given'

function isLocated(item: LocatedPlugin | Plugin): item is LocatedPlugin {
  return 'specifier' in item
}

function rejectDuplicate(loaded: readonly LoadedPlugin[], { plugin, origin }: LoadedPlugin): void {
  const first = loaded.find(other => other.plugin.name === plugin.name)
  if (first === undefined) return
  throw new KernelError('KERNEL_PLUGIN_DUPLICATE', {
    plugin: plugin.name,
    first: first.origin,
    second: origin
  })
}

/** Imports a plugin's entry file and returns its default export, or `module.exports` for a CommonJS file. */
async function importPlugin(located: LocatedPlugin): Promise<unknown> {
  const exported = withoutInterop(await importFile(located))
  if (exported === undefined || isEmptyObject(exported)) {
    throw new KernelError('KERNEL_PLUGIN_EXPORT', { plugin: located.specifier, file: located.file })
  }
  return exported
}

async function importFile({ specifier: plugin, file }: LocatedPlugin): Promise<unknown> {
  try {
    return (await import(pathToFileURL(file).href)).default
  } catch (error) {
    const code = error instanceof SyntaxError ? 'KERNEL_PLUGIN_SYNTAX' : 'KERNEL_PLUGIN_IMPORT'
    throw new KernelError(code, { plugin, file, reason: reasonOf(error) }, { cause: error })
  }
}

/** Unwraps the `default` export of an ES module that was transpiled to CommonJS. */
function withoutInterop(exported: unknown): unknown {
  const isInterop =
    typeof exported === 'object' && exported !== null && '__esModule' in exported && 'default' in exported
  return isInterop ? exported.default : exported
}

/** A CommonJS file that exports nothing has an empty object as `module.exports`. */
function isEmptyObject(exported: unknown): boolean {
  return typeof exported === 'object' && exported !== null && Object.keys(exported).length === 0
}
