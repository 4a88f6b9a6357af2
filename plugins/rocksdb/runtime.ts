import { existsSync, readFileSync } from 'node:fs'
import { cpus } from 'node:os'

/** The properties of the environment that determine whether a native binding works. */
export interface Runtime {
  readonly nodeVersion: string
  readonly platform: string
  readonly arch: string
  /** Detected in the same way as in node-gyp-build, which selects the prebuilt binary. */
  readonly libc: 'glibc' | 'musl' | 'none'
  /** CPU model. A prebuilt binary may use instructions that an older CPU lacks, and a volume may move to another machine. */
  readonly cpuModel: string
  /** The libraries in `LD_PRELOAD` and `/etc/ld.so.preload`. They may replace functions that a binding calls. */
  readonly preloaded: readonly string[]
}

export function currentRuntime(): Runtime {
  const { platform, arch, versions } = process
  return {
    nodeVersion: versions.node,
    platform,
    arch,
    libc: detectLibc(platform),
    cpuModel: cpus()[0]?.model ?? '',
    preloaded: preloadedLibraries()
  }
}

/** Returns a description such as `Node 26.15.1 on linux-x64 (glibc)`. */
export function describeRuntime({ nodeVersion, platform, arch, libc }: Runtime): string {
  return `Node ${nodeVersion} on ${platform}-${arch}${libc === 'none' ? '' : ` (${libc})`}`
}

function preloadedLibraries(): string[] {
  let systemWide = ''
  try {
    systemWide = readFileSync('/etc/ld.so.preload', 'utf8').replace(/#.*/g, '')
  } catch {
    // The dynamic linker also ignores a file that is missing or unreadable.
  }
  return `${process.env.LD_PRELOAD ?? ''} ${systemWide}`.match(/[^\s:]+/g) ?? []
}

function detectLibc(platform: string): Runtime['libc'] {
  if (platform !== 'linux') return 'none'
  return existsSync('/etc/alpine-release') ? 'musl' : 'glibc'
}
