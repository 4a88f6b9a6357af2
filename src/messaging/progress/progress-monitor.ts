import type { ProcessorProgress } from '../../api/index.js'
import { batched, Mutex, SingleFlight, type Timer, withTimeout } from '../../kernel/index.js'
import type { ConnectedClient } from '../clients/client-registry.js'
import type { MessagingComponents } from '../components.js'
import type { EventProcessors } from '../processor/event-processors.js'
import { type ProcessorIdentity, processorKey } from '../processor/processor-identity.js'
import type { ProcessorReport } from '../processor/processor-reports.js'
import type { ProcessorInstance, ProcessorStatus } from '../processor/processor-status.js'
import type { SegmentStatus } from '../processor/segments.js'
import { eventNamesFor } from '../rules.js'
import type { AbsentProcessor, AbsentProcessors } from './absent-processors.js'
import type { OpenStreams } from './open-streams.js'
import { mayHaveHandledOnlyEvent, positionOfToken } from './processor-position.js'
import type { ProgressSources } from './progress-sources.js'

export interface ProgressMonitorDeps extends MessagingComponents {
  readonly processors: EventProcessors
  readonly sources: ProgressSources
  readonly absent: AbsentProcessors
}

/** The latest measurement of a streaming event processor. */
export interface ProcessorSample extends ProcessorIdentity {
  readonly progress: ProcessorProgress
  readonly head: number
  readonly isFiltered: boolean
  /** The position of the slowest segment, or its last known one while segments are unclaimed. */
  readonly position: number | undefined
  /** The monotonic time since which it has had work at that position. */
  readonly waitingSinceMs: number | undefined
  readonly takenAtMs: number
  /** Whether `position` goes back to a measurement of all segments. */
  readonly isKnown: boolean
  /** The instances that have leftovers, by their client's stream id. */
  readonly withLeftovers: ReadonlyMap<string, ProcessorInstance>
}

type Gathered = Awaited<ReturnType<EventProcessors['gather']>>

export const INTERVAL_MS = 5000
const MEASURE_WAIT_MS = 500
/** How long a stall or a mismatch must last to be reported. Deployments and rebalancing cause shorter ones. */
export const GRACE_MS = 60_000
/** A stall is still reported for this long after its processor has disappeared, because reconnecting does not cure it. */
const STALL_AGE_MS_MAX = 15_000
/** Nor does restarting, so a sample outlasts the longest pause of a crash loop in Kubernetes, which is five minutes. */
const SAMPLE_AGE_MS_MAX = 10 * 60_000
/** Above this count, a processor's sample is dropped as soon as it stops reporting. That bounds the memory if clients keep changing names. */
const SAMPLES_MAX = 10_000

/** Measures the progress of all event processors in the cluster. Every node does so, so that a failover does not restart the clock of a stall. */
export class ProgressMonitor {
  readonly #samples = new Map<string, ProcessorSample>()
  #timer: Timer | undefined
  #latest: Gathered | undefined
  readonly #measureLatest = batched(new Mutex(), () => this.#measureAll(this.#latest!))

  constructor(private readonly deps: ProgressMonitorDeps) {}

  start(): void {
    const measuring = new SingleFlight<unknown>()
    this.#timer = this.deps.clock.every(INTERVAL_MS, () => void measuring.run(() => this.measure()))
  }

  stop(): void {
    this.#timer?.cancel()
  }

  sampleOf(processor: ProcessorIdentity): ProcessorSample | undefined {
    return this.#samples.get(processorKey(processor))
  }

  stalled(): ProcessorSample[] {
    const cutoffMs = this.deps.clock.monotonicMs() - STALL_AGE_MS_MAX
    return [...this.#samples.values()].filter(
      ({ progress, takenAtMs }) => progress.isStalled && takenAtMs >= cutoffMs
    )
  }

  /** Returns the processors that have or may have work, and have had no instance for a minute. */
  abandoned(): AbsentProcessor[] {
    const cutoffMs = this.deps.clock.monotonicMs() - GRACE_MS
    return this.deps.absent.list().filter(({ lag, sinceMs }) => lag !== 0 && sinceMs <= cutoffMs)
  }

  /** Returns the reports of this node's clients, without the leftovers that the latest sample has found. */
  *localReports(): Iterable<ProcessorReport> {
    for (const report of this.deps.processors.localReports()) {
      const { client, info } = report
      const { processorName: name, tokenStoreIdentifier } = info
      const sample = this.sampleOf({ context: client.context, name, tokenStoreIdentifier })
      const instance = sample?.withLeftovers.get(client.streamId)
      yield instance === undefined
        ? report
        : { ...report, info: { ...info, error: instance.isInError, segmentStatus: [...instance.segments] } }
    }
  }

  /** Like `EventProcessors.gather`, and also renews the samples. If that takes long, it returns while they are still the previous ones. */
  async measure(): Promise<Gathered> {
    const gathered = await this.deps.processors.gather()
    this.#latest = gathered
    await withTimeout({ clock: this.deps.clock, timeoutMs: MEASURE_WAIT_MS }, () =>
      this.#measureLatest(undefined)
    )
    return gathered
  }

  async #measureAll({ statuses, silent }: Gathered): Promise<void> {
    await this.deps.scheduler.call(() => this.#expire(statuses))
    const streaming = statuses.filter(({ isStreaming }) => isStreaming)
    if (streaming.length > 0) await this.#measureRunning(streaming, silent)
    // The clients of a silent node may run any processor.
    if (silent.length > 0) return
    await this.deps.absent.observe(streaming, status => {
      const sample = this.sampleOf(status)
      return sample && { ...sample, position: sample.progress.nextToken ?? sample.head }
    })
  }

