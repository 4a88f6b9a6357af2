import { decodeTrailer, TRAILER_BYTES } from '../format/segment-footer.js'
import { PositionKind, translatePosition } from '../format/shift-table.js'
import type { Segment } from '../segment.js'
import { corruptSegmentError } from '../segment-errors.js'
import type { TransactionVisitor } from '../types.js'
import type { BlockReader } from './block-reader.js'
import { scanRecords } from './record-scan.js'
import { ShiftReader } from './shift-reader.js'

/** Visits each record of a sealed segment, bypassing the cache. Throws StorageCorruptionError for an invalid record or footer. */
export async function scanSealedSegment(
  segment: Segment,
  blocks: BlockReader,
  visit: TransactionVisitor
): Promise<void> {
  const { path, firstToken, dataLength: length } = segment
  const read = (target: Buffer, position: number) =>
    blocks.limiterFor(segment).run(() => blocks.readFully(segment, target, position))
  const shifts = await new ShiftReader(blocks, segment).all()
  let extent = { firstToken, position: 0 }
  const found = await scanRecords({ path, firstToken, length, read }, (record, current) => {
    const position = translatePosition(shifts, current, PositionKind.current)
    if (position - extent.position >= segment.extentBytes)
      extent = { firstToken: record.firstToken, position }
    const at = { segment: firstToken, extent: extent.firstToken, position }
    visit(
      record,
      shifts === undefined
        ? at
        : { ...at, positionOf: offset => translatePosition(shifts, current + offset, PositionKind.current) }
    )
  })
  const tail = Buffer.allocUnsafe(Math.min(TRAILER_BYTES, segment.fileLength))
  await read(tail, segment.fileLength - tail.length)
  const trailer = decodeTrailer(tail, segment.fileLength)
  if (
    trailer?.records === found.records &&
    trailer.recordsCrc === found.recordsCrc &&
    trailer.nextToken === found.nextToken
  ) {
    return
  }
  throw corruptSegmentError(path, length, 'its footer does not match its records')
}
