import { RunningChecksum } from '../format/checksums.js'
import { FRAME_HEADER_BYTES, frameCount, readU32, verifyFrame } from '../format/event-frames.js'
import {
  decodeRecordHeader,
  RECORD_HEADER_BYTES,
  RECORD_MAGIC,
  type RecordHeader
} from '../format/record-header.js'

// Unlike `../read/record-scan.ts`, which stops at the first invalid byte, these functions skip over corruption.

/** Reads unverified bytes. Returns fewer than `length` at the end of the data. */
export type ReadBytes = (position: number, length: number) => Promise<Buffer>

/** The file offset and token at which a record starts. */
export interface RecordBoundary {
  readonly position: number
  readonly token: number
}

/** One record or, if `header` is absent, the corrupt bytes up to the next valid record header. */
export interface RecordSpan {
  readonly start: RecordBoundary
  readonly end: RecordBoundary
  readonly header?: RecordHeader
}

/** Consecutive frames of a record that fail their checksums. Offsets are relative to the start of the record. */
export interface CorruptFrames {
  /** Index of the first of these frames within the record. */
  readonly index: number
  readonly count: number
  readonly offset: number
  readonly end: number
}

/** Small enough to verify in about 0.1 ms, so that a concurrent append is barely delayed. */
const WINDOW_BYTES = 64 * 1024

/** A read buffer that serves many small, mostly ascending reads from a few large ones. */
export class ReadAheadBuffer {
  #position = 0
  #bytes: Buffer = Buffer.alloc(0)

  constructor(private readonly read: ReadBytes) {}

  async at(position: number, length: number): Promise<Buffer> {
    if (position < this.#position || position + length > this.#position + this.#bytes.length) {
      this.#bytes = await this.read(position, Math.max(length, WINDOW_BYTES))
      this.#position = position
    }
    return this.#bytes.subarray(position - this.#position, position - this.#position + length)
  }
}

/** Yields spans that cover the whole range from `from` to `to`. Verifies record headers but not events. */
export async function* walkRecords(
  window: ReadAheadBuffer,
  from: RecordBoundary,
  to: RecordBoundary
): AsyncGenerator<RecordSpan> {
  for (let start = from; start.token < to.token;) {
    const header = decodeHeaderForToken(await window.at(start.position, RECORD_HEADER_BYTES), start.token)
    const end = header && { position: start.position + header.length, token: start.token + header.count }
    const span =
      header && end && end.position <= to.position && end.token <= to.token
        ? { start, end, header }
        : { start, end: await nextBoundary(window, start, to) }
    yield span
    start = span.end
  }
}

/** Decodes the header at the start of the bytes. Returns undefined unless it is valid and its record starts with this token. */
export function decodeHeaderForToken(bytes: Buffer, token: number): RecordHeader | undefined {
  const header = bytes.length < RECORD_HEADER_BYTES ? undefined : decodeRecordHeader(bytes, 0)
  return header?.firstToken === token ? header : undefined
}

const frameHeaders = new RunningChecksum()

/** Returns whether the bytes start with the complete record for this header, and all its events match their checksums. */
export function isIntactRecord(bytes: Buffer, header: RecordHeader): boolean {
  let offset = RECORD_HEADER_BYTES
  frameHeaders.reset()
  for (let i = 0; i < header.count; i++) {
    if (!verifyFrame(bytes, offset)) return false
    frameHeaders.add(bytes, offset)
    offset += FRAME_HEADER_BYTES + readU32(bytes, offset)
  }
  return offset === header.length && frameHeaders.value === header.framesCrc
}

/**
 * Merges copies of a record, taking each frame from a copy in which it is intact. Returns the merged record, which has the header of the
 * first copy, and the frames that are corrupt in every copy. Copies may be truncated.
 */
export function mergeFrames(
  copies: readonly Buffer[],
  header: RecordHeader
): { readonly record: Buffer; readonly corrupt: CorruptFrames[] } {
  const record = Buffer.concat(copies.slice(0, 1), header.length)
  const all = [record, ...copies.slice(1).map(copy => copy.subarray(0, header.length))]
  const corrupt: CorruptFrames[] = []
  for (let index = 0, offset = RECORD_HEADER_BYTES; index < header.count;) {
    const intact = all.find(copy => verifyFrame(copy, offset))
    if (intact === undefined) {
      const { end, following } = nextIntactFrame(all, offset, header.count - index)
      corrupt.push({ index, count: header.count - index - following, offset, end })
      index = header.count - following
      offset = end
    } else {
      offset += intact.copy(record, offset, offset, offset + FRAME_HEADER_BYTES + readU32(intact, offset))
      index++
    }
  }
  if (corrupt.length > 0 || isIntactRecord(record, header)) return { record, corrupt }
  // The frames are valid but belong to another record, as after a misdirected write.
  return {
    record,
    corrupt: [{ index: 0, count: header.count, offset: RECORD_HEADER_BYTES, end: header.length }]
  }
}

/**
 * Replaces a record's corrupt frames with the corresponding frames from another version of the record (before or after a transformation).
 * Returns undefined unless the result matches the header. This check ensures that erased content is never restored.
 */
export function repairFromOtherVersion(
  { record, corrupt }: ReturnType<typeof mergeFrames>,
  header: RecordHeader,
  version: Buffer
): Buffer | undefined {
  const offsets = [RECORD_HEADER_BYTES]
  for (let at = RECORD_HEADER_BYTES; offsets.length <= header.count; offsets.push(at)) {
    if (at + FRAME_HEADER_BYTES > version.length) break
    at += FRAME_HEADER_BYTES + readU32(version, at)
  }
  const completed = Buffer.from(record)
  for (const { index, count, offset, end } of corrupt) {
    const [from, to] = [offsets[index], offsets[index + count]]
    if (from === undefined || to === undefined || to - from !== end - offset) return undefined
    version.copy(completed, offset, from, to)
  }
  return isIntactRecord(completed, header) ? completed : undefined
}

/**
 * Finds the next intact frame by trying each offset, because the length field of a corrupt frame cannot be trusted. A candidate must have a
 * valid checksum, and the frames from there on must end exactly at the end of the record.
 */
function nextIntactFrame(copies: readonly Buffer[], offset: number, framesLeft: number) {
  const { length } = copies[0]!
  for (let end = offset + FRAME_HEADER_BYTES; end < length && framesLeft > 1; end++) {
    for (const copy of copies) {
      const following = copy.length === length && verifyFrame(copy, end) && frameCount(copy.subarray(end))
      if (following && following < framesLeft) return { end, following }
    }
  }
  return { end: length, following: 0 }
}

async function nextBoundary(
  window: ReadAheadBuffer,
  after: RecordBoundary,
  to: RecordBoundary
): Promise<RecordBoundary> {
  for (let position = after.position + 1; position < to.position;) {
    const bytes = await window.at(position, Math.min(WINDOW_BYTES, to.position - position))
    const last = bytes.length - RECORD_HEADER_BYTES
    if (last < 0) break
    for (
      let at = bytes.indexOf(RECORD_MAGIC);
      at >= 0 && at <= last;
      at = bytes.indexOf(RECORD_MAGIC, at + 1)
    ) {
      const token = decodeRecordHeader(bytes, at)?.firstToken ?? after.token
      if (token > after.token && token < to.token) return { position: position + at, token }
    }
    position += last + 1
  }
  return to
}
