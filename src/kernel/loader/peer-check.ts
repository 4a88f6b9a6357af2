import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import satisfies from 'semver/functions/satisfies.js'
import { KernelError } from '../kernel-error.js'
import type { Product } from '../product.js'
import type { LocatedPlugin } from './locate-plugin.js'
import { installMyelinResolveHook, MYELIN_PACKAGE_NAME } from './myelin-package.js'
import { readPluginPackageJson } from './package-file.js'

/** The plugin API has only grown since this release, so its plugins still run, and a cluster can be upgraded before its plugins are. */
const PREVIOUS_RELEASE = '0.5.0'

/** Checks a plugin's `engines.myelin` and its dependencies before any of its code runs. */
export function checkPeerDependencies(located: LocatedPlugin, product: Product): void {
  if (located.isBuiltIn) return
  const { specifier: plugin, directory } = located
  const { myelinRange, peers, fetchesMyelin } = readPluginPackageJson(directory, plugin)
  if (myelinRange !== undefined) checkMyelinVersion(plugin, myelinRange, product.version)
  // Myelin is not published, so that name could belong to anyone. A package.json next to a single-file plugin belongs to another project.
  if (fetchesMyelin && located.origin === directory)
    throw new KernelError('KERNEL_PLUGIN_FETCHES_MYELIN', { plugin, directory })
  for (const peer of peers.keys())
    if (peer !== MYELIN_PACKAGE_NAME && !canFind(peer, located.file))
      throw new KernelError('KERNEL_PLUGIN_PEER_MISSING', { plugin, peer, directory })
  if (!canResolveMyelin(located.file)) installMyelinResolveHook(product)
}

/**
 * Throws unless `range` includes `version` or the previous release. A prerelease suffix is ignored: `1.0.0-dev` satisfies the same ranges as
 * `1.0.0`.
 */
export function checkMyelinVersion(plugin: string, range: string, version: string): void {
  if (satisfies(version.replace(/[-+].*/, ''), range) || satisfies(PREVIOUS_RELEASE, range)) return
  throw new KernelError('KERNEL_PLUGIN_VERSION', { plugin, range, version })
}

function canResolveMyelin(file: string): boolean {
  try {
    createRequire(file).resolve(`${MYELIN_PACKAGE_NAME}/package.json`)
    return true
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'MODULE_NOT_FOUND') throw error
    return false
  }
}

/** Returns whether a package is installed. Looks for its directory, because resolving by name fails if the package has no main export. */
function canFind(name: string, file: string): boolean {
  const directories = createRequire(file).resolve.paths(name) ?? []
  return directories.some(directory => existsSync(join(directory, name, 'package.json')))
}
