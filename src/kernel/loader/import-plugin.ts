import { pathToFileURL } from 'node:url'
import { KernelError, reasonOf } from '../kernel-error.js'
import type { LocatedPlugin } from './locate-plugin.js'

/** Imports a plugin's entry file and returns its default export, or `module.exports` for a CommonJS file. */
export async function importPlugin(located: LocatedPlugin): Promise<unknown> {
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
