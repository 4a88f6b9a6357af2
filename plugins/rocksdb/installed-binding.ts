import { existsSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { readProduct } from '../../src/kernel/index.js'
import type { Binding } from './bindings.js'
import type { Engine } from './engine.js'

/** A binding whose package is installed. It does not necessarily work on this machine. */
export interface InstalledBinding {
  readonly binding: Binding
  readonly version: string
  /** Version of RocksDB or LevelDB, or undefined if the package does not include the engine's sources. */
  readonly engineVersion: string | undefined
  /** The file that `require` loads. */
  readonly entry: string
  /** True if the binary is prebuilt, false if it was compiled on this machine against the local libraries. */
  readonly isPrebuilt: boolean
}

const require = createRequire(import.meta.url)

/**
 * Locates a binding's package, first among the engines bundled with Myelin (`scripts/packaging/vendor-engines.mjs`) and then in
 * `node_modules`. Returns undefined if it is not installed. Reads only manifests and headers, and loads no native code.
 */
export function findInstalledBinding(binding: Binding): InstalledBinding | undefined {
  const { packageName } = binding
  const bundled = join(readProduct().directory, 'dist', 'engines', packageName)
  // `require.resolve` cannot find a `package.json` that the package does not export.
  const installed = (require.resolve.paths(packageName) ?? []).map(modules => join(modules, packageName))
  const directory = [bundled, ...installed].find(candidate => existsSync(join(candidate, 'package.json')))
  if (directory === undefined) return undefined
  const { version } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as { version: string }
  return {
    binding,
    version,
    engineVersion: engineVersion(binding, directory),
    entry: require.resolve(directory === bundled ? bundled : packageName),
    isPrebuilt: !existsSync(join(directory, 'build', 'Release'))
  }
}

/** Returns a description such as `rocksdb 5.2.1 (RocksDB 6.17.3)`. */
export function describeBinding({ binding, version, engineVersion }: InstalledBinding): string {
  const engine = engineVersion === undefined ? binding.engineName : `${binding.engineName} ${engineVersion}`
  return `${binding.packageName} ${version} (${engine})`
}

let loaded: InstalledBinding | undefined

/**
 * Loads a binding and creates an engine for `location`. This is the only function that loads native code. It throws if a different binding
 * is already loaded, because two copies of RocksDB in one process cause a segmentation fault.
 */
export function createEngine(installed: InstalledBinding, location: string): Engine {
  if (loaded !== undefined && loaded.binding.name !== installed.binding.name) {
    throw new Error(
      `This process has already loaded ${describeBinding(loaded)}, and loading two storage engines is not safe: use ${describeBinding(installed)} in a separate process`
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
