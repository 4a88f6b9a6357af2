import { crc32 } from 'node:zlib'
import { TransferFailure } from './transfer-failure.js'

/**
 * The frame types of a state transfer, stored in the first byte of each frame. The sender sends two `begin` frames (position, then
 * manifest), the `chunk` frames and `end`. The receiver responds with `have`, an `ack` for each chunk, and `installed`. Either side may
 * send `refused` at any time. Large payloads are split across `continuation` frames.
 */
export const TransferFrameKind = {
  begin: 1,
  continuation: 2,
  chunk: 3,
  end: 4,
  have: 11,
  ack: 12,
  installed: 13,
  refused: 14
} as const

export interface ChunkFrame {
  readonly number: number
  readonly bytes: Buffer
}

const BLOB_HEADER_BYTES = 9
const CHUNK_HEADER_BYTES = 9
const FRAGMENT_BYTES = 512 * 1024
/** Large enough for the manifest of a state with 100,000 segments. */
const BLOB_BYTES_MAX = 64 * 1024 * 1024

export function encodeNumberFrame(kind: number, number = 0): Buffer {
  const frame = Buffer.allocUnsafe(5)
  frame.writeUInt8(kind, 0)
  frame.writeUInt32BE(number, 1)
  return frame
}

export function decodeFrameNumber(frame: Buffer): number {
  return frame.readUInt32BE(1)
}

/** Encodes a chunk as `u8 kind, u32 number, u32 CRC-32, bytes`. */
export function encodeChunkFrame({ number, bytes }: ChunkFrame): Buffer {
  const header = Buffer.allocUnsafe(CHUNK_HEADER_BYTES)
  header.writeUInt8(TransferFrameKind.chunk, 0)
  header.writeUInt32BE(number, 1)
  header.writeUInt32BE(crc32(bytes), 5)
  return Buffer.concat([header, bytes])
}

/** Decodes a chunk frame. Throws `TransferFailure` on a checksum mismatch. */
export function decodeChunkFrame(frame: Buffer): ChunkFrame {
  const bytes = frame.subarray(CHUNK_HEADER_BYTES)
  const number = decodeFrameNumber(frame)
  if (crc32(bytes) === frame.readUInt32BE(5)) return { number, bytes }
  throw new TransferFailure('broken', `Checksum mismatch in chunk ${number} of the state transfer`)
}

/** Encodes a payload as `u8 kind, u32 length, u32 CRC-32` and its first 512 KiB. The rest follows in `continuation` frames. */
export function* encodeBlob(kind: number, bytes: Buffer): Iterable<Buffer> {
  const header = Buffer.allocUnsafe(BLOB_HEADER_BYTES)
  header.writeUInt8(kind, 0)
  header.writeUInt32BE(bytes.length, 1)
  header.writeUInt32BE(crc32(bytes), 5)
  yield Buffer.concat([header, bytes.subarray(0, FRAGMENT_BYTES)])
  for (let at = FRAGMENT_BYTES; at < bytes.length; at += FRAGMENT_BYTES)
    yield Buffer.concat([
      Buffer.from([TransferFrameKind.continuation]),
      bytes.subarray(at, at + FRAGMENT_BYTES)
    ])
}

/** Reassembles a payload written by `encodeBlob`. Throws `TransferFailure` if it is larger than 64 MiB or its checksum does not match. */
export async function decodeBlob(first: Buffer, next: () => Promise<Buffer>): Promise<Buffer> {
  const length = decodeFrameNumber(first)
  if (length > BLOB_BYTES_MAX)
    throw new TransferFailure(
      'broken',
      `The peer announced ${length} bytes, which exceeds the limit of ${BLOB_BYTES_MAX}`
    )
  const fragments = [first.subarray(BLOB_HEADER_BYTES)]
  let bytes = fragments[0]!.length
  while (bytes < length) {
    const frame = await next()
    if (frame[0] !== TransferFrameKind.continuation) throw unexpectedFrameError(frame)
    fragments.push(frame.subarray(1))
    bytes += frame.length - 1
  }
  const blob = Buffer.concat(fragments)
  if (blob.length === length && crc32(blob) === first.readUInt32BE(5)) return blob
  throw new TransferFailure(
    'broken',
    'Checksum mismatch in the state transfer metadata received from the peer'
  )
}

export function unexpectedFrameError(frame: Buffer): TransferFailure {
  return new TransferFailure('broken', `The peer sent an unexpected frame of kind ${frame[0]}`)
}
