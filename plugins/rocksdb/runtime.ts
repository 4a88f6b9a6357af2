import { existsSync } from 'node:fs'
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
}

export function currentRuntime(): Runtime {
  const { platform, arch, versions } = process
  return {
    nodeVersion: versions.node,
    platform,
    arch,
    libc: detectLibc(platform),
    cpuModel: cpus()[0]?.model ?? ''
  }
}

/** Returns a description such as `Node 24.21.0 on linux-x64 (glibc)`. */
export function describeRuntime({ nodeVersion, platform, arch, libc }: Runtime): string {
  return `Node ${nodeVersion} on ${platform}-${arch}${libc === 'none' ? '' : ` (${libc})`}`
}

function detectLibc(platform: string): Runtime['libc'] {
  if (platform !== 'linux') return 'none'
  return existsSync('/etc/alpine-release') ? 'musl' : 'glibc'
}
