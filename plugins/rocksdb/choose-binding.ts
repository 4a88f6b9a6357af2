import semver from 'semver'
import { REPLACE_NODE_ADVICE } from '../../src/storage/index.js'
import { BINDINGS, type Binding, findBindingByName } from './bindings.js'
import { describeBinding, type InstalledBinding } from './installed-binding.js'
import type { ProbeResult } from './probe.js'
import { describeRuntime, type Runtime } from './runtime.js'
import type { StoreMarker } from './store-marker.js'

export interface ChooseBindingOptions {
  readonly directory: string
  /** The value of `myelin.storage.engine`: `auto` or the name of a binding. */
  readonly setting: string
  readonly marker: StoreMarker | undefined
  readonly runtime: Runtime
  readonly find: (binding: Binding) => InstalledBinding | undefined
  readonly verify: (installed: InstalledBinding) => Promise<ProbeResult>
}

export interface BindingChoice {
  readonly installed: InstalledBinding
  /** For each more preferred binding, the reason why it was skipped. */
  readonly skipped: readonly string[]
}

const REINSTALL_ADVICE =
  'If a package is missing, reinstall Myelin with its optional dependencies: run "npm ci" in a clone, or "npm install -g myelin-*.tgz" for the package'

/**
 * Returns the first binding that is installed, is compatible with the directory, and works on this machine. The binding that wrote the
 * directory is tried first. Throws if none qualifies.
 *
 * A LevelDB store can never be converted, so `auto` creates one only if no RocksDB binding can run here. It throws if one is merely not
 * installed, or failed for a reason that may pass.
 */
export async function chooseBinding(options: ChooseBindingOptions): Promise<BindingChoice> {
  const skipped: string[] = []
  let isRocksDbPossible = false
  for (const binding of candidates(options)) {
    if (binding.family === 'leveldb' && options.marker === undefined && isRocksDbPossible) {
      throw new Error(
        `RocksDB is not available. ${REINSTALL_ADVICE}. To use LevelDB instead, which cannot be converted to RocksDB later, set myelin.storage.engine=classic-level. No state store was created in ${options.directory}, with ${describeRuntime(options.runtime)} (${skipped.join('; ')})`
      )
    }
    const installed = options.find(binding)
    const { works, why, isFinal } = await check(binding, installed, options)
    if (works) return { installed: installed!, skipped }
    skipped.push(`${binding.name}: ${why}`)
    if (!isFinal) isRocksDbPossible = true
  }
  throw new Error(noBindingMessage(options, skipped))
}

function candidates({ setting, marker }: ChooseBindingOptions): readonly Binding[] {
  if (setting !== 'auto') {
    const forced = findBindingByName(setting)
    if (forced !== undefined) return [forced]
    throw new Error(
      `myelin.storage.engine=${setting} is not a known engine: use one of auto, ${BINDINGS.map(({ name }) => name).join(', ')}`
    )
  }
  return [...BINDINGS].sort((a, b) => Number(b.name === marker?.binding) - Number(a.name === marker?.binding))
}

async function check(
  { packageName }: Binding,
  installed: InstalledBinding | undefined,
  { marker, verify }: ChooseBindingOptions
): Promise<ProbeResult> {
  if (installed === undefined)
    return { works: false, why: `the package ${packageName} is not installed`, isFinal: false }
  const why = marker === undefined ? undefined : findIncompatibility(marker, installed)
  return why === undefined ? verify(installed) : { works: false, why, isFinal: true }
}

/** An engine can open files from an older version of the same family, but not files from a newer version or another family. */
function findIncompatibility(marker: StoreMarker, installed: InstalledBinding): string | undefined {
  const { binding, version, engineVersion } = installed
  if (marker.family !== binding.family) {
    return `${describeBinding(installed)} would destroy data written by ${marker.binding} ${marker.bindingVersion}`
  }
  if (marker.engineVersion !== undefined && engineVersion !== undefined) {
    if (compareVersions(engineVersion, marker.engineVersion) >= 0) return undefined
    return `${describeBinding(installed)} is older than the ${binding.engineName} ${marker.engineVersion} that wrote the directory`
  }
  if (marker.binding === binding.name && compareVersions(version, marker.bindingVersion) >= 0)
    return undefined
  return `${describeBinding(installed)} may not be able to read data written by ${marker.binding} ${marker.bindingVersion}`
}

function compareVersions(a: string, b: string): number {
  return semver.compare(semver.coerce(a) ?? '0.0.0', semver.coerce(b) ?? '0.0.0')
}

function noBindingMessage(options: ChooseBindingOptions, skipped: readonly string[]): string {
  const { directory, setting, marker } = options
  const runtime = describeRuntime(options.runtime)
  const reasons = skipped.join('; ')
  if (marker !== undefined) {
    return `No storage engine can open ${directory}. ${REINSTALL_ADVICE}. The directory was written by ${marker.binding} ${marker.bindingVersion}, and this is ${runtime} (${reasons}). Run the release of Myelin that wrote it or a later one, with myelin.storage.engine=auto. ${REPLACE_NODE_ADVICE}`
  }
  if (setting !== 'auto') {
    return `myelin.storage.engine=${setting} does not work with ${runtime} (${reasons}). Set myelin.storage.engine=auto`
  }
  return `No storage engine works with ${runtime} (${reasons}). ${REINSTALL_ADVICE}`
}
