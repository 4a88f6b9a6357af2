import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { Logger } from '../kernel/index.js'

const OTHERS = 0o007

/**
 * Denies other users access to every file that this process creates. Uses the umask, because that also covers files created by native
 * libraries. Group permissions are left as the operator set them, for backups and shared volumes.
 */
export function restrictFilePermissions(): void {
  process.umask(process.umask(OTHERS) | OTHERS)
}

/** Warns if an earlier version or a restore left the data world-accessible. It only warns, because other programs may need the access. */
export function warnIfDataIsWorldReadable(directory: string, log: Logger): void {
  const isOpen = (path: string) => ((statSync(path, { throwIfNoEntry: false })?.mode ?? 0) & OTHERS) !== 0
  if (process.platform === 'win32' || !isOpen(directory) || !isOpen(join(directory, 'state'))) return
  log.warn(
    { directory },
    'data is readable by other users on this machine; run chmod -R o-rwx on the state, event and journal directories'
  )
}
