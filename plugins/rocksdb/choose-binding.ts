import semver from 'semver'
import { REPLACE_NODE_ADVICE } from '../../src/storage/index.js'
import { BINDINGS, type Binding, findBindingByName } from './bindings.js'
import { describeBinding, type InstalledBinding } from './installed-binding.js'
import type { ProbeResult } from './probe.js'
import type { StoreMarker } from './store-marker.js'

export interface ChooseBindingOptions {
  readonly directory: string
  /** The value of `myelin.storage.engine`: `auto` or the name of a binding. */
  readonly setting: string
  readonly marker: StoreMarker | undefined
  /** Description of the runtime for error messages, such as `Node 24.21.0 on linux-x64 (glibc)`. */
  readonly runtime: string
  readonly find: (binding: Binding) => InstalledBinding | undefined
  readonly verify: (installed: InstalledBinding) => Promise<ProbeResult>
}

export interface BindingChoice {
  readonly installed: InstalledBinding
  /** For each more preferred binding, the reason why it was skipped. */
  readonly skipped: readonly string[]
}

/**
 * Returns the first binding that is installed, is compatible with the directory, and works on this machine. The binding that wrote the
 * directory is tried first. Throws if none qualifies.
 */
export async function chooseBinding(options: ChooseBindingOptions): Promise<BindingChoice> {
  const skipped: string[] = []
  for (const binding of candidates(options)) {
    const installed = options.find(binding)
    const reason = await reasonToSkip(binding, installed, options)
    if (reason === undefined) return { installed: installed!, skipped }
    skipped.push(`${binding.name}: ${reason}`)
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

async function reasonToSkip(
  binding: Binding,
  installed: InstalledBinding | undefined,
  { marker, verify }: ChooseBindingOptions
): Promise<string | undefined> {
  if (installed === undefined) return `the package ${binding.packageName} is not installed`
  const mismatch = marker === undefined ? undefined : findIncompatibility(marker, installed)
  if (mismatch !== undefined) return mismatch
  const { works, why } = await verify(installed)
  return works ? undefined : why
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

function noBindingMessage(
  { directory, setting, marker, runtime }: ChooseBindingOptions,
  skipped: readonly string[]
): string {
  const reasons = skipped.join('; ')
  if (marker !== undefined) {
    return `${directory} was written by ${marker.binding} ${marker.bindingVersion}. No storage engine can open it on ${runtime} (${reasons}). If the Node version has changed since Myelin was installed, reinstall Myelin (on Node 22.18 or later, Myelin can open directories written by any earlier engine). Otherwise, run a Node version that ${marker.binding} supports, with myelin.storage.engine=auto. ${REPLACE_NODE_ADVICE}`
  }
  if (setting !== 'auto') {
    return `myelin.storage.engine=${setting} does not work with ${runtime} (${reasons}). Set myelin.storage.engine=auto, or run a Node version that this engine supports`
  }
  return `No storage engine works with ${runtime} (${reasons}). Install one of the packages ${BINDINGS.map(({ packageName }) => packageName).join(', ')}`
}
