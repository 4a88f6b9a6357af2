import { dirname, join } from 'node:path'
import type { FileSystem } from '../file-system.js'
import { replaceEventFile } from '../gate.js'
import { REPAIR_FILE, Segment } from './segment.js'
import { type AssemblyOptions, ForeignRecordsError, SegmentAssembly } from './segment-assembly.js'
import { firstTransactionOf } from './segment-identity.js'
import { reader, summaryOf, verifySegment } from './segment-summary.js'
import { readUnverified } from './segment-survey.js'
import type { QuarantineFile, SegmentSummary } from './types.js'

export interface RebuildOptions extends Omit<AssemblyOptions, 'write'> {
  /** Where the new file is written, on the disk of the segments. A file that is there is removed. */
  readonly path: string
  /** Called before each write. It throws to end the work. */
  readonly check?: () => void
}

/** A larger fsync would delay those of the journal. */
const FSYNC_BYTES = 1024 * 1024
const PATCH_BYTES = 64 * 1024

/**
 * Assembles a segment in a new file, fsyncs it, and reads it back. A source with another version of the records spoils the result only if
 * it is asked before one with the right version, so each source gets a turn as the first.
 */
export async function rebuildSegment(fs: FileSystem, options: RebuildOptions): Promise<SegmentSummary> {
  const { wanted, fill, path } = options
  const isProven = wanted.recordsCrc !== undefined && fill === undefined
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
 * Makes the file at `path` begin with the bytes of the verified file `from`, and fsyncs it. It writes only where they differ and never
 * truncates, so records may be appended meanwhile, and a crash leaves the file no worse than it was.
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
        await reader(source)(bytes, position)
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
  readonly quarantineFile?: QuarantineFile
}

/**
 * Repairs a file while the segments are closed. `rebuild` writes the new content to the path that it is given, and its result is returned
 * once that is in place. Of an active segment, what lies beyond the checkpoint stays.
 */
export async function repairClosedFile<T>(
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
 * A file that begins with another transaction than its successor `from` may be the last copy of the events of another context or cluster.
 * An older version of the segment is not kept, because it may hold erased content.
 */
export async function quarantineIfForeign(
  { fs, quarantineFile }: Disk,
  { from, path }: { from: string; path: string }
): Promise<void> {
  const found = await firstTransactionOf(fs, path)
  if (found === undefined || found === (await firstTransactionOf(fs, from))) return
  if (quarantineFile === undefined) throw new Error(`${path} holds other events, and is not overwritten`)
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
    const next = new Segment(fs, '', '', options.wanted.segment, 0)
    await new SegmentAssembly(next, { ...options, write }).run()
    await file.sync()
    return summaryOf(next)!
  } finally {
    await file.close()
  }
}
