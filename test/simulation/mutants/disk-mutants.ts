import type { FileSystem, OpenFile } from '../../../src/storage/index.js'
import { JournalBlockReader } from '../../../src/storage/journal/block-reader.js'
import { withOpenedFiles } from '../node/opened-files.js'

const JOURNAL_FILE = /(\d+)\.journal$/

/** Treats the first corruption in a journal file as the end of the file. Later records are lost, as after a torn write. */
export function truncatingAtCorruption(fs: FileSystem): FileSystem {
  return withFiles(fs, file => {
    const serial = Number(JOURNAL_FILE.exec(file.path)?.[1])
    if (Number.isNaN(serial)) return {}
    return {
      read: async (target, position) => {
        const length = await file.read(target, position)
        // Only the whole-file read during recovery is affected.
        if (position === 0 && length === (await file.size()))
          truncateAtCorruption(serial, target.subarray(0, length))
        return length
      }
    }
  })
}

function truncateAtCorruption(serial: number, bytes: Buffer): void {
  const reader = new JournalBlockReader(serial, bytes)
  let found = reader.read(0)
  while (found.kind === 'record') found = reader.read(found.end)
  if (found.kind !== 'endOfFile') bytes.fill(0, found.position)
}

/** Makes every fsync a no-op. */
export function neverSyncing(fs: FileSystem): FileSystem {
  return withFiles(fs, () => ({ sync: async () => {}, syncNow: () => {} }))
}

/** Makes only the blocking fsyncs on the event loop no-ops. */
export function neverSyncingNow(fs: FileSystem): FileSystem {
  return withFiles(fs, () => ({ syncNow: () => {} }))
}

/** Retries a failed fsync and trusts the second result. */
export function retryingFsync(fs: FileSystem): FileSystem {
  return withFiles(fs, file => ({ sync: () => file.sync().catch(() => file.sync()) }))
}

function withFiles(fs: FileSystem, change: (file: OpenFile) => Partial<OpenFile>): FileSystem {
  return withOpenedFiles(fs, file => Object.assign(Object.create(file) as OpenFile, change(file)))
}
