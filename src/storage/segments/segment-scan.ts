import type { BlockReader } from './block-reader.js'
import { scanRecords } from './record-scan.js'
import type { Segment } from './segment.js'
import { damaged } from './segment-damage.js'
import { decodeTrailer, TRAILER_BYTES } from './segment-footer.js'
import { ShiftReader } from './shift-reader.js'
import { Side, shifted } from './shift-table.js'
import type { TransactionVisitor } from './types.js'

/**
 * Visits each record of a sealed segment, bypassing the cache. Throws StorageCorruptionError if a record is invalid or the footer does not
 * match.
 */
export async function scanSealed(
  segment: Segment,
  blocks: BlockReader,
  visit: TransactionVisitor
): Promise<void> {
  const { path, firstToken, dataLength: length } = segment
  const read = (target: Buffer, position: number) =>
    blocks.slotsOf(segment).run(() => blocks.readFully(segment, target, position))
  const shifts = await new ShiftReader(blocks, segment).all()
  let part = { firstToken, position: 0 }
  const found = await scanRecords({ path, firstToken, length, read }, (record, current) => {
    const position = shifted(shifts, current, Side.current)
    if (position - part.position >= segment.partBytes) part = { firstToken: record.firstToken, position }
    const at = { segment: firstToken, part: part.firstToken, position }
    visit(
      record,
      shifts === undefined
        ? at
        : { ...at, positionOf: offset => shifted(shifts, current + offset, Side.current) }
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
  throw damaged({ path, position: length }, 'its footer does not match its records')
}
