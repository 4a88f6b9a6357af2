import type { CallPlace } from '../../wire/grpc/index.js'
import type { ForwardingContext } from './forwarding.js'

/** Delay before retrying a node that rejected the call, unless the route changes sooner. */
const RETRY_MS = 100

/** Resolves the node that serves a call, and resolves it again after each rejection, for at most `waitForLeaderMs`. */
export class NodeSearch {
  /** The deadline for retries. Set the first time that a node rejects the call or none is found. */
  #untilMs: number | undefined
  /** A node that was resolved but not used yet. It is cached because each lookup advances the round-robin among replicas. */
  #next: string | undefined

  constructor(
    private readonly context: string,
    public place: CallPlace,
    private readonly forwarding: ForwardingContext
  ) {}

  /** The node to try next, or undefined if there currently is none. */
  get node(): string | undefined {
    const next = this.#next ?? this.forwarding.places.nodeFor(this.context, this.place)
    this.#next = undefined
    return next
  }

  get isHere(): boolean {
    const { node } = this
    // The leader is not cached, because it may change before the call is sent.
    if (this.place === 'store') this.#next = node
    return node === this.forwarding.places.node
  }

  /** Returns whether the call now resolves to a node other than `node`. */
  isBeyond(node: string): boolean {
    const next = this.node
    const isBeyond = next !== undefined && next !== node
    if (isBeyond) this.#next = next
    return isBeyond
  }

  /** Runs `retry` once the route may have changed or the retry delay has passed. Returns false if the deadline has expired. */
  lookAgain(refusedBy: string | undefined, look: () => void): boolean {
    const { clock, counts, waitForLeaderMs } = this.forwarding
    const nowMs = clock.monotonicMs()
    this.#untilMs ??= nowMs + waitForLeaderMs
    const leftMs = this.#untilMs - nowMs
    if (leftMs <= 0) return false
    if (refusedBy !== undefined) counts.repeated++
    counts.waiting++
    void this.#mayDiffer(refusedBy, leftMs).then(() => {
      counts.waiting--
      look()
    })
    return true
  }

  #mayDiffer(refusedBy: string | undefined, leftMs: number): Promise<void> {
    const { places } = this.forwarding
    if (refusedBy === undefined) return places.changed(this.context, leftMs)
    return this.isBeyond(refusedBy)
      ? Promise.resolve()
      : places.changed(this.context, Math.min(RETRY_MS, leftMs))
  }
}
