import { mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import semver from 'semver'
import type { InstalledBinding } from './installed-binding.js'
import type { ProbeResult } from './probe.js'
import type { Runtime } from './runtime.js'

export interface CachedProber {
  find(installed: InstalledBinding): Promise<ProbeResult | undefined>
  store(installed: InstalledBinding, result: ProbeResult): Promise<void>
  probe(installed: InstalledBinding): Promise<ProbeResult>
}

const ENTRIES_MAX = 32

type Entries = Record<string, { readonly works: boolean; readonly why?: string }>

/** Determines whether a binding works on this machine, from a built-in result, a cached result or a new probe, in that order. */
export async function verifyBinding(
  installed: InstalledBinding,
  runtime: Runtime,
  sources: CachedProber
): Promise<ProbeResult> {
  const known = knownResult(installed, runtime) ?? (await sources.find(installed))
  if (known !== undefined) return known
  const result = await sources.probe(installed)
  await sources.store(installed, result)
  return result
}

/**
 * Returns the built-in result for a binding that needs no probe. The prebuilt binary of `rocksdb` 5.2.1 for Linux with glibc is known to
 * work on Node 20: it uses only baseline x86-64 instructions, and every test run loads it. On Node 22 and 24 it always aborts, and each
 * probe would leave a core dump.
 */
export function knownResult(
  { binding, version, isPrebuilt }: InstalledBinding,
  runtime: Runtime
): ProbeResult | undefined {
  if (binding.name === 'harperfast' && semver.lt(runtime.nodeVersion, '22.18.0'))
    return { works: false, why: 'it requires Node 22.18 or later', isFinal: true }
  const isKnownBuild = binding.name === 'rocksdb' && version === '5.2.1' && isPrebuilt
  const isKnownPlatform = runtime.platform === 'linux' && runtime.arch === 'x64' && runtime.libc === 'glibc'
  if (!isKnownBuild || !isKnownPlatform) return undefined
  const nodeMajor = semver.major(runtime.nodeVersion)
  if (nodeMajor === 20) return { works: true, isFinal: true }
  if (nodeMajor < 22) return undefined
  return { works: false, why: 'its prebuilt binary aborts the process on Node 22 and later', isFinal: true }
}

/**
 * Caches probe results in a file, keyed by everything that can affect a result. If the file cannot be read or written, the next startup
 * simply repeats the probe.
 */
export class ProbeCache {
  constructor(
    private readonly file: string,
    private readonly runtime: Runtime
  ) {}

  async find(installed: InstalledBinding): Promise<ProbeResult | undefined> {
    const known = (await this.#read())[this.#key(installed)]
    return known === undefined ? undefined : { ...known, isFinal: true }
  }

  async store(installed: InstalledBinding, { works, why, isFinal }: ProbeResult): Promise<void> {
    if (!isFinal) return
    const others = Object.entries(await this.#read()).slice(-(ENTRIES_MAX - 1))
    const entries: Entries = {
      ...Object.fromEntries(others),
      [this.#key(installed)]: why === undefined ? { works } : { works, why }
    }
    try {
      await mkdir(dirname(this.file), { recursive: true })
      await writeFile(`${this.file}.new`, `${JSON.stringify(entries, undefined, 2)}\n`)
      await rename(`${this.file}.new`, this.file)
    } catch {
      // The next startup probes the binding again.
    }
  }

  async #read(): Promise<Entries> {
    try {
      const entries: unknown = JSON.parse(await readFile(this.file, 'utf8'))
      return typeof entries === 'object' && entries !== null ? (entries as Entries) : {}
    } catch {
      return {}
    }
  }

  #key({ binding, version, isPrebuilt }: InstalledBinding): string {
    const { nodeVersion, platform, arch, libc, cpuModel } = this.runtime
    const build = isPrebuilt ? 'prebuilt' : 'compiled here'
    return [
      `${binding.packageName} ${version} ${build}`,
      `node ${nodeVersion}`,
      platform,
      arch,
      libc,
      cpuModel
    ].join('; ')
  }
}
