import type { Nuisance } from './limits.js'

/**
 * Why we ended a connection. `protocol`: the client broke the rules of HTTP/2. `headers`: its headers were too large, or had no end.
 * `unread`: it does not read our answers. `greeting`: it never began to speak HTTP/2. `silence`: it did not answer a ping.
 * `memory`: it held most when the memory for requests was used up.
 */
export type EndReason = Nuisance | 'protocol' | 'headers' | 'unread' | 'greeting' | 'silence' | 'memory'

/** Why a request was refused. */
export type RefusalReason = 'tooMany' | 'memory' | 'malformed' | 'headers'

/** Counts for the metrics, shared by all connections of a server. */
export class Http2Counters {
  readonly ended: Record<EndReason, number> = {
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
  readonly refused: Record<RefusalReason, number> = { tooMany: 0, memory: 0, malformed: 0, headers: 0 }
}
