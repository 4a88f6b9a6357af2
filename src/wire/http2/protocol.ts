import type { ConnectionCloseReason } from './counters.js'

/** The client connection preface (RFC 9113 §3.4). */
export const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')

/** Frame types (RFC 9113 §6). */
export const FrameType = {
  DATA: 0,
  HEADERS: 1,
  PRIORITY: 2,
  RST_STREAM: 3,
  SETTINGS: 4,
  PUSH_PROMISE: 5,
  PING: 6,
  GOAWAY: 7,
  WINDOW_UPDATE: 8,
  CONTINUATION: 9
} as const

export const Flag = { ACK: 0x1, END_STREAM: 0x1, END_HEADERS: 0x4, PADDED: 0x8, PRIORITY: 0x20 } as const

/** Error codes for RST_STREAM and GOAWAY (RFC 9113 §7). */
export const Http2ErrorCode = {
  NO_ERROR: 0,
  PROTOCOL_ERROR: 1,
  INTERNAL_ERROR: 2,
  FLOW_CONTROL_ERROR: 3,
  SETTINGS_TIMEOUT: 4,
  STREAM_CLOSED: 5,
  FRAME_SIZE_ERROR: 6,
  REFUSED_STREAM: 7,
  CANCEL: 8,
  COMPRESSION_ERROR: 9,
  ENHANCE_YOUR_CALM: 11
} as const
export type Http2ErrorCode = (typeof Http2ErrorCode)[keyof typeof Http2ErrorCode]

/** Setting identifiers (RFC 9113 §6.5.2). */
export const Setting = {
  HEADER_TABLE_SIZE: 1,
  ENABLE_PUSH: 2,
  MAX_CONCURRENT_STREAMS: 3,
  INITIAL_WINDOW_SIZE: 4,
  MAX_FRAME_SIZE: 5,
  MAX_HEADER_LIST_SIZE: 6,
  /**
   * Our own, which others ignore (§5.5). With the value 1, a client promises never to half-close a call in order to cancel it. It is not a
   * header, because a proxy would pass that on without keeping the promise.
   */
  CANCELS_BY_RESET: 0xf4d7
} as const

export const FRAME_HEADER_BYTES = 9
/** The payload size that every endpoint must accept (RFC 9113 §4.2). This server neither accepts nor sends larger frames. */
export const FRAME_BYTES_MAX = 16_384
/** The initial (RFC 9113 §6.9.2) and maximum (§6.9.1) size of a flow-control window. */
export const INITIAL_WINDOW_BYTES = 65_535
export const WINDOW_BYTES_MAX = 2 ** 31 - 1

/** An error that makes the whole connection unusable (RFC 9113 §5.4.1). */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError'

  constructor(
    readonly code: Http2ErrorCode,
    message: string,
    readonly reason: ConnectionCloseReason = 'protocol'
  ) {
    super(message)
  }
}

export function protocolError(message: string): ConnectionError {
  return new ConnectionError(Http2ErrorCode.PROTOCOL_ERROR, message)
}
