import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { readProduct } from '../../src/kernel/index.js'
import type { Binding } from './bindings.js'
import type { Engine } from './engine.js'

/** An installed binding. It may still not work on this machine. */
export interface InstalledBinding {
  readonly binding: Binding
  /** Version of the package. */
  readonly version: string
  /** Version of RocksDB or LevelDB; undefined when the package has no source files. */
  readonly engineVersion: string | undefined
  /** The file that `require` loads. */
  readonly entry: string
  /** False when it was compiled on this machine, against this machine's libraries. */
  readonly isPrebuilt: boolean
}

const require = createRequire(import.meta.url)

/**
 * Looks among the engines that Myelin carries (`scripts/packaging/carry-engines.mjs`), then among the installed packages. Reads only
 * manifests and headers, and loads no native code.
 */
export function findInstalled(binding: Binding): InstalledBinding | undefined {
  const { packageName } = binding
  const carried = join(readProduct().directory, 'dist', 'engines', packageName)
  // `require.resolve` can't find the manifest of a package that does not export it.
  const installed = (require.resolve.paths(packageName) ?? []).map(modules => join(modules, packageName))
  const directory = [carried, ...installed].find(place => existsSync(join(place, 'package.json')))
  if (directory === undefined) return undefined
  const { version } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as { version: string }
  return {
    binding,
    version,
    engineVersion: engineVersion(binding, directory),
    entry: require.resolve(directory === carried ? carried : packageName),
    isPrebuilt: !existsSync(join(directory, 'build', 'Release'))
  }
}

/** `rocksdb 5.2.1 (RocksDB 6.17.3)` */
export function describeBinding({ binding, version, engineVersion }: InstalledBinding): string {
  const engine = engineVersion === undefined ? binding.engineName : `${binding.engineName} ${engineVersion}`
  return `${binding.packageName} ${version} (${engine})`
}

let loaded: InstalledBinding | undefined

/**
 * The only place that loads native code. It loads one binding per process, because two copies of RocksDB crash a process with a
 * segmentation fault.
 */
export function createEngine(installed: InstalledBinding, location: string): Engine {
  if (loaded !== undefined && loaded.binding.name !== installed.binding.name) {
    throw new Error(
      `This process has loaded ${describeBinding(loaded)} already, and two storage engines in one process are not safe: use ${describeBinding(installed)} in another`
    )
  }
  loaded = installed
  return installed.binding.create(require(installed.entry), location)
}

function engineVersion({ versionFile, versionNumbers }: Binding, directory: string): string | undefined {
  let header: string
  try {
    header = readFileSync(join(directory, versionFile), 'utf8')
  } catch {
    return undefined
  }
  const numbers = [...header.matchAll(versionNumbers)].map(([, number]) => number)
  return numbers.length === 0 ? undefined : numbers.join('.')
}
