import { FLOOD_LIMITS, type FloodKind } from './limits.js'
import { ConnectionError, Http2ErrorCode } from './protocol.js'

interface Bucket {
  spent: number
  sinceMs: number
}

/** Rate-limits a client's unproductive requests and frames with one leaky bucket per kind of flood. */
export class FloodGuard {
  readonly #buckets: Partial<Record<FloodKind, Bucket>> = {}

  constructor(private readonly nowMs: () => number) {}

  /** Counts one occurrence. Throws a `ConnectionError` with ENHANCE_YOUR_CALM if the client has exceeded the limit. */
  charge(kind: FloodKind): void {
    const bucket = this.#buckets[kind]
    const { burst, perSecond } = FLOOD_LIMITS[kind]
    if (bucket === undefined) this.#buckets[kind] = { spent: 1, sinceMs: this.nowMs() }
    else if (++bucket.spent > burst) {
      // Reading the clock is expensive, so do it only once the burst is exhausted.
      const nowMs = this.nowMs()
      bucket.spent = Math.max(0, bucket.spent - ((nowMs - bucket.sinceMs) / 1000) * perSecond)
      bucket.sinceMs = nowMs
      if (bucket.spent > burst)
        throw new ConnectionError(Http2ErrorCode.ENHANCE_YOUR_CALM, MESSAGES[kind], kind)
    }
  }
}

const MESSAGES: Readonly<Record<FloodKind, string>> = {
  resets: 'too many cancelled or rejected requests',
  settings: 'too many SETTINGS frames',
  idleFrames: 'too many frames without request data',
  crumbs: 'too many tiny window updates'
}
