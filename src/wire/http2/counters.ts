import type { FloodKind } from './limits.js'

/**
 * Why the server closed a connection. The values are metric labels. Besides the kinds of flood:
 * - `protocol`: the client violated HTTP/2.
 * - `headers`: a header block was too large or never ended.
 * - `unread`: the client stopped reading acknowledgments.
 * - `greeting`: the client did not send the connection preface in time.
 * - `silence`: the client did not acknowledge a keepalive PING.
 * - `memory`: the node evicted a call whose response the client was not reading.
 */
export type ConnectionCloseReason =
  FloodKind | 'protocol' | 'headers' | 'unread' | 'greeting' | 'silence' | 'memory'

/** Why a request was rejected. The values are metric labels. */
export type RefusalReason = 'tooMany' | 'malformed' | 'headers'

/** Metric counters shared by all connections of a server. */
export class Http2Counters {
  readonly ended: Record<ConnectionCloseReason, number> = {
    resets: 0,
    settings: 0,
    idleFrames: 0,
    crumbs: 0,
    protocol: 0,
    headers: 0,
    unread: 0,
    greeting: 0,
    silence: 0,
    memory: 0
  }
  readonly refused: Record<RefusalReason, number> = { tooMany: 0, malformed: 0, headers: 0 }
}
