import type { FileSystem, OpenFile } from '../file-system.js'
import { type RecordVisitor, type ScanResult, scanRecords } from './record-scan.js'
import type { Segment } from './segment.js'
import { damaged } from './segment-damage.js'
import { decodeFooterIndex, decodeTrailer } from './segment-footer.js'
import { decodeShifts } from './shift-table.js'
import type { SegmentSummary } from './types.js'

/** Undefined when the footer of a full segment is damaged, because then the right content is unknown. */
export function summaryOf(segment: Segment): SegmentSummary | undefined {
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

export function sameSegment(a: SegmentSummary, b: SegmentSummary): boolean {
  return (
    a.segment === b.segment &&
    a.nextToken === b.nextToken &&
    a.dataLength === b.dataLength &&
    a.fileLength === b.fileLength &&
    a.recordsCrc === b.recordsCrc &&
    a.version === b.version
  )
}

export interface SegmentCheck extends SegmentSummary {
  /** Awaited before each piece of the records is read, to slow the check down. */
  readonly beforeRead?: () => Promise<void>
}

/** Reads a whole file and verifies every event, every record and the footer. Throws when it is not the expected segment. */
export async function verifySegment(
  fs: FileSystem,
  path: string,
  expected: SegmentCheck,
  visit?: RecordVisitor
): Promise<void> {
  const file = await fs.open(path, 'read')
  try {
    const size = await file.size()
    if (size !== expected.fileLength)
      throw damaged({ path, position: size }, `the file should have ${expected.fileLength} bytes`)
    const found = await scanFile(file, expected, visit)
    const isWhole = found.nextToken === expected.nextToken && found.recordsCrc === expected.recordsCrc
    const hasFooter = size === expected.dataLength || (await footerFits(file, expected))
    if (!isWhole || !hasFooter)
      throw damaged({ path, position: expected.dataLength }, 'it is not the segment that was announced')
  } finally {
    await file.close()
  }
}

async function footerFits(file: OpenFile, expected: SegmentSummary): Promise<boolean> {
  const bytes = Buffer.allocUnsafe(expected.fileLength - expected.dataLength)
  await reader(file)(bytes, expected.dataLength)
  return isFooterOf(bytes, expected)
}

/** True if these bytes, all that follow the records, are the intact footer of the segment. */
export function isFooterOf(bytes: Buffer, expected: SegmentSummary): boolean {
  const trailer = decodeTrailer(bytes, expected.fileLength)
  return (
    trailer !== undefined &&
    sameSegment(summaryInTrailer(bytes, expected.fileLength)!, expected) &&
    (trailer.version === 0 || decodeShifts(bytes) !== undefined) &&
    decodeFooterIndex(bytes, trailer) !== undefined
  )
}

/** What a file says about itself. `bytes` are its end. Undefined when it has no valid trailer. */
export function summaryInTrailer(bytes: Buffer, fileLength: number): SegmentSummary | undefined {
  const trailer = decodeTrailer(bytes, fileLength)
  if (trailer === undefined) return undefined
  const { firstToken: segment, nextToken, dataLength, recordsCrc, version } = trailer
  return { segment, nextToken, dataLength, fileLength, recordsCrc, ...(version > 0 && { version }) }
}

/** Verifies and visits the records of a file, up to `dataLength`. */
export function scanFile(
  file: OpenFile,
  { segment, dataLength, beforeRead }: SegmentCheck,
  visit: RecordVisitor = () => {}
): Promise<ScanResult> {
  const read = async (target: Buffer, position: number) => {
    await beforeRead?.()
    await reader(file)(target, position)
  }
  return scanRecords({ path: file.path, firstToken: segment, length: dataLength, read }, visit)
}

export function reader(file: OpenFile): (target: Buffer, position: number) => Promise<void> {
  return async (target, position) => {
    const count = await file.read(target, position)
    if (count < target.length)
      throw damaged({ path: file.path, position: position + count }, 'the file ends here')
  }
}
