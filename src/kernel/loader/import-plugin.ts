import { pathToFileURL } from 'node:url'
import { KernelError, reasonOf } from '../kernel-error.js'
import type { LocatedPlugin } from './locate-plugin.js'

/** Imports a plugin's entry file and returns its default export, or `module.exports` for a CommonJS file. */
export async function importPlugin(located: LocatedPlugin): Promise<unknown> {
  const namespace = await importFile(located)
  const exported = withoutInterop(namespace.default)
  if (exported === undefined || isEmptyObject(exported)) {
    throw new KernelError('KERNEL_PLUGIN_EXPORT', { plugin: located.specifier, file: located.file })
  }
  return exported
}

async function importFile({
  specifier: plugin,
  file
}: LocatedPlugin): Promise<{ readonly default?: unknown }> {
  try {
    return (await import(pathToFileURL(file).href)) as { readonly default?: unknown }
  } catch (error) {
    const reason = reasonOf(error)
    const options = { cause: error }
    if (error instanceof SyntaxError)
      throw new KernelError('KERNEL_PLUGIN_SYNTAX', { plugin, file, reason }, options)
    throw new KernelError('KERNEL_PLUGIN_IMPORT', { plugin, file, reason }, options)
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
