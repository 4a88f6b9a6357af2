import { mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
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
 * Returns the built-in result for a binding that a probe cannot vouch for. With glibc, `rocksdb` is loaded with RTLD_DEEPBIND, and so
 * bypasses a preloaded allocator such as jemalloc. It would pass that allocator's memory to glibc's `free`, which need not crash at once.
 */
export function knownResult(
  { binding }: InstalledBinding,
  { libc, preloaded }: Runtime
): ProbeResult | undefined {
  const allocator = preloaded.find(library => basename(library).includes('malloc'))
  if (binding.name !== 'rocksdb' || libc !== 'glibc' || allocator === undefined) return undefined
  return { works: false, why: `it cannot run with the preloaded allocator ${allocator}`, isFinal: true }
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
    const { nodeVersion, platform, arch, libc, cpuModel, preloaded } = this.runtime
    const build = isPrebuilt ? 'prebuilt' : 'compiled here'
    return [
      `${binding.packageName} ${version} ${build}`,
      `node ${nodeVersion}`,
      platform,
      arch,
      libc,
      cpuModel,
      ...preloaded
    ].join('; ')
  }
}
