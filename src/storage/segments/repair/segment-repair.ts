import { dirname, join } from 'node:path'
import { replaceEventFile } from '../../event-file-guard.js'
import type { FileSystem } from '../../file-system.js'
import { readFirstTransactionId } from '../recovery/segment-identity.js'
import { REPAIR_FILE, Segment } from '../segment.js'
import { createExactReader, summarizeSegment, verifySegment } from '../segment-summary.js'
import type { QuarantineFileFn, SegmentSummary } from '../types.js'
import { readUnverified } from './corruption-scan.js'
import { type AssemblyOptions, ForeignRecordsError, SegmentAssembler } from './segment-assembler.js'

export interface RebuildOptions extends Omit<AssemblyOptions, 'write'> {
  /** Path of the new file, which must be on the same disk as the segments. An existing file is removed. */
  readonly path: string
  /** Called before each write. It may throw to abort the rebuild. */
  readonly check?: () => void
}

/** A larger fsync would delay the journal's fsyncs. */
const FSYNC_BYTES = 1024 * 1024
const PATCH_BYTES = 64 * 1024

/**
 * Assembles a segment in a new file, fsyncs it, and verifies it by reading it back. The order of the sources matters: the assembly fails if
 * it finds the wrong version of a record first. It is therefore retried with each source in first position.
 */
export async function rebuildSegment(fs: FileSystem, options: RebuildOptions): Promise<SegmentSummary> {
  const { expected, fill, path } = options
  const isProven = expected.recordsCrc !== undefined && fill === undefined
  const sources = options.sources.filter(({ origin }) => isProven || origin !== 'spare')
  for (let first = 0; ; first++) {
    try {
      const rotated = [...sources.slice(first), ...sources.slice(0, first)]
      const summary = await writeAssembled(fs, { ...options, sources: rotated })
      await verifySegment(fs, path, summary)
      return summary
    } catch (error) {
      await fs.remove(path)
      if (!(error instanceof ForeignRecordsError) || first + 1 >= sources.length) throw error
    }
  }
}

/**
 * Overwrites the start of the file at `path` with the verified file `from`, and fsyncs it. Writes only the ranges that differ, and never
 * truncates. Records can therefore be appended concurrently, and a crash leaves the file no worse than before.
 */
export async function patchFile(
  fs: FileSystem,
  { from, path }: { from: string; path: string }
): Promise<void> {
  const source = await fs.open(from, 'read')
  try {
    const target = await fs.open(path, (await fs.exists(path)) ? 'write' : 'create')
    try {
      const size = await source.size()
      for (let position = 0; position < size; position += PATCH_BYTES) {
        const bytes = Buffer.allocUnsafe(Math.min(PATCH_BYTES, size - position))
        await createExactReader(source)(bytes, position)
        if (!bytes.equals(await readUnverified(target, position, bytes.length)))
          await target.write([bytes], position)
      }
      await target.sync()
    } finally {
      await target.close()
    }
  } finally {
    await source.close()
  }
  await fs.syncDirectory(dirname(path))
}

interface Disk {
  readonly fs: FileSystem
  readonly quarantineFile?: QuarantineFileFn
}

/**
 * Repairs a file while the segments are not open. `rebuild` must write the new content to the path that it receives. Returns the result of
 * `rebuild` once the new content is installed. For the active segment, data beyond the checkpoint is preserved.
 */
export async function repairOfflineFile<T>(
  disk: Disk,
  { path, expected }: { readonly path: string; readonly expected: SegmentSummary },
  rebuild: (path: string) => Promise<T>
): Promise<T> {
  const { fs } = disk
  const from = join(dirname(path), REPAIR_FILE)
  try {
    const result = await rebuild(from)
    await quarantineIfForeign(disk, { from, path })
    if (expected.fileLength === expected.dataLength) await patchFile(fs, { from, path })
    else {
      await replaceEventFile(fs, { from, path }, { kind: 'successor' })
      await fs.syncDirectory(dirname(path))
    }
    return result
  } finally {
    await fs.remove(from)
  }
}

/**
 * Quarantines the file at `path` if its first transaction differs from that of the replacement file `from`. The old file may then be the
 * last copy of events from another context or cluster. An older version of the same segment is not preserved, because it may contain erased
 * content.
 */
export async function quarantineIfForeign(
  { fs, quarantineFile }: Disk,
  { from, path }: { from: string; path: string }
): Promise<void> {
  const found = await readFirstTransactionId(fs, path)
  if (found === undefined || found === (await readFirstTransactionId(fs, from))) return
  if (quarantineFile === undefined)
    throw new Error(`Refusing to overwrite ${path}, because it contains different events`)
  await quarantineFile(path)
}

async function writeAssembled(fs: FileSystem, options: RebuildOptions): Promise<SegmentSummary> {
  await fs.remove(options.path)
  const file = await fs.open(options.path, 'create')
  let position = 0
  let syncedTo = 0
  const write = async (bytes: Buffer) => {
    options.check?.()
    await file.write([bytes], position)
    position += bytes.length
    if (position - syncedTo < FSYNC_BYTES) return
    await file.sync()
    syncedTo = position
  }
  try {
    const next = new Segment(fs, '', '', options.expected.segment, 0)
    await new SegmentAssembler(next, { ...options, write }).run()
    await file.sync()
    return summarizeSegment(next)!
  } finally {
    await file.close()
  }
}
