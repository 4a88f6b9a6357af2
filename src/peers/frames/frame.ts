import { ByteReader } from './byte-reader.js'
import { ByteWriter } from './byte-writer.js'

/**
 * The protocol version. A frame consists of a version, a kind and a body. Versions with the same upper four bits are compatible: newer
 * versions only append fields, and older versions ignore those fields.
 */
export const FRAME_VERSION = 0x10

/** The kinds of frame. These numbers are part of the wire format and must never change. */
export const FrameKind = {
  hello: 1,
  welcome: 2,
  gone: 3,
  messages: 4,
  chunk: 5,
  streamChunk: 6,
  end: 7,
  ping: 8,
  pong: 9,
  refusal: 10,
  callOpen: 11,
  callMessage: 12,
  callEnd: 13,
  callFail: 14,
  callCredit: 15,
  challenge: 16,
  proof: 17,
  goodbye: 18
} as const

export const FRAME_BYTES_MAX = 1024 * 1024
export const U32_MAX = 0xffffffff

/** Returns a writer for a new frame, with the version and kind already written. `capacity` is the expected size of the body. */
export function beginFrame(kind: number, capacity: number): ByteWriter {
  const writer = new ByteWriter(capacity + 2)
  writer.u8(FRAME_VERSION)
  writer.u8(kind)
  return writer
}

/** A frame whose version and kind have been read. */
export interface ParsedFrame {
  readonly kind: number
  readonly body: ByteReader
  /** The buffer that contains the frame. */
  readonly bytes: Buffer
  /** Size of the whole frame in bytes. */
  readonly length: number
}

/** Reads the version and kind of the frame in [`start`, `end`). Throws `MalformedFrameError` if the version is incompatible. */
export function parseFrameHeader(bytes: Buffer, start = 0, end = bytes.length): ParsedFrame {
  const body = new ByteReader(bytes, start, end)
  const version = body.u8()
  if (version >> 4 !== FRAME_VERSION >> 4) body.fail(`protocol version ${version} is not supported`)
  return { kind: body.u8(), body, bytes, length: end - start }
}
