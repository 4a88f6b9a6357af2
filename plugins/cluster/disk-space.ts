import { type StatsFs, statfsSync, statSync } from 'node:fs'
import { stat, statfs } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Administration } from '../../src/cluster/index.js'
import {
  gauge,
  type HealthCheck,
  healthOf,
  type MetricsSource,
  type Problem,
  type Settings
} from '../../src/kernel/index.js'
import { resolveJournalDirectory } from '../../src/storage/index.js'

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
      // Query each file system only once, because most stores are on the same file system.
      const byDevice = new Map<number | string, Space>()
      for (const path of new Set(byName.values())) {
        const device = await stat(path).then(
          ({ dev }) => dev,
          () => path
        )
        const space = byDevice.get(device) ?? (await spaceOf(path))
        if (space instanceof Error) return healthOf([unreadable(path, space)], { path, error: space.message })
        byDevice.set(device, space)
        spaces.set(path, space)
      }
      const low = [...byDevice.values()].filter(({ free }) => free < thresholdBytes)
      const details = Object.fromEntries([...byName].map(([name, path]) => [name, spaces.get(path)]))
      return healthOf(
        low.map(space => lowSpace(space, thresholdBytes)),
        { ...details, threshold: thresholdBytes }
      )
    }
  }
}

function lowSpace({ path, free }: Space, thresholdBytes: number): Problem {
  const mebibytes = (bytes: number) => `${Math.floor(bytes / 2 ** 20).toLocaleString('en')} MiB`
  return {
    kind: 'diskSpaceLow',
    severity: 'degraded',
    title: `Disk space is low at ${path}`,
    meaning: `${mebibytes(free)} are free, and management.health.diskspace.threshold is ${mebibytes(thresholdBytes)}. A node rejects appends when its disk is full`,
    remedy: 'Free up space, or enlarge the volume'
  }
}

function unreadable(path: string, { message }: Error): Problem {
  return {
    kind: 'storageFailed',
    severity: 'broken',
    isDown: true,
    title: `The directory ${path} cannot be read`,
    meaning: message,
    remedy: 'Mount the volume, or correct its permissions (see docs/how-to/handle-a-failing-volume.md)'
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

/** Reports the free and total space of each file system that holds a store. An unreadable one is skipped; the health check reports it. */
export function diskMeters(directories: () => Iterable<string>): MetricsSource {
  return {
    *measurements() {
      for (const path of new Set([...new Set(directories())].map(mountPoint))) {
        const space = tryStatfs(path)
        if (space === undefined) continue
        yield gauge('disk.free', 'Free disk space', space.bavail * space.bsize, { path }, 'bytes')
        yield gauge('disk.total', 'Total disk space', space.blocks * space.bsize, { path }, 'bytes')
      }
    }
  }
}

function tryStatfs(path: string): StatsFs | undefined {
  try {
    return statfsSync(path)
  } catch {
    return undefined
  }
}

/** Returns the topmost ancestor of `path` on the same file system, or `path` itself if it cannot be read. */
export function mountPoint(path: string): string {
  const device = deviceOf(path)
  let highest = path
  while (device !== undefined && dirname(highest) !== highest && deviceOf(dirname(highest)) === device)
    highest = dirname(highest)
  return highest
}

/** Returns the device ID of the file system that holds `path`, or undefined if the path cannot be read. */
function deviceOf(path: string): number | undefined {
  try {
    return statSync(path).dev
  } catch {
    return undefined
  }
}

/** Maps each store's name in the health details to its directory. All contexts store their events under the same directory. */
export function storeDirectories(
  settings: Settings,
  administration: Administration
): ReadonlyMap<string, string> {
  const events = settings.string('axoniq.axonserver.event.storage')!
  const state = settings.string('axoniq.axonserver.controldb-path')!
  return new Map([
    ...administration
      .contexts()
      .flatMap(({ context }) => [
        [`${context}-event`, events] as const,
        [`${context}-snapshot`, state] as const
      ]),
    ['state', state],
    ['journal', resolveJournalDirectory(settings)]
  ])
}
