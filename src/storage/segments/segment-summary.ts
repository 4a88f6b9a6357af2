import { type FileSystem, type OpenFile, withFile } from '../file-system.js'
import { decodeFooterIndex, decodeTrailer } from './format/segment-footer.js'
import { decodeShifts } from './format/shift-table.js'
import { type RecordVisitor, type ScanResult, scanRecords } from './read/record-scan.js'
import type { Segment } from './segment.js'
import { corruptSegmentError } from './segment-errors.js'
import type { SegmentSummary, TransactionRecord } from './types.js'

type ReadableFile = Pick<OpenFile, 'path' | 'read'>

/** Returns the summary of a segment. Returns undefined if a corrupt footer has left the expected content unknown. */
export function summarizeSegment(segment: Segment): SegmentSummary | undefined {
  const { firstToken, nextToken, dataLength, fileLength, recordsCrc, version } = segment
  if (recordsCrc === undefined) return undefined
  return {
    segment: firstToken,
    nextToken,
    dataLength,
    fileLength,
    recordsCrc,
    ...(version > 0 && { version })
  }
}

export function isSameSegment(a: SegmentSummary, b: SegmentSummary): boolean {
  return (
    a.segment === b.segment &&
    a.nextToken === b.nextToken &&
    a.dataLength === b.dataLength &&
    a.fileLength === b.fileLength &&
    a.recordsCrc === b.recordsCrc &&
    a.version === b.version
  )
}

export interface SegmentToVerify extends SegmentSummary {
  /** Awaited before each chunk of records is read, to throttle the verification. */
  readonly beforeRead?: () => Promise<void>
  /** An earlier state of the segment, from when it was active. Only what follows is read, and it must continue that state. */
  readonly after?: SegmentSummary | undefined
}

/** Verifies every event and record of a file, and its footer. Throws StorageCorruptionError unless it is the expected segment. */
export async function verifySegment(
  fs: FileSystem,
  path: string,
  expected: SegmentToVerify,
  visit?: RecordVisitor
): Promise<void> {
  await withFile(fs, path, 'read', async file => {
    const size = await file.size()
    if (size !== expected.fileLength)
      throw corruptSegmentError(path, size, `the file should have ${expected.fileLength} bytes`)
    await verifyContent(file, expected, visit)
  })
}

/** Like `verifySegment`, for a file that arrives as a stream, which starts at the end of `after`. `path` names it in errors. */
export async function verifySegmentChunks(
  path: string,
  chunks: AsyncIterable<Buffer>,
  expected: SegmentToVerify,
  visit?: RecordVisitor
): Promise<void> {
  const iterator = chunks[Symbol.asyncIterator]()
  let rest: Buffer | undefined = Buffer.alloc(0)
  // The position can be ignored, because a verification reads each byte once, in order.
  const read = async (target: Buffer) => {
    let count = 0
    while (rest !== undefined && count < target.length) {
      const copied: number = rest.copy(target, count)
      count += copied
      rest = count < target.length ? (await iterator.next()).value : rest.subarray(copied)
    }
    return count
  }
  try {
    await verifyContent({ path, read }, expected, visit)
    if ((await read(Buffer.alloc(1))) > 0)
      throw corruptSegmentError(
        path,
        expected.fileLength,
        `the file should have ${expected.fileLength} bytes`
      )
  } finally {
    await iterator.return?.()
  }
}

async function verifyContent(
  file: ReadableFile,
  expected: SegmentToVerify,
  visit?: RecordVisitor
): Promise<void> {
  const found = await scanFile(file, expected, visit)
  const isWhole = found.nextToken === expected.nextToken && found.recordsCrc === expected.recordsCrc
  const hasFooter = expected.fileLength === expected.dataLength || (await hasValidFooter(file, expected))
  if (!isWhole || !hasFooter)
    throw corruptSegmentError(file.path, expected.dataLength, 'it is not the expected segment')
}

async function hasValidFooter(file: ReadableFile, expected: SegmentSummary): Promise<boolean> {
  const bytes = Buffer.allocUnsafe(expected.fileLength - expected.dataLength)
  await createExactReader(file)(bytes, expected.dataLength)
  return isIntactFooter(bytes, expected)
}

/** Returns whether `bytes` is the intact footer of the expected segment. `bytes` must be everything that follows the records. */
export function isIntactFooter(bytes: Buffer, expected: SegmentSummary): boolean {
  const trailer = decodeTrailer(bytes, expected.fileLength)
  return (
    trailer !== undefined &&
    isSameSegment(decodeTrailerSummary(bytes, expected.fileLength)!, expected) &&
    (trailer.version === 0 || decodeShifts(bytes) !== undefined) &&
    decodeFooterIndex(bytes, trailer) !== undefined
  )
}

/** Returns the summary stored in a file's trailer, or undefined if there is no valid trailer. `bytes` are the last bytes of the file. */
export function decodeTrailerSummary(bytes: Buffer, fileLength: number): SegmentSummary | undefined {
  const trailer = decodeTrailer(bytes, fileLength)
  if (trailer === undefined) return undefined
  const { firstToken: segment, nextToken, dataLength, recordsCrc, version } = trailer
  return { segment, nextToken, dataLength, fileLength, recordsCrc, ...(version > 0 && { version }) }
}

/** Verifies and visits the records of a file, up to `dataLength`. */
export function scanFile(
  file: ReadableFile,
  { segment, dataLength, beforeRead, after }: SegmentToVerify,
  visit: RecordVisitor = () => {}
): Promise<ScanResult> {
  const read = async (target: Buffer, position: number) => {
    await beforeRead?.()
    await createExactReader(file)(target, position)
  }
  const start = after && {
    firstToken: after.nextToken,
    position: after.dataLength,
    recordsCrc: after.recordsCrc
  }
  return scanRecords({ path: file.path, firstToken: segment, ...start, length: dataLength, read }, visit)
}

/**
 * Passes the records that a summary covers to `consume`, about 1 MiB at a time. The file may contain more. Throws StorageCorruptionError,
 * at the latest after the last batch, unless they are the expected ones.
 */
export function readRecords(
  fs: FileSystem,
  path: string,
  { segment: firstToken, dataLength: length, nextToken, recordsCrc }: SegmentSummary,
  consume: (records: TransactionRecord[]) => Promise<void>
): Promise<void> {
  return withFile(fs, path, 'read', async file => {
    const batch: TransactionRecord[] = []
    const afterChunk = () => consume(batch.splice(0))
    const source = { path, firstToken, length, read: createExactReader(file), afterChunk }
    const found = await scanRecords(source, record => batch.push(record))
    if (found.nextToken !== nextToken || found.recordsCrc !== recordsCrc)
      throw corruptSegmentError(path, length, 'it is not the expected segment')
  })
}

/** Returns a read function that fills its target completely, or throws StorageCorruptionError if the file is too short. */
export function createExactReader(file: ReadableFile): (target: Buffer, position: number) => Promise<void> {
  return async (target, position) => {
    const count = await file.read(target, position)
    if (count < target.length) throw corruptSegmentError(file.path, position + count, 'the file is truncated')
  }
}
