import { join } from 'node:path'
import { type DeletionEvidence, unlinkEventFile } from '../../event-file-guard.js'
import { parseSegmentFileName, TEMPORARY_FILES } from '../segment.js'
import type { SegmentDirectory } from '../types.js'

/**
 * Deletes all segments in a directory, and then the directory itself if it is empty. The deletion is fsynced. Otherwise, files could
 * reappear after a power failure, and the next context in this directory would treat them as its own.
 */
export async function removeSegments(
  { fs, directory, suffix }: SegmentDirectory,
  evidence: DeletionEvidence
): Promise<void> {
  const names = await fs.list(directory)
  const ours = names.filter(
    name => TEMPORARY_FILES.includes(name) || parseSegmentFileName(name, suffix) !== undefined
  )
  for (const name of ours) {
    const path = join(directory, name)
    await (TEMPORARY_FILES.includes(name) ? fs.remove(path) : unlinkEventFile(fs, path, evidence))
  }
  if (names.length > 0) await fs.syncDirectory(directory)
  if (ours.length === names.length) await fs.removeIfEmpty(directory)
}
