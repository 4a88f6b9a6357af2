import { join } from 'node:path'
import type { Settings } from '../../src/kernel/index.js'
import { journalDirectory } from '../../src/storage/index.js'

/** Absolute paths of a node's own data. */
export interface NodeDirectories {
  readonly events: string
  readonly state: string
  readonly journal: string
  /** Describes the last backup, for the next start. */
  readonly lastBackupFile: string
  /** Exists while a restore writes. */
  readonly restoringFile: string
}

export function nodeDirectories(settings: Settings): NodeDirectories {
  const control = settings.string('axoniq.axonserver.controldb-path')!
  return {
    events: settings.string('axoniq.axonserver.event.storage')!,
    state: join(control, 'state'),
    journal: journalDirectory(settings),
    // No context has these names, because names of contexts begin with a letter.
    lastBackupFile: join(control, '_last-backup.json'),
    restoringFile: join(control, '_restoring')
  }
}
