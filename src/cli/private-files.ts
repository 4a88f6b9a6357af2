import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { Logger } from '../kernel/index.js'

const OTHERS = 0o007

/**
 * Closes all that this process creates to the other users of the machine. Only the umask also reaches the files of native libraries.
 * The rights of the group stay as the operator has set them, for backups and shared volumes.
 */
export function keepFilesPrivate(): void {
  process.umask(process.umask(OTHERS) | OTHERS)
}

/** Data that an earlier version or a restore has left open is not changed, because other programs may depend on that. */
export function warnOfReadableData(directory: string, log: Logger): void {
  const isOpen = (path: string) => ((statSync(path, { throwIfNoEntry: false })?.mode ?? 0) & OTHERS) !== 0
  if (process.platform === 'win32' || !isOpen(directory) || !isOpen(join(directory, 'state'))) return
  log.warn(
    { directory },
    'other users of this machine may read the data. Run chmod -R o-rwx on the directories of state, events and journal'
  )
}
