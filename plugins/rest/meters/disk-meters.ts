import { type StatsFs, statfsSync } from 'node:fs'
import { gauge, type MetricsSource } from '../../../src/kernel/index.js'
import { mountPoint } from '../mount-point.js'

/** Reports the free and total space of each file system that holds a store. Unreadable ones are omitted; the health check reports them. */
export function diskMeters(directories: () => Iterable<string>): MetricsSource {
  return {
    *measurements() {
      for (const path of new Set([...directories()].map(mountPoint))) {
        const space = spaceOf(path)
        if (space === undefined) continue
        yield gauge('disk.free', 'Free disk space', space.bavail * space.bsize, { path }, 'bytes')
        yield gauge('disk.total', 'Total disk space', space.blocks * space.bsize, { path }, 'bytes')
      }
    }
  }
}

function spaceOf(path: string): StatsFs | undefined {
  try {
    return statfsSync(path)
  } catch {
    return undefined
  }
}
