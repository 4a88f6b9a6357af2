import type { AdmissionControl, Clock, Scheduler, SharedResource } from '../../kernel/index.js'
import type { CallRoute, RouteResolver, ServerCall } from '../../wire/grpc/index.js'
import { encodeCaller, overloadError } from '../../wire/index.js'
import { RejectedCall } from '../calls/outbound-calls.js'
import type { NodeCallListener, NodeCalls, OutgoingCall } from '../node-calls.js'
import type { RouteWatcher } from './route-watcher.js'

export interface ForwardingOptions {
  readonly routes: RouteResolver
  readonly calls: NodeCalls
  readonly clock: Clock
  /** How long a call may wait for a node that can serve it (`axoniq.axonserver.replication.wait-for-leader-timeout`). */
  readonly waitForLeaderMs: number
  readonly admission?: AdmissionControl
  /** Resumes proxied streams after backpressure. Defaults to `systemScheduler`. */
  readonly scheduler?: Scheduler
}

/** State shared by all forwarded calls. */
export interface ForwardingState extends ForwardingOptions {
  /** The calls that are open on other nodes. A peer connection carries a limited number, which one context must not use up. */
  readonly slots: SharedResource
  readonly watcher: RouteWatcher
  readonly counts: ForwardingCounts
}

interface ForwardingCounts {
  /** Calls forwarded to other nodes. */
  sent: number
  /** Calls retried, on any node, after an earlier attempt failed. */
  retried: number
  /** Calls currently waiting for a node that can serve them. */
  waiting: number
}

/** Delay before retrying a node that rejected the call, unless the route changes sooner. */
const RETRY_MS = 100

/** Finds the node that serves a call, and repeats the lookup after each rejection. Gives up after `waitForLeaderMs`. */
export class TargetResolver {
  /** The deadline for retries. It is set when a node first rejects the call, or when a lookup first finds no node. */
  #deadlineMs: number | undefined
  /** The result of a lookup that has not been used yet. It is cached because every lookup advances the round-robin over the replicas. */
  #next: string | undefined
  /** Whether this node was already cut off from the leader when the call began to wait. */
  #wasCutOff: boolean | undefined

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

  /** Runs `retry` once the route may have changed or the retry delay has passed. Returns false if the call should not wait any longer. */
  scheduleRetry(rejectedBy: string | undefined, retry: () => void): boolean {
    const { clock, counts, routes, waitForLeaderMs } = this.forwarding
    const isCutOff = routes.isCutOff?.(this.context, routes.node) === true
    this.#wasCutOff ??= isCutOff
    // The client has just been sent away, and can retry on its next node.
    if (isCutOff && !this.#wasCutOff) return false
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

  /**
   * Opens a call to `node` on behalf of a client's call. The client is charged for the buffered messages, and for one of the node's forwarded
   * calls. If it has used up its share of those, the listener receives AXONIQ-1900.
   */
  forward(
    call: ServerCall,
    node: string,
    lane: 'messages' | 'data',
    listener: NodeCallListener
  ): OutgoingCall {
    const { calls, slots, counts, clock } = this.forwarding
    const { path, context, memory } = call
    const slot = slots.reserve(memory.owner)
    if (!slot.tryCharge(1)) {
      const error = overloadError(slot, 1)
      slot.close()
      return new RejectedCall(listener, error, clock)
    }
    counts.sent++
    const remote = calls.open(
      node,
      { path, context, lane, caller: encodeCaller(call), memory },
      {
        ...listener,
        onEnd() {
          slot.close()
          listener.onEnd()
        },
        onFail(error, isUnprocessed) {
          slot.close()
          listener.onFail(error, isUnprocessed)
        }
      }
    )
    return {
      write: message => remote.write(message),
      end: () => remote.end(),
      pause: () => remote.pause(),
      resume: () => remote.resume(),
      whileHolding: () => remote.whileHolding?.() ?? [],
      cancel() {
        slot.close()
        remote.cancel()
      }
    }
  }

  #waitForRouteChange(rejectedBy: string | undefined, leftMs: number): Promise<void> {
    const { routes } = this.forwarding
    if (rejectedBy === undefined) return routes.changed(this.context, leftMs)
    return this.hasMovedFrom(rejectedBy)
      ? Promise.resolve()
      : routes.changed(this.context, Math.min(RETRY_MS, leftMs))
  }
}
