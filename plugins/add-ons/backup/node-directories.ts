import { join } from 'node:path'
import type { Settings } from '../../../src/kernel/index.js'
import { resolveJournalDirectory } from '../../../src/storage/index.js'

/** Absolute paths of a node's own data. */
export interface NodeDirectories {
  readonly events: string
  readonly state: string
  readonly journal: string
  /** Holds the report of the last backup across restarts. */
  readonly lastBackupFile: string
  /** Holds the time of each context's last backup on any node. */
  readonly backupTimesFile: string
  /** Holds the time and the outcome of scheduled backups across restarts. */
  readonly scheduleFile: string
  /** Marker file that exists while a restore is in progress. It is empty until everything is copied. */
  readonly restoringFile: string
}

export function nodeDirectories(settings: Settings): NodeDirectories {
  const control = settings.string('axoniq.axonserver.controldb-path')!
  return {
    events: settings.string('axoniq.axonserver.event.storage')!,
    state: join(control, 'state'),
    journal: resolveJournalDirectory(settings),
    // These names cannot collide with a context directory, because context names start with a letter.
    lastBackupFile: join(control, '_last-backup.json'),
    backupTimesFile: join(control, '_backup-times.json'),
    scheduleFile: join(control, '_backup-schedule.json'),
    restoringFile: join(control, '_restoring')
  }
}
