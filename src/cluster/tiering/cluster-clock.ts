import { SingleFlight } from '../../kernel/index.js'
import { defineRpc, rpcHandler } from '../../peers/index.js'
import type { GrpcMethod } from '../../wire/grpc/index.js'
import {
  agreedOffset,
  type ClockOffset,
  type ClockReading,
  describeClocks,
  hasJumped
} from './clock-quorum.js'
import type { RetentionOptions } from './retention-options.js'

/** The time by the clocks of a majority of the nodes. */
export interface AgreedTime {
  /** Bounds of the present, in milliseconds since the epoch. */
  readonly earliestMs: number
  readonly latestMs: number
  /** For how long this node has seen that time advance with its monotonic clock. */
  readonly steadyMs: number
  /** `steadyMs` counts from a jump, and not from the first reading. */
  readonly hasJumped: boolean
}

/** `disagreement`: which clocks differ or are missing. */
export type ClusterTime = AgreedTime | { readonly disagreement: string }

interface Steady {
  readonly offset: ClockOffset
  /** Monotonic. */
  readonly sinceMs: number
  readonly hasJumped: boolean
}

/** Returns the node's wall-clock time, in milliseconds since the epoch. */
const TIME = defineRpc<undefined, number>('/myelin.Retention/Time')
/** For how long all contexts share one reading. */
const AGREEMENT_VALID_MS = 5000
const DISAGREEMENT_VALID_MS = 1000

/** Reads the wall clocks of all nodes of the cluster, so that no single one decides the age of events. It has no timer. */
export class ClusterClock {
  readonly method: GrpcMethod
  #steady: Steady | undefined
  #disagreement: string | undefined
  /** Monotonic. */
  #validUntilMs = Number.NEGATIVE_INFINITY
  readonly #reading = new SingleFlight()
  #outliers = ''

  constructor(
    private readonly options: Pick<
      RetentionOptions,
      'node' | 'metadata' | 'connected' | 'rpc' | 'clock' | 'log'
    >
  ) {
    this.method = rpcHandler(TIME, () => options.clock.now())
  }

  /** By a reading that may be a few seconds old. */
  async recent(): Promise<ClusterTime> {
    if (this.options.clock.monotonicMs() >= this.#validUntilMs) await this.#read()
    return this.#time()
  }

  /** By a reading that begins after this call. The monotonic clock may have stood still since an earlier one, in a suspended machine. */
  async fresh(): Promise<ClusterTime> {
    await this.#reading.current
    await this.#read()
    return this.#time()
  }

  #time(): ClusterTime {
    if (this.#disagreement !== undefined) return { disagreement: this.#disagreement }
    const { offset, sinceMs, hasJumped } = this.#steady!
    const nowMs = this.options.clock.monotonicMs()
    return {
      earliestMs: Math.floor(nowMs + offset.minMs),
      latestMs: Math.ceil(nowMs + offset.maxMs),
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
    // A lone node may have been renamed. The removal of a dead node may wait for the deletion of events that only it had.
    const peers = nodes.filter(
      ({ name, leaving }) =>
        nodes.length > 1 && name !== self && (leaving === undefined || connected().includes(name))
    )
    const others = await Promise.all(
      peers.map(async ({ name: node }) => ({ node, offset: await this.#ask(node) }))
    )
    const beforeMs = clock.monotonicMs()
    const own = this.#offsetOf(clock.now(), beforeMs)
    const readings = [{ node: self, offset: own }, ...others]
    const offset = agreedOffset(readings)
    const nowMs = clock.monotonicMs()
    this.#validUntilMs = nowMs + (offset === undefined ? DISAGREEMENT_VALID_MS : AGREEMENT_VALID_MS)
    this.#disagreement =
      offset === undefined ? `seen from ${self}, ${describeClocks(readings, own)}` : undefined
    if (offset === undefined) return
    const steady = this.#steady ?? { offset, sinceMs: nowMs, hasJumped: false }
    this.#steady = hasJumped(steady.offset, offset)
      ? { offset, sinceMs: nowMs, hasJumped: true }
      : { ...steady, offset }
    this.#warnOfOutliers(readings, offset)
  }

  async #ask(node: string): Promise<ClockOffset | undefined> {
    const { rpc, clock, connected } = this.options
    if (!connected().includes(node)) return undefined
    const sentMs = clock.monotonicMs()
    try {
      const wallMs = await rpc.call(node, TIME, undefined)
      return Number.isFinite(wallMs) ? this.#offsetOf(wallMs, sentMs) : undefined
    } catch {
      // The node is down, or runs a release without this call. The caller reports it if no majority is left.
      return undefined
    }
  }

  /** For a wall clock that was read between the monotonic `beforeMs` and now, and cut to whole milliseconds. */
  #offsetOf(wallMs: number, beforeMs: number): ClockOffset {
    return { minMs: wallMs - this.options.clock.monotonicMs(), maxMs: wallMs + 1 - beforeMs }
  }

  #warnOfOutliers(readings: readonly ClockReading[], agreed: ClockOffset): void {
    const answered = readings.filter(({ offset }) => offset !== undefined)
    const clocks = describeClocks(answered, agreed)
    if (clocks !== '' && clocks !== this.#outliers)
      this.options.log.warn(
        { clocks },
        'a clock differs from those of most nodes: deletion by age ignores it, but it should be corrected'
      )
    this.#outliers = clocks
  }
}
