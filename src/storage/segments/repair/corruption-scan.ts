import { type FileSystem, type OpenFile, openIfExists } from '../../file-system.js'
import { RunningChecksum } from '../format/checksums.js'
import { RECORD_CHECKSUMS_OFFSET } from '../format/record-header.js'
import { TRAILER_BYTES } from '../format/segment-footer.js'
import { isMediaError } from '../segment-errors.js'
import { decodeTrailerSummary, isIntactFooter, isSameSegment } from '../segment-summary.js'
import type { Corruption, CorruptRegion, SegmentSummary } from '../types.js'
import { isIntactRecord, mergeFrames, ReadAheadBuffer, type ReadBytes, walkRecords } from './record-walk.js'

/** The `Corruption.reason` for a segment whose file does not exist. */
export const MISSING_FILE_REASON = 'the file is missing'
/** The `Corruption.reason` for an intact file that is not the expected segment. */
export const FOREIGN_FILE_REASON = 'the file is an older version, or belongs to another segment'

/** A large read is throttled in steps of this size. This keeps each delay short, because closing the segments has to wait for it. */
const THROTTLE_BYTES = 64 * 1024

/** Called and awaited before each read, with the size of the read in bytes. The hook can delay the read, or throw to abort the work. */
export type BeforeReadHook = (bytes: number) => Promise<void>

/**
 * Reads a whole file and returns its corruption, or undefined if it is the expected segment and intact. For an active segment (`fileLength`
 * equals `dataLength`), bytes beyond `dataLength` are ignored.
 */
export async function findCorruption(
  fs: FileSystem,
  path: string,
  expected: SegmentSummary,
  throttle?: BeforeReadHook
): Promise<Corruption | undefined> {
  const file = await openIfExists(fs, path)
  if (file === undefined) return wholeFileCorruption(expected, 'unproven', MISSING_FILE_REASON)
  const read: ReadBytes = async (position, length) => {
    for (let left = Math.min(length, expected.fileLength); left > 0; left -= THROTTLE_BYTES)
      await throttle?.(Math.min(left, THROTTLE_BYTES))
    return readUnverified(file, position, length)
  }
  try {
    return await inspect(read, await file.size(), expected)
  } finally {
    await file.close()
  }
}

/** Returns a `Corruption` that covers every event of a segment. */
export function wholeFileCorruption(
  { segment, nextToken }: Pick<SegmentSummary, 'segment' | 'nextToken'>,
  identity: Corruption['identity'],
  reason: string
): Corruption {
  return { reason, identity, ranges: [[segment, nextToken]], regions: [] }
}

/** Reads bytes without verifying them. If the disk cannot read them (a medium error), returns zeros, which fail every checksum. */
export async function readUnverified(file: OpenFile, position: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length)
  try {
    return bytes.subarray(0, await file.read(bytes, position))
  } catch (error) {
    if (!isMediaError(error)) throw error
    return bytes.fill(0)
  }
}

async function inspect(read: ReadBytes, size: number, expected: SegmentSummary) {
  const { dataLength, fileLength } = expected
  const isSealed = fileLength > dataLength
  const inTrailer = isSealed
    ? decodeTrailerSummary(await read(Math.max(0, size - TRAILER_BYTES), TRAILER_BYTES), size)
    : undefined
  const { regions, recordsCrc } = await findCorruptRegions(new ReadAheadBuffer(read), expected)
  if (
    (recordsCrc ?? expected.recordsCrc) !== expected.recordsCrc ||
    (inTrailer && !isSameSegment(inTrailer, expected))
  )
    return wholeFileCorruption(expected, 'foreign', FOREIGN_FILE_REASON)
  const hasFooter =
    !isSealed ||
    (size === fileLength && isIntactFooter(await read(dataLength, fileLength - dataLength), expected))
  const reason = size < fileLength ? `the file has only ${size} of ${fileLength} bytes` : undefined
  if (!hasFooter) {
    const identity = inTrailer !== undefined || recordsCrc !== undefined ? 'proven' : 'unproven'
    return wholeFileCorruption(expected, identity, reason ?? 'its footer does not match its checksum')
  }
  if (regions.length === 0) return undefined
  return {
    reason: reason ?? `there is a checksum mismatch at byte ${regions[0]!.position}`,
    identity: 'proven',
    ranges: regions.map(({ firstToken, nextToken }) => [firstToken, nextToken] as const),
    regions
  } satisfies Corruption
}

/** Returns the corrupt regions of a file. `recordsCrc` is undefined unless all record headers are valid. */
async function findCorruptRegions(
  window: ReadAheadBuffer,
  { segment, nextToken, dataLength }: SegmentSummary
) {
  const regions: CorruptRegion[] = []
  const add = (region: CorruptRegion) => {
    const last = regions.at(-1)
    if (last?.nextToken !== region.firstToken) regions.push(region)
    else regions[regions.length - 1] = { ...region, firstToken: last.firstToken, position: last.position }
  }
  let chain: RunningChecksum | undefined = new RunningChecksum()
  const spans = walkRecords(
    window,
    { position: 0, token: segment },
    { position: dataLength, token: nextToken }
  )
  for await (const { start, end, header } of spans) {
    const { position, token } = start
    if (header === undefined) {
      add({ firstToken: token, nextToken: end.token, position, end: end.position, remainingFrames: 0 })
      chain = undefined
      continue
    }
    const record = await window.at(position, header.length)
    chain?.add(record, RECORD_CHECKSUMS_OFFSET)
    if (isIntactRecord(record, header)) continue
    for (const { index, count, offset, end } of mergeFrames([record], header).corrupt) {
      const tokens = { firstToken: token + index, nextToken: token + index + count }
      add({
        ...tokens,
        position: position + offset,
        end: position + end,
        remainingFrames: header.count - index - count
      })
    }
  }
  return { regions, recordsCrc: chain?.value }
}
