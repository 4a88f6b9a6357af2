import type { CallRoute } from '../../wire/grpc/index.js'
import type { ForwardingState } from './forwarding-state.js'

/** Delay before retrying a node that rejected the call, unless the route changes sooner. */
const RETRY_MS = 100

/** Finds the node that serves a call, and repeats the lookup after each rejection. Gives up after `waitForLeaderMs`. */
export class TargetResolver {
  /** The deadline for retries. It is set when a node first rejects the call, or when a lookup first finds no node. */
  #deadlineMs: number | undefined
  /** The result of a lookup that has not been used yet. It is cached because every lookup advances the round-robin over the replicas. */
  #next: string | undefined

  constructor(
    private readonly context: string,
    public route: CallRoute,
    readonly forwarding: ForwardingState
  ) {}

  /** The node to try next, or undefined if there currently is none. */
  get node(): string | undefined {
    const next = this.#next ?? this.forwarding.routes.nodeFor(this.context, this.route)
    this.#next = undefined
    return next
  }

  get isLocal(): boolean {
    const { node } = this
    // The leader is not cached, because it may change before the call is sent.
    if (this.route === 'store') this.#next = node
    return node === this.forwarding.routes.node
  }

  /** Returns whether the call now resolves to a node other than `node`. */
  hasMovedFrom(node: string): boolean {
    const next = this.node
    const hasMoved = next !== undefined && next !== node
    if (hasMoved) this.#next = next
    return hasMoved
  }

  /** Runs `retry` once the route may have changed or the retry delay has passed. Returns false if the deadline has expired. */
  scheduleRetry(rejectedBy: string | undefined, retry: () => void): boolean {
    const { clock, counts, waitForLeaderMs } = this.forwarding
    const nowMs = clock.monotonicMs()
    this.#deadlineMs ??= nowMs + waitForLeaderMs
    const leftMs = this.#deadlineMs - nowMs
    if (leftMs <= 0) return false
    if (rejectedBy !== undefined) counts.retried++
    counts.waiting++
    void this.#waitForRouteChange(rejectedBy, leftMs).then(() => {
      counts.waiting--
      retry()
    })
    return true
  }

  #waitForRouteChange(rejectedBy: string | undefined, leftMs: number): Promise<void> {
    const { routes } = this.forwarding
    if (rejectedBy === undefined) return routes.changed(this.context, leftMs)
    return this.hasMovedFrom(rejectedBy)
      ? Promise.resolve()
      : routes.changed(this.context, Math.min(RETRY_MS, leftMs))
  }
}
