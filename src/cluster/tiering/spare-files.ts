import { join } from 'node:path'
import { type ContextStore, type EventStore, RESTORED } from '../../eventstore/index.js'
import { parseSegmentFileName } from '../../storage/index.js'

const BACKUP_SUFFIX = '.events'

/**
 * Lists the event files on this node that may stand in for offloaded segments: those that an operator has copied from a backup, and those in
 * quarantine. The caller compares their checksums.
 */
export async function spareFiles(
  { options }: ContextStore,
  quarantine: EventStore['quarantine']
): Promise<{ readonly segment: number; readonly path: string }[]> {
  const { fs, directory, suffix, name } = options
  const entries = (await quarantine.list()).filter(
    ({ context, isComplete }) => context === name && isComplete
  )
  const files = []
  for (const folder of [join(directory, RESTORED), ...entries.map(entry => entry.directory)]) {
    for (const file of await fs.list(folder)) {
      const segment = parseSegmentFileName(file, suffix) ?? parseSegmentFileName(file, BACKUP_SUFFIX)
      if (segment !== undefined) files.push({ segment, path: join(folder, file) })
    }
  }
  return files
}
