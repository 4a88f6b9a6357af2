import { existsSync, statSync } from 'node:fs'
import { dirname, isAbsolute, join, resolve } from 'node:path'
import { KernelError } from '../kernel-error.js'
import { BUILT_IN_ORIGIN } from '../kernel-info.js'
import { readPluginPackageJson } from './package-file.js'

/** A plugin that was found but not yet loaded. */
export interface LocatedPlugin {
  /** The entry in `myelin.plugins`. */
  readonly specifier: string
  readonly origin: string
  readonly directory: string
  /** The file to import. */
  readonly file: string
  readonly isBuiltIn: boolean
}

/** The directories to search for plugins. */
export interface PluginSearchPaths {
  /** The directories of the core plugins and of the add-ons. */
  readonly builtIn: readonly string[]
  readonly cwd: string
  /** The directories in `myelin.plugin-path`. */
  readonly path: readonly string[]
}

/**
 * Locates the plugin for an entry in `myelin.plugins`: a path (`./directory`, `/directory/file.js`), a built-in plugin or a package. Throws
 * KERNEL_PLUGIN_NOT_FOUND or KERNEL_PLUGIN_EMPTY.
 */
export function locatePlugin(specifier: string, searchPaths: PluginSearchPaths): LocatedPlugin {
  if (isPath(specifier)) return locatePath(specifier, searchPaths.cwd)
  return locateBuiltIn(specifier, searchPaths.builtIn) ?? locatePackage(specifier, searchPaths)
}

function isPath(specifier: string): boolean {
  return isAbsolute(specifier) || /^\.\.?([/\\]|$)/.test(specifier)
}

function locatePath(specifier: string, cwd: string): LocatedPlugin {
  const path = resolve(cwd, specifier)
  const stat = statSync(path, { throwIfNoEntry: false })
  if (stat === undefined) throw notFound(specifier, [path])
  if (stat.isDirectory()) return inDirectory(specifier, path)
  return { specifier, origin: path, directory: dirname(path), file: path, isBuiltIn: false }
}

function locateBuiltIn(specifier: string, builtIn: readonly string[]): LocatedPlugin | undefined {
  if (!/^[a-z0-9-]+$/.test(specifier)) return undefined
  const file = builtIn.map(parent => join(parent, specifier, 'index.js')).find(existsSync)
  if (file === undefined) return undefined
  return { specifier, origin: BUILT_IN_ORIGIN, directory: dirname(file), file, isBuiltIn: true }
}

function locatePackage(specifier: string, { builtIn, cwd, path }: PluginSearchPaths): LocatedPlugin {
  if (!isPackageName(specifier))
    throw notFound(specifier, [
      'nowhere, because the name is neither a path nor a valid package name (a relative path must start with ./)'
    ])
  const candidates = [
    ...withAncestors(cwd).map(directory => join(directory, 'node_modules', specifier)),
    ...path.flatMap(root => [root, join(root, 'node_modules')].map(parent => resolve(cwd, parent, specifier)))
  ]
  const directory = candidates.find(candidate =>
    statSync(candidate, { throwIfNoEntry: false })?.isDirectory()
  )
  if (directory === undefined)
    throw notFound(specifier, [...builtIn.map(parent => join(parent, specifier)), ...candidates])
  return inDirectory(specifier, directory)
}

function inDirectory(specifier: string, directory: string): LocatedPlugin {
  const { entry } = readPluginPackageJson(directory, specifier)
  const names =
    entry === undefined
      ? ['index.js', 'index.mjs', 'index.cjs']
      : [entry, `${entry}.js`, join(entry, 'index.js')]
  const files = names.map(name => resolve(directory, name))
  const file = files.find(candidate => statSync(candidate, { throwIfNoEntry: false })?.isFile())
  if (file === undefined) throw new KernelError('KERNEL_PLUGIN_EMPTY', { plugin: specifier, file: files[0]! })
  return { specifier, origin: directory, directory, file, isBuiltIn: false }
}

/** Accepts `name` and `@scope/name`, as npm does. Rejects `..` to prevent path traversal. */
function isPackageName(specifier: string): boolean {
  return /^(@[\w.~-]+\/)?[\w~-][\w.~-]*$/.test(specifier) && !specifier.split('/').includes('..')
}

function withAncestors(start: string): string[] {
  const directories = [resolve(start)]
  for (let parent = dirname(directories[0]!); parent !== directories.at(-1); parent = dirname(parent))
    directories.push(parent)
  return directories
}

function notFound(plugin: string, locations: readonly string[]): KernelError {
  return new KernelError('KERNEL_PLUGIN_NOT_FOUND', { plugin, locations: locations.join(', ') })
}
