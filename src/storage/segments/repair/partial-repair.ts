import { type FileSystem, openIfExists } from '../../file-system.js'
import { RECORD_HEADER_BYTES, type RecordHeader } from '../format/record-header.js'
import type { Corruption, RecordSource, SegmentSummary } from '../types.js'
import { readUnverified } from './corruption-scan.js'
import {
  decodeHeaderForToken,
  isIntactRecord,
  mergeFrames,
  ReadAheadBuffer,
  walkRecords
} from './record-walk.js'
import { readFromCandidate } from './segment-assembler.js'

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
  const file = await fs.open(path, 'write')
  try {
    // The file may have been replaced by another version of the segment, or by a stub.
    const head = await readUnverified(file, position, RECORD_HEADER_BYTES)
    if (!head.equals(record.subarray(0, RECORD_HEADER_BYTES))) return
    await file.write([record], position)
    await file.sync()
  } finally {
    await file.close()
  }
}
