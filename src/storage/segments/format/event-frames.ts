import { crc32 } from 'node:zlib'

/** Non-zero, so that a zeroed page (length 0, checksum 0) never passes verification. */
export const EVENT_CRC_SEED = 0x4d79656c

/** Size of the header that precedes each event: `u32 length, u32 crc32(bytes, EVENT_CRC_SEED)`. */
export const FRAME_HEADER_BYTES = 8

/** Encodes the events of one transaction as frames in a new buffer, leaving `reservedBytes` at the start for the caller. */
export function encodeEventFrames(events: readonly Buffer[], reservedBytes = 0): Buffer {
  let total = reservedBytes
  for (const event of events) total += FRAME_HEADER_BYTES + event.length
  const frames = Buffer.allocUnsafe(total)
  let offset = reservedBytes
  for (const event of events) {
    frames.writeUInt32BE(event.length, offset)
    frames.writeUInt32BE(crc32(event, EVENT_CRC_SEED), offset + 4)
    frames.set(event, offset + FRAME_HEADER_BYTES)
    offset += FRAME_HEADER_BYTES + event.length
  }
  return frames
}

/** Returns the number of frames, or undefined if the buffer does not end on a frame boundary. Does not verify checksums. */
export function frameCount(frames: Buffer): number | undefined {
  let count = 0
  let offset = 0
  while (offset + FRAME_HEADER_BYTES <= frames.length) {
    offset += FRAME_HEADER_BYTES + readU32(frames, offset)
    count++
  }
  return offset === frames.length ? count : undefined
}

/** Yields a view of each event. Frame lengths are not validated, so pass only frames that this process has created or verified. */
export function* iterateEvents(frames: Buffer): IterableIterator<Buffer> {
  for (let offset = 0; offset < frames.length;) {
    const start = offset + FRAME_HEADER_BYTES
    offset = start + readU32(frames, offset)
    yield frames.subarray(start, offset)
  }
}

/** Returns whether the frame at `offset` fits within the buffer and its event matches its checksum. */
export function verifyFrame(bytes: Buffer, offset: number): boolean {
  const start = offset + FRAME_HEADER_BYTES
  if (start > bytes.length) return false
  const length = readU32(bytes, offset)
  if (length > bytes.length - start) return false
  // Creating a Uint8Array costs half as much as creating a Buffer, and this code runs for every event that is read from disk.
  const view = new Uint8Array(bytes.buffer, bytes.byteOffset + start, length)
  return crc32(view, EVENT_CRC_SEED) === readU32(bytes, offset + 4)
}

/** `readUInt32BE` without the bounds check. The caller must ensure that four bytes are available. */
export function readU32(bytes: Uint8Array, offset: number): number {
  return (
    bytes[offset]! * 0x1000000 + ((bytes[offset + 1]! << 16) | (bytes[offset + 2]! << 8) | bytes[offset + 3]!)
  )
}
