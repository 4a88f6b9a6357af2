import { join } from 'node:path'
import type { FileSystem } from '../../file-system.js'
import { PROBE_FILE } from '../segment.js'

/**
 * Checks that a file can be created, written, fsynced and removed in a context's directory, and rejects otherwise. Without this check, a
 * replica on a failed disk would rejoin its group each time it is reopened, only to fail and leave again.
 */
export async function checkDirectoryWritable(fs: FileSystem, directory: string): Promise<void> {
  const path = join(directory, PROBE_FILE)
  await fs.createDirectory(directory)
  await fs.remove(path)
  const file = await fs.open(path, 'create')
  try {
    await file.write([Buffer.from('probe\n')], 0)
    await file.sync()
  } finally {
    await file.close()
    await fs.remove(path)
  }
  await fs.syncDirectory(directory)
}
