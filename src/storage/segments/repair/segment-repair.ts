import { dirname, join } from 'node:path'
import { replaceEventFile } from '../../event-file-guard.js'
import { type FileSystem, openIfExists, withFile } from '../../file-system.js'
import { RECORD_HEADER_BYTES, type RecordHeader } from '../format/record-header.js'
import { readFirstTransactionId } from '../recovery/segment-identity.js'
import { REPAIR_FILE, Segment } from '../segment.js'
import { createExactReader, summarizeSegment, verifySegment } from '../segment-summary.js'
import type { Corruption, QuarantineFileFn, RecordSource, SegmentSummary } from '../types.js'
import { readUnverified } from './corruption-scan.js'
import {
  decodeHeaderForToken,
  isIntactRecord,
  mergeFrames,
  ReadAheadBuffer,
  walkRecords
} from './record-walk.js'
import {
  type AssemblyOptions,
  ForeignRecordsError,
  readFromCandidate,
  SegmentAssembler
} from './segment-assembler.js'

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
  const sources = options.sources.filter(({ origin }) => isProven || origin !== 'detached')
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
  await withFile(fs, from, 'read', async source => {
    await withFile(fs, path, (await fs.exists(path)) ? 'write' : 'create', async target => {
      const size = await source.size()
      for (let position = 0; position < size; position += PATCH_BYTES) {
        const bytes = Buffer.allocUnsafe(Math.min(PATCH_BYTES, size - position))
        await createExactReader(source)(bytes, position)
        if (!bytes.equals(await readUnverified(target, position, bytes.length)))
          await target.write([bytes], position)
      }
      await target.sync()
    })
  })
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

export interface PartialRepairOptions {
  readonly path: string
  readonly expected: SegmentSummary
  readonly corruption: Corruption
  /** Any source is acceptable, because all data is verified. */
  readonly sources: readonly RecordSource[]
  /** Wraps each write. It may throw to abort the repair. */
  readonly change: (write: () => Promise<void>) => Promise<void>
}

/**
 * Repairs individual records when the file as a whole cannot be repaired. A corrupt record is overwritten and fsynced if the sources can
 * supply its events. The events are verified against the record's own header, so records without a valid header are left unchanged. A crash
 * leaves the file no worse than before.
 */
export async function repairRecords(fs: FileSystem, options: PartialRepairOptions): Promise<void> {
  const { path, expected, corruption, sources, change } = options
  const file = corruption.regions.length > 0 ? await openIfExists(fs, path) : undefined
  if (file === undefined) return
  try {
    const window = new ReadAheadBuffer((position, length) => readUnverified(file, position, length))
    const from = { position: 0, token: expected.segment }
    const to = { position: expected.dataLength, token: expected.nextToken }
    for await (const { start, end, header } of walkRecords(window, from, to)) {
      if (start.position >= corruption.regions.at(-1)!.end) break
      if (header === undefined) continue
      const own = await window.at(start.position, end.position - start.position)
      const record = isIntactRecord(own, header) ? undefined : await mergeWithSources(own, header, sources)
      if (record !== undefined) await change(() => overwrite(fs, { path, position: start.position }, record))
    }
  } finally {
    await file.close()
  }
}

/** Merges the record with its copies from the sources. Returns undefined if some event is corrupt in every copy. */
async function mergeWithSources(own: Buffer, header: RecordHeader, sources: readonly RecordSource[]) {
  const copies = [own]
  for (const source of sources) {
    const copy = await readFromCandidate({ source, bytes: Buffer.alloc(0) }, header.firstToken, header.length)
    if ((decodeHeaderForToken(copy, header.firstToken) ?? header).framesCrc !== header.framesCrc) continue
    copies.push(copy)
    const { record, corrupt } = mergeFrames(copies, header)
    if (corrupt.length === 0) return record
  }
  return undefined
}

async function overwrite(
  fs: FileSystem,
  { path, position }: { readonly path: string; readonly position: number },
  record: Buffer
): Promise<void> {
  await withFile(fs, path, 'write', async file => {
    // The file may have been replaced by another version of the segment, or by a stub.
    const head = await readUnverified(file, position, RECORD_HEADER_BYTES)
    if (!head.equals(record.subarray(0, RECORD_HEADER_BYTES))) return
    await file.write([record], position)
    await file.sync()
  })
}