  async #measureRunning(statuses: readonly ProcessorStatus[], silent: readonly string[]): Promise<void> {
    const { sources, scheduler } = this.deps
    const byContext = Map.groupBy(statuses, ({ context }) => context)
    const open = await sources.streams()
    const isPartial = silent.length + open.silent.length > 0
    // A context that cannot be read has findings of its own.
    await Promise.allSettled(
      [...byContext].map(([context, some]) =>
        scheduler.call(() => this.#measureContext(context, some, open.streams, isPartial), context)
      )
    )
  }

  /** `isPartial` means that a node did not respond, so reports and streams may be missing. */
  async #measureContext(
    context: string,
    statuses: readonly ProcessorStatus[],
    streams: OpenStreams,
    isPartial: boolean
  ): Promise<void> {
    const { sources, clock, scheduler } = this.deps
    const readings = statuses.map(status => this.#read(status, streams))
    const lookups = readings.map(({ position = 0, events }) => ({ position, events }))
    const { head, found } = await sources.read({ context, isLinearizable: false, lookups })
    await scheduler.forEach(context, statuses.entries(), ([i, status]) => {
      const { position, isKnown, isFiltered, isIdle, needsAllNodes } = readings[i]!
      const { name, tokenStoreIdentifier, instances } = status
      const previous = this.sampleOf(status)
      const next = isIdle ? { position: head, timestampMs: undefined } : found[i]!
      const lag = head - next.position
      const isPaused = !instances.some(({ isRunning, isInError }) => isRunning || isInError)
      const isUncertain = (isPartial && needsAllNodes) || mayHaveHandledOnlyEvent(readings[i]!, head)
      const hasMoved = previous?.position !== undefined && position !== previous.position
      const takenAtMs = clock.monotonicMs()
      const sinceMs = hasMoved ? takenAtMs : (previous?.waitingSinceMs ?? takenAtMs)
      const waitingSinceMs = lag > 0 && !isPaused && !isUncertain ? sinceMs : undefined
      const ageMs = next.timestampMs === undefined ? undefined : Math.max(0, clock.now() - next.timestampMs)
      // A processor that reads several contexts reports the sum of its positions.
      const isBeyondHead = position! > head && !isIdle
      const progress = {
        ...(isKnown &&
          !isBeyondHead &&
          !isUncertain && {
            lag,
            lagMs: lag === 0 ? 0 : ageMs,
            nextToken: lag === 0 ? undefined : next.position
          }),
        advancedAtMs: hasMoved ? clock.now() : previous?.progress.advancedAtMs,
        isStalled: waitingSinceMs !== undefined && takenAtMs - waitingSinceMs >= GRACE_MS
      }
      this.#samples.set(processorKey(status), {
        context,
        name,
        tokenStoreIdentifier,
        progress,
        head,
        isFiltered,
        position,
        waitingSinceMs,
        takenAtMs,
        isKnown,
        withLeftovers: new Map(
          instances.filter(one => one.hasLeftovers).map(one => [one.client.streamId, one])
        )
      })
    })
  }

  #read(status: ProcessorStatus, streams: OpenStreams) {
    const { context, name, instances } = status
    const expected = eventNamesFor(this.deps.served.rules(context), name)
    const reported = this.deps.sources.positionOf(status, streams, expected)
    const { isComplete, isFiltered, readsExpectedEvents, position: claimed } = reported
    // A pooled processor releases a failing segment between attempts. The others go on, which must not look like progress.
    const previous = this.sampleOf(status)
    const position = isComplete ? claimed : (previous?.position ?? claimed)
    const isKnown = isComplete || previous?.isKnown === true
    const clients = instances.flatMap(({ client, segments }) => (segments.length > 0 ? client : []))
    // Without its event names, a DCB reader is idle if a stream of its client has sent nothing beyond its position. That stream could be
    // another processor's, so this can miss a stall, and is not good enough for queries.
    const isAtEndOfStream = (client: ConnectedClient) =>
      isFiltered && !readsExpectedEvents && streams.dcbOf(client)?.positions.has(position!)
    // An application may report here a processor that reads another context.
    const isIdleElsewhere = (client: ConnectedClient) =>
      streams.classicOf(client).some(stream => stream.context !== context && stream.position === position)
    const isIdle = isComplete && (clients.some(isAtEndOfStream) || clients.some(isIdleElsewhere))
    // A classic stream that was not polled may be holding back blacklisted events.
    const hasKnownStreams = readsExpectedEvents || clients.every(client => streams.isClassicReader(client))
    const needsAllNodes = !isComplete || !(isIdle || hasKnownStreams)
    return {
      position,
      isKnown,
      isFiltered,
      isIdle,
      needsAllNodes,
      events: readsExpectedEvents ? expected : []
    }
  }

  #expire(statuses: readonly ProcessorStatus[]): void {
    const cutoffMs = this.deps.clock.monotonicMs() - SAMPLE_AGE_MS_MAX
    const current = this.#samples.size > SAMPLES_MAX ? new Set(statuses.map(processorKey)) : undefined
    for (const [key, { takenAtMs }] of this.#samples)
      if (takenAtMs < cutoffMs || current?.has(key) === false) this.#samples.delete(key)
  }
}

/** Returns how many events one segment of a processor is behind, if that is known. */
export function segmentLag(sample: ProcessorSample | undefined, segment: SegmentStatus): number | undefined {
  if (sample?.progress.lag === undefined) return undefined
  return Math.max(
    0,
    Math.min(sample.progress.lag, sample.head - positionOfToken(segment.tokenPosition, sample.isFiltered))
  )
}
