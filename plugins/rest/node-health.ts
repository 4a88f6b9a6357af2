import { statfs } from 'node:fs/promises'
import type { HealthCheck } from '../../src/kernel/index.js'
import { deviceOf, mountPoint } from './mount-point.js'

export interface DiskSpaceOptions {
  /** Returns the directory of each store by its name, such as `default-event`. */
  readonly stores: () => ReadonlyMap<string, string>
  /** Free space below which the status is WARN (`management.health.diskspace.threshold`). */
  readonly thresholdBytes: number
}

interface Space {
  /** The mount point of the file system. */
  readonly path: string
  readonly free: number
  readonly total: number
}

/** Returns the `diskSpace` health component: WARN if any store is low on space, and DOWN if a directory cannot be read. */
export function diskSpaceHealth({ stores, thresholdBytes }: DiskSpaceOptions): HealthCheck {
  return {
    name: 'diskSpace',
    check: async () => {
      const byName = stores()
      const spaces = new Map<string, Space>()
      // Query each file system only once, because most stores share one.
      const byDevice = new Map<number | string, Space>()
      for (const path of new Set(byName.values())) {
        const device = deviceOf(path) ?? path
        const space = byDevice.get(device) ?? (await spaceOf(path))
        if (space instanceof Error) return { status: 'DOWN', details: { path, error: space.message } }
        byDevice.set(device, space)
        spaces.set(path, space)
      }
      const isLow = [...spaces.values()].some(({ free }) => free < thresholdBytes)
      const details = Object.fromEntries([...byName].map(([name, path]) => [name, spaces.get(path)]))
      return { status: isLow ? 'WARN' : 'UP', details: { ...details, threshold: thresholdBytes } }
    }
  }
}

async function spaceOf(path: string): Promise<Space | Error> {
  try {
    const { bavail, blocks, bsize } = await statfs(path)
    return { path: mountPoint(path), free: bavail * bsize, total: blocks * bsize }
  } catch (error) {
    return error as Error
  }
}

/** Returns a health component that is always UP. */
export function alwaysUp(name: string): HealthCheck {
  return { name, check: () => ({ status: 'UP' }) }
}
