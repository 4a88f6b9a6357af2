import { defaultNumber } from '../../kernel/index.js'

/** Per-connection limits. README.md lists the attack that each one mitigates. */
export interface Http2Limits {
  /** SETTINGS_MAX_CONCURRENT_STREAMS. A stream that was reset still counts until its handler has finished. */
  readonly streamsMax: number
  /** SETTINGS_INITIAL_WINDOW_SIZE. With the HTTP/2 default of 64 KiB, a 2 ms round trip would cap a stream at 32 MB/s. */
  readonly streamWindowBytes: number
  readonly connectionWindowBytes: number
  /** SETTINGS_MAX_HEADER_LIST_SIZE. */
  readonly headerBytesMax: number
  /** Maximum number of header fields in a request. An indexed field costs the client one byte but takes eight bytes of our memory. */
  readonly headerFieldsMax: number
  /** Once this many bytes are unsent on a stream, backpressure is applied to its writer. */
  readonly streamBufferBytes: number
  /** Once this many bytes are unsent on the connection, further data is queued per stream. */
  readonly unsentBytesMax: number
  /** Replies to PING, SETTINGS and invalid frames may exceed `unsentBytesMax` by this many bytes. */
  readonly unsentControlBytesMax: number
}

export const DEFAULT_LIMITS: Http2Limits = {
  streamsMax: 100_000,
  streamWindowBytes: 512 * 1024,
  connectionWindowBytes: 4 * 1024 * 1024,
  headerBytesMax: 16 * 1024,
  headerFieldsMax: 128,
  streamBufferBytes: defaultNumber('myelin.grpc.stream-buffer-bytes'),
  unsentBytesMax: 128 * 1024,
  unsentControlBytesMax: 64 * 1024
}

/** Rate limits for unproductive requests and frames: the size of a `burst`, and the sustained rate `perSecond`. */
export const FLOOD_LIMITS = {
  /** Requests that the client cancelled before the response started, or that the server rejected. */
  resets: { burst: 20_000, perSecond: 2_000 },
  settings: { burst: 200, perSecond: 20 },
  /** Frames that carry no request data: PING, PRIORITY, empty DATA, WINDOW_UPDATE and unknown types. */
  idleFrames: { burst: 100_000, perSecond: 50_000 },
  /** Tiny updates to a tiny window, which force a response into many small frames. */
  crumbs: { burst: 20_000, perSecond: 2_000 }
} as const
export type FloodKind = keyof typeof FLOOD_LIMITS
