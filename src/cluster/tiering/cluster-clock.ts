import { SingleFlight } from '../../kernel/index.js'
import { defineRpc, rpcHandler } from '../../peers/index.js'
import type { GrpcMethod } from '../../wire/grpc/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import {
  type ClockOffset,
  type ClockReading,
  describeClocks,
  hasClockJumped,
  majorityClockOffset,
  SLEW_RATE_MAX
} from './clock-quorum.js'

/** The current time according to a majority of the nodes' clocks. */
export interface MajorityTime {
  /** Bounds on the current time, in milliseconds since the epoch. */
  readonly earliestMs: number
  readonly latestMs: number
  /** How long the agreed time has advanced in step with this node's monotonic clock. */
  readonly steadyMs: number
  /** Whether `steadyMs` is measured from a jump rather than from the first reading. */
  readonly hasJumped: boolean
}

/** The agreed time, or a description of the clocks that are skewed or unreachable. */
export type ClusterTime = MajorityTime | { readonly disagreement: string }

interface Steady {
  readonly offset: ClockOffset
  /** Monotonic time at which `offset` was read. */
  readonly readMs: number
  /** Monotonic time at which the steady period started. */
  readonly sinceMs: number
  readonly hasJumped: boolean
}

/** Returns the node's wall-clock time, in milliseconds since the epoch. */
const TIME = defineRpc<undefined, number>('/myelin.Retention/Time')
/** How long a reading is cached and shared by all contexts. */
const AGREEMENT_VALID_MS = 5000
const DISAGREEMENT_VALID_MS = 1000

/** Reads the wall clocks of all nodes on demand, so that no single clock determines the age of events. */
export class ClusterClock {
  readonly method: GrpcMethod
  #steady: Steady | undefined
  #disagreement: string | undefined
  /** Monotonic time at which the cached reading expires. */
  #validUntilMs = Number.NEGATIVE_INFINITY
  readonly #reading = new SingleFlight()
  #outliers = ''

  constructor(private readonly options: ClusterDeps) {
    this.method = rpcHandler(TIME, () => options.clock.now())
  }

  /** Returns the cluster time from a reading that may be a few seconds old. */
  async recent(): Promise<ClusterTime> {
    if (this.options.clock.monotonicMs() >= this.#validUntilMs) await this.#read()
    return this.#time()
  }

  /** Reads the cluster time anew. A cached reading may be wrong, because the monotonic clock stops while the machine is suspended. */
  async fresh(): Promise<ClusterTime> {
    await this.#reading.current
    await this.#read()
    return this.#time()
  }

  #time(): ClusterTime {
    if (this.#disagreement !== undefined) return { disagreement: this.#disagreement }
    const { offset, readMs, sinceMs, hasJumped } = this.#steady!
    const nowMs = this.options.clock.monotonicMs()
    // The monotonic clock may run at another rate than the wall clocks, so the bounds widen as the reading ages.
    const driftMs = (nowMs - readMs) * SLEW_RATE_MAX
    return {
      earliestMs: Math.floor(nowMs + offset.minMs - driftMs),
      latestMs: Math.ceil(nowMs + offset.maxMs + driftMs),
      steadyMs: nowMs - sinceMs,
      hasJumped
    }
  }

  #read(): Promise<void> {
    return this.#reading.run(() => this.#readAll())
  }

  async #readAll(): Promise<void> {
    const { node: self, metadata, connected, clock } = this.options
    const { nodes } = metadata()
    // A standalone node has no peers, although after a rename its own record looks like a peer's. Also skip dead nodes that are being
    // removed, because their removal may itself be waiting for events to be deleted.
    const peers = nodes.filter(
      ({ name, leaving }) =>
        nodes.length > 1 && name !== self && (leaving === undefined || connected().includes(name))
    )
    const others = await Promise.all(
      peers.map(async ({ name: node }) => ({ node, offset: await this.#measure(node) }))
    )
    const beforeMs = clock.monotonicMs()
    const own = this.#offsetOf(clock.now(), beforeMs)
    const readings = [{ node: self, offset: own }, ...others]
    const offset = majorityClockOffset(readings)
    const nowMs = clock.monotonicMs()
    this.#validUntilMs = nowMs + (offset === undefined ? DISAGREEMENT_VALID_MS : AGREEMENT_VALID_MS)
    this.#disagreement =
      offset === undefined ? `as seen from ${self}, ${describeClocks(readings, own)}` : undefined
    if (offset === undefined) return
    const steady = this.#steady ?? { offset, readMs: nowMs, sinceMs: nowMs, hasJumped: false }
    this.#steady = hasClockJumped(steady.offset, offset, nowMs - steady.readMs)
      ? { offset, readMs: nowMs, sinceMs: nowMs, hasJumped: true }
      : { ...steady, offset, readMs: nowMs }
    this.#warnOnSkew(readings, offset)
  }

  async #measure(node: string): Promise<ClockOffset | undefined> {
    const { rpc, clock, connected } = this.options
    if (!connected().includes(node)) return undefined
    const sentMs = clock.monotonicMs()
    try {
      const wallMs = await rpc.call(node, TIME, undefined)
      return Number.isFinite(wallMs) ? this.#offsetOf(wallMs, sentMs) : undefined
    } catch {
      // The node is down, or its release lacks this RPC. The caller reports a problem if no majority remains.
      return undefined
    }
  }

  /**
   * Returns the offset of `wallMs` from the monotonic clock. `wallMs` was read between the monotonic time `beforeMs` and now, and was
   * truncated to whole milliseconds.
   */
  #offsetOf(wallMs: number, beforeMs: number): ClockOffset {
    return { minMs: wallMs - this.options.clock.monotonicMs(), maxMs: wallMs + 1 - beforeMs }
  }

  #warnOnSkew(readings: readonly ClockReading[], agreed: ClockOffset): void {
    const responded = readings.filter(({ offset }) => offset !== undefined)
    const clocks = describeClocks(responded, agreed)
    if (clocks !== '' && clocks !== this.#outliers)
      this.options.log.warn(
        { clocks },
        'clock skew detected; deletion by age ignores the skewed clocks until you correct them'
      )
    this.#outliers = clocks
  }
}
