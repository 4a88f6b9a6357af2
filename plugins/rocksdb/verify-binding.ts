import semver from 'semver'
import type { InstalledBinding } from './installed-binding.js'
import type { Verdict } from './probe.js'
import { nodeMajor, type Runtime } from './runtime.js'

export interface VerdictSources {
  find(installed: InstalledBinding): Promise<Verdict | undefined>
  remember(installed: InstalledBinding, verdict: Verdict): Promise<void>
  probe(installed: InstalledBinding): Promise<Verdict>
}

/** Whether a binding works here. Uses a known result, else that of an earlier trial, else a new trial. */
export async function verifyBinding(
  installed: InstalledBinding,
  runtime: Runtime,
  sources: VerdictSources
): Promise<Verdict> {
  const known = knownVerdict(installed, runtime) ?? (await sources.find(installed))
  if (known !== undefined) return known
  const verdict = await sources.probe(installed)
  await sources.remember(installed, verdict)
  return verdict
}

/**
 * The prebuilt of `rocksdb` 5.2.1 for Linux with glibc needs no trial. It uses only plain x86-64 instructions, and every test run loads it
 * on Node 20. On Node 22 and 24 it always aborts, and each trial would leave a core file.
 */
function knownVerdict(
  { binding, version, isPrebuilt }: InstalledBinding,
  runtime: Runtime
): Verdict | undefined {
  if (binding.name === 'harperfast' && semver.lt(runtime.nodeVersion, '22.18.0'))
    return { works: false, why: 'it needs Node 22.18 or later', isFinal: true }
  const isKnownBuild = binding.name === 'rocksdb' && version === '5.2.1' && isPrebuilt
  const isKnownPlace = runtime.platform === 'linux' && runtime.arch === 'x64' && runtime.libc === 'glibc'
  if (!isKnownBuild || !isKnownPlace) return undefined
  if (nodeMajor(runtime) === 20) return { works: true, isFinal: true }
  if (nodeMajor(runtime) < 22) return undefined
  return { works: false, why: 'its prebuilt aborts the process on Node 22 and later', isFinal: true }
}
