import type { Settings } from '../../../src/kernel/index.js'
import type { RestoreTarget } from './backup-file-restorer.js'
import { nodeDirectories } from './node-directories.js'

/** Reads the settings that a restore or a recovery needs. */
export function restoreTarget(settings: Settings): RestoreTarget {
  return {
    directories: nodeDirectories(settings),
    suffix: settings.string('axoniq.axonserver.event.events-suffix')!,
    usedPaths: settings.paths(),
    freeBytesMin: 2 * settings.number('myelin.storage.free-bytes-min')
  }
}
