import { ByteReader } from './byte-reader.js'
import { ByteWriter } from './byte-writer.js'

/**
 * A frame is a version, a kind and a body. Versions with the same upper four bits are compatible: a later version only adds fields
 * at the end, and an earlier one ignores them. Never change these numbers: they are part of the protocol.
 */
export const FRAME_VERSION = 0x10

export const FrameKind = {
  hello: 1,
  welcome: 2,
  gone: 3,
  messages: 4,
  chunk: 5,
  piece: 6,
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
  farewell: 18
} as const

export const FRAME_BYTES_MAX = 1024 * 1024
export const U32_MAX = 0xffffffff

export function beginFrame(kind: number, capacity: number): ByteWriter {
  const writer = new ByteWriter(capacity + 2)
  writer.u8(FRAME_VERSION)
  writer.u8(kind)
  return writer
}

export interface OpenedFrame {
  readonly kind: number
  readonly body: ByteReader
  /** The buffer that contains the frame. */
  readonly bytes: Buffer
  /** Bytes of the whole frame. */
  readonly length: number
}

export function openFrame(bytes: Buffer, start = 0, end = bytes.length): OpenedFrame {
  const body = new ByteReader(bytes, start, end)
  const version = body.u8()
  if (version >> 4 !== FRAME_VERSION >> 4) body.fail(`version ${version} is not supported here`)
  return { kind: body.u8(), body, bytes, length: end - start }
}
