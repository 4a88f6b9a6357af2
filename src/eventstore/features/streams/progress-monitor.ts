import { isDeepStrictEqual } from 'node:util'
import { DelayedTask } from '../../../kernel/index.js'
import type { ApiServices, LeaderTask } from '../../core/feature.js'
import type { DeliveryManager } from './delivery-manager.js'
import { sampleIntervalMs } from './stream-options.js'
import {
  type SegmentProgress,
  STALL_FEATURE_VERSION,
  STALLS_MAX,
  type StreamRecord
} from './stream-record.js'
import type { StreamProgress } from './stream-summary.js'

/** A stream's progress at one time. Times are in milliseconds since the epoch. */
interface Sample {
  readonly atMs: number
  readonly lastToken: number
  readonly positions: readonly number[]
  /** The lowest of the positions. */
  readonly position: number
  /** Whether the stream had no client, although it was not paused. */
  readonly isAbandoned: boolean
  readonly isPaused: boolean
  /** Creating, resetting and resizing count as advancing. */
  advancedAtMs: number | undefined
  /** The timestamp of the event after `position`, once it has been read. */
  oldestMs: number | undefined
}

/**
 * Samples the progress of a context's streams on the leader. A stall or a lack of clients that lasts for two samples is written to the log,
 * so that neither a reconnecting client nor a new leader restarts the timeouts.
 */
export class ProgressMonitor {
  /** The latest samples, by generation. */
  #samples = new Map<number, Sample>()

  constructor(
    private readonly store: ApiServices,
    private readonly deliveries: DeliveryManager,
    readonly isPaused: (record: StreamRecord) => boolean
  ) {}

  /** Starts sampling. It stops while the context has no streams, until `wake` is called. */
  lead(): LeaderTask & { wake(): void } {
    const { state, options } = this.deliveries
    const wake = () => {
      if (state.current.records.size > 0) task.schedule(sampleIntervalMs(options))
    }
    const sampleAll = () => {
      const records = [...state.current.records.values()]
      this.#samples = new Map(records.map(record => [record.generation, this.#sample(record)]))
      void this.#readTimestamps()
      wake()
    }
    const task = new DelayedTask(this.store.options.clock, sampleAll)
    this.#samples.clear()
    sampleAll()
    // What happened under the previous leader is unknown.
    for (const sample of this.#samples.values()) sample.advancedAtMs = undefined
    return { wake, stop: () => task.stop() }
  }

  /** Returns a stream's progress. Its times are as precise as the sample interval. */
  progressOf(record: StreamRecord): StreamProgress {
    const nowMs = this.store.options.clock.now()
    const position = Math.min(...this.deliveries.positionsOf(record))
    const lag = this.lagAfter(position)
    const sample = this.#samples.get(record.generation)
    const hasAdvanced = sample !== undefined && position > sample.position
    const stalledAtMs = Object.values(record.stalls ?? {})
      .map(({ sinceMs }) => sinceMs)
      .sort((a, b) => a - b)[0]
    const advancedAtMs = hasAdvanced ? nowMs : (sample?.advancedAtMs ?? stalledAtMs)
    const oldestMs = lag === 0 ? nowMs : sample?.oldestMs
    const isPaused = this.isPaused(record)
    return {
      lag,
      ...(oldestMs !== undefined && { lagMs: Math.max(0, (hasAdvanced ? sample.atMs : nowMs) - oldestMs) }),
      ...(advancedAtMs !== undefined && { advancedAtMs }),
      isStalled: lag > 0 && !isPaused && this.isOverdue(stalledAtMs),
      isPaused
    }
  }

  /** Returns whether the stall timeout has passed since a time. Returns false for 0, which means never. */
  isOverdue(sinceMs = 0): boolean {
    return sinceMs !== 0 && this.store.options.clock.now() - sinceMs >= this.deliveries.options.stallMs
  }

  /** Returns the number of stored events after a token. */
  lagAfter(token: number): number {
    return Math.max(0, this.store.lastToken() - Math.max(token, this.store.firstToken() - 1))
  }

  #sample(record: StreamRecord): Sample {
    const atMs = this.store.options.clock.now()
    const previous = this.#samples.get(record.generation)
    const positions = this.deliveries.positionsOf(record)
    const position = Math.min(...positions)
    const isPaused = this.isPaused(record)
    const knownMs =
      previous?.position === position && position < previous.lastToken ? previous.oldestMs : undefined
    const sample = {
      atMs,
      lastToken: this.store.lastToken(),
      positions,
      position,
      isPaused,
      isAbandoned: !isPaused && !this.deliveries.get(record.id)?.clients,
      advancedAtMs: previous === undefined || position > previous.position ? atMs : previous.advancedAtMs,
      oldestMs: this.lagAfter(position) === 0 ? atMs : knownMs
    }
    if (previous !== undefined && this.store.featureVersion >= STALL_FEATURE_VERSION)
      this.#compare(record, previous, sample)
    return sample
  }

  #compare(record: StreamRecord, previous: Sample, sample: Sample): void {
    const { id, abandonedSinceMs: storedMs = 0 } = record
    const progress = previous.isPaused || sample.isPaused ? [] : this.#changedStalls(record, previous, sample)
    const abandonedSinceMs = previous.isAbandoned && sample.isAbandoned ? storedMs || previous.atMs : 0
    if (progress.length > 0 || abandonedSinceMs !== storedMs)
      // After a failure, the next sample proposes the same.
      this.deliveries
        .propose({ kind: 'progress', id, progress, abandonedSinceMs })
        .catch(() => this.deliveries.counts.failedWrites++)
    const delivery = this.deliveries.get(id)
    for (const lease of delivery?.leases.values() ?? []) if (lease.isRetrying) delivery!.recall(lease)
  }

  /** Finds the segments that had work at the previous sample and have not advanced. Returns the stalls that no lease can report. */
  #changedStalls(record: StreamRecord, previous: Sample, { positions }: Sample): SegmentProgress[] {
    const { generation, stalls = {} } = record
    const progress: SegmentProgress[] = []
    let room = STALLS_MAX - Object.keys(stalls).length
    for (let segment = 0; segment < positions.length; segment++) {
      const position = positions[segment]!
      if (position > previous.positions[segment]! || position >= previous.lastToken) continue
      if (stalls[segment] === undefined && room-- <= 0) continue
      if (!this.#examineLease(record, segment, previous.atMs) && stalls[segment] === undefined)
        progress.push({ generation, segment, position, stall: { sinceMs: previous.atMs } })
    }
    return progress
  }

  /** Records the suspect of a stalled segment, and starts to narrow down its batch. Returns false if it has no suspect. */
  #examineLease(record: StreamRecord, segment: number, sinceMs: number): boolean {
    const delivery = this.deliveries.get(record.id)
    const lease = delivery?.leaseOf(record, segment)
    const suspect = lease?.suspect
    if (!delivery || !lease || !suspect) return false
    lease.knownSuspect = suspect
    if (!isDeepStrictEqual(suspect, record.stalls?.[segment]?.suspect))
      delivery.progress.reportStall(lease, undefined, sinceMs)
    if (!suspect.isIsolated) delivery.recall(lease)
    return true
  }

  async #readTimestamps(): Promise<void> {
    const behind = [...this.#samples.values()].filter(({ oldestMs }) => oldestMs === undefined)
    if (behind.length === 0) return
    const timestamps = await this.store.timestamps.read(behind.map(({ position }) => position + 1))
    for (const sample of behind) sample.oldestMs = timestamps.get(sample.position + 1)
  }
}
