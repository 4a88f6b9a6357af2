import { defaultNumber } from '../../kernel/index.js'

/** Limits for one client. README.md says which attack each of them stops. */
export interface Http2Limits {
  /** SETTINGS_MAX_CONCURRENT_STREAMS; requests whose work goes on after a reset count too. */
  readonly streamsMax: number
  /** SETTINGS_INITIAL_WINDOW_SIZE. With HTTP/2's default of 64 KiB, a round trip of 2 ms would limit a stream to 32 MB/s. */
  readonly streamWindowBytes: number
  readonly connectionWindowBytes: number
  /** SETTINGS_MAX_HEADER_LIST_SIZE. */
  readonly headerBytesMax: number
  /** Header fields of one request. The client can send a field as one byte, while it takes eight bytes of our memory. */
  readonly headerFieldsMax: number
  /** When one stream has this many unsent bytes, its writer has to wait. */
  readonly streamBufferBytes: number
  /** When one connection has written this many bytes that are not sent yet, further data waits in its stream. */
  readonly unsentBytesMax: number
  /** Unsent answers of one connection to pings, settings and wrong frames, in addition to `unsentBytesMax`. */
  readonly unreadAnswerBytesMax: number
}

export const DEFAULT_LIMITS: Http2Limits = {
  streamsMax: 100_000,
  streamWindowBytes: 512 * 1024,
  connectionWindowBytes: 4 * 1024 * 1024,
  headerBytesMax: 16 * 1024,
  headerFieldsMax: 128,
  streamBufferBytes: defaultNumber('myelin.grpc.stream-buffer-bytes'),
  unsentBytesMax: 128 * 1024,
  unreadAnswerBytesMax: 64 * 1024
}

/** How many requests and frames that achieve nothing a client may send: `atOnce` in a burst, `perSecond` in the long run. */
export const ALLOWANCES = {
  /** Requests that the client cancelled before their answer began, or that we refused. */
  resets: { atOnce: 20_000, perSecond: 2_000 },
  settings: { atOnce: 200, perSecond: 20 },
  /** Frames that change nothing: pings, priorities, empty data, window updates, unknown types. */
  idleFrames: { atOnce: 100_000, perSecond: 50_000 },
  /** Tiny window updates while the window is tiny: they cut an answer into many small frames. */
  crumbs: { atOnce: 20_000, perSecond: 2_000 }
} as const
export type Nuisance = keyof typeof ALLOWANCES
