import { type Clock, DelayedTask } from '../../../kernel/index.js'
import type { NextAttempt, RunningAttempt } from '../../../wire/generated/stream-control.js'
import { readKeyHash } from './event-partitioner.js'
import { FeedReader, type FeedReaderDeps } from './feed-reader.js'
import type { Lease } from './lease.js'
import { ParkedQueue } from './parked-queue.js'
import type { ProgressWriter, ProgressWriterDeps } from './progress-writer.js'
import { PARKED_ERROR_BYTES_MAX, retainedText } from './retained-text.js'
import { sampleIntervalMs } from './stream-options.js'
import {
  RETRY_FEATURE_VERSION,
  type RetryOutcome,
  STALLS_MAX,
  type StreamRecord,
  withProgress
} from './stream-record.js'
import type { EventLabel, ParkedEvent } from './stream-summary.js'

export type RetrySchedulerDeps = FeedReaderDeps &
  ProgressWriterDeps & {
    /** Returns how many more events a stream may park. It is negative if failed events have exceeded the limit. */
    roomOf(id: string): number
  }

/** The stream whose parked events a `RetryScheduler` looks after. */
interface RetryingStream {
  readonly id: string
  readonly leases: ReadonlyMap<number, Lease>
  readonly progress: ProgressWriter
  revoke(lease: Lease): void
  reconcile(): void
}

const DELAY_MS_MAX = 7 * 24 * 3_600_000

/** Parks the events that have to wait, and hands each to the lease of its segment when it is due (ADR 77). It runs on the leader. */
export class RetryScheduler {
  /** When the next event that is not due yet will be, as of the latest `assign`. */
  nextDueMs = Number.POSITIVE_INFINITY
  readonly #clock: Pick<Clock, 'now'>
  readonly #nextCheck: DelayedTask
  /** The id of the client that last reported each running event, by token. */
  readonly #runners = new Map<number, string>()

  constructor(
    private readonly deps: RetrySchedulerDeps,
    private readonly stream: RetryingStream
  ) {
    const { clock } = deps.store.options
    this.#clock = deps.options.scheduleClock ?? clock
    this.#nextCheck = new DelayedTask(clock, () => stream.reconcile())
  }

  /** The stream's parked events, including the changes that are not stored yet. */
  get parked(): readonly ParkedEvent[] {
    const record = this.#record
    const changes = this.stream.progress.pending.filter(({ parked, retry }) => parked ?? retry)
    return (record && changes.length > 0 ? withProgress(record, changes) : record)?.parked ?? []
  }

  get queue(): ParkedQueue {
    return new ParkedQueue({ parked: this.parked, positions: this.#record?.positions ?? [] })
  }

  get room(): number {
    return this.deps.roomOf(this.stream.id)
  }

  get #record(): StreamRecord | undefined {
    return this.deps.state.current.records.get(this.stream.id)
  }

  /** Gives each lease its next event to retry, interrupts a retry that an operator has called off, and lets stopped leases go on. */
  assign(): void {
    const { queue } = this
    const nowMs = this.#clock.now()
    const due = new Map<number, ParkedEvent>()
    for (const token of this.#runners.keys()) if (!queue.get(token)?.isRunning) this.#runners.delete(token)
    this.nextDueMs = Number.POSITIVE_INFINITY
    for (const event of queue.candidates()) {
      const { retryAtMs = 0 } = event
      const segment = queue.segmentOf(event)
      if (retryAtMs > nowMs) this.nextDueMs = Math.min(this.nextDueMs, retryAtMs)
      // The one that has been due longest goes first, or events that keep failing could starve the others.
      else if (isDueEarlier(event, due.get(segment)) && this.#mayRetry(segment, event))
        due.set(segment, event)
    }
    let room: number | undefined
    for (const lease of this.stream.leases.values()) {
      const { segment, stoppedAt } = lease
      const event = due.get(segment)
      if (!lease.isRetrying)
        lease.retry = event && (lease.retry?.token === event.token ? lease.retry : retryOf(event))
      else if (!queue.get(lease.retry!.token)?.isRetrying) this.stream.revoke(lease)
      if (stoppedAt === undefined) continue
      room ??= this.room
      if (queue.treatmentOf(stoppedAt.token, stoppedAt.keyHash, segment, room) !== 'stop')
        lease.stoppedAt = undefined
    }
    // The wall clock can jump, and other streams can make room.
    const delayMs = Math.min(this.nextDueMs - nowMs, sampleIntervalMs(this.deps.options))
    if (queue.size > 0) this.#nextCheck.reschedule(delayMs)
  }

  /** Parks an event that has not failed, because an earlier one of its sequence key is parked. */
  parkBehind(lease: Lease, label: EventLabel, keyHash: number): void {
    const { segment } = lease
    const event = { ...label, segment, attempts: 0, error: '', parkedAtMs: this.#clock.now(), keyHash }
    this.stream.progress.reportParked(lease, { ...event, isRetrying: true })
  }

  /**
   * Parks the event on which a lease has failed, or is still working if `error` is empty, and revokes the lease, so that its client drops the
   * later events. Resolves with false if that is not possible. The client then holds on to the event.
   */
  async parkSuspect(lease: Lease, error: string, next: NextAttempt): Promise<boolean> {
    const { suspect, segment, consumer } = lease
    const record = this.#record
    if (!record || !suspect?.isIsolated || this.deps.store.featureVersion < RETRY_FEATURE_VERSION)
      return false
    const { token, type, id, attempts } = suspect
    const read = () => new FeedReader(this.deps).read(token, undefined)
    const requester = { context: this.deps.store.name, caller: consumer.caller, memory: consumer.memory }
    const keyHash = await readKeyHash(record.definition, this.deps.options.selector, token, read, requester)
    const isCurrent = this.stream.leases.get(segment) === lease && lease.suspect?.token === token
    const isRunning = error === ''
    const isErased = !isRunning && token <= lease.sentBeforeErasureToken
    // Only failed events may exceed the limit, because that stops the stream.
    const isFull = this.room <= (isRunning ? 0 : -STALLS_MAX)
    if (keyHash === undefined || !isCurrent || isErased || isFull || this.#isResetSince(lease)) return false
    if (isRunning) this.#runners.set(token, consumer.clientId)
    const schedule = this.#scheduleOf(next, isRunning)
    this.stream.progress.reportParked(lease, {
      ...{ token, type, id, segment, attempts, keyHash, ...schedule },
      error: retainedText(error, PARKED_ERROR_BYTES_MAX),
      parkedAtMs: this.#clock.now(),
      isRetrying: schedule.retryAtMs !== undefined
    })
    this.stream.progress.report(lease, token, '')
    this.stream.revoke(lease)
    return true
  }

  /** Sets when a running event is delivered again. Any other event is left as it is. */
  rescheduleRunning({ token, afterMs }: RunningAttempt, clientId: string): void {
    const { queue } = this
    const event = queue.get(token)
    if (!event?.isRunning) return
    // A client repeats the report of an attempt's end. That must neither cost the event its turn, nor end a later attempt of another client.
    const isDue = (event.retryAtMs ?? 0) <= this.#clock.now()
    if (afterMs <= 0 && (isDue || (this.#runners.get(token) ?? clientId) !== clientId)) return
    this.#runners.set(token, clientId)
    const { attempts, stopsSegment = false } = event
    const schedule = this.#scheduleOf({ afterMs, stopsSegment }, true)
    const place = { generation: this.#record!.generation, segment: queue.segmentOf(event) }
    this.stream.progress.reportRetry(place, token, {
      kind: 'failed',
      error: event.error,
      attempts,
      ...schedule
    })
    this.stream.reconcile()
  }

  /** Returns the outcome of a retry whose lease has ended without an acknowledgement. */
  failureOf({ retry, consumer }: Lease, isReturned: boolean): RetryOutcome {
    const { token, error, attempts, next, isRunning = false } = retry!
    const event = this.queue.get(token)
    if (event?.keyHash === undefined) return { kind: 'failed', error }
    if (isRunning) this.#runners.set(token, consumer.clientId)
    if (next !== undefined)
      return {
        kind: 'failed',
        error,
        attempts: attempts + Number(!isRunning),
        ...this.#scheduleOf(next, isRunning)
      }
    // This attempt does not count. But the event may have crashed its client, and then others get their turn first.
    const isInnocent = isReturned && error === undefined
    const retryAtMs = this.#clock.now() + (isInnocent ? 0 : sampleIntervalMs(this.deps.options))
    return {
      kind: 'failed',
      error,
      attempts,
      retryAtMs,
      stopsSegment: event.stopsSegment,
      isRunning: event.isRunning
    }
  }

  stop(): void {
    this.#nextCheck.stop()
  }

  /** A reset decides anew which events are delivered. Any other new generation continues the work of the lease. */
  #isResetSince({ generation }: Lease): boolean {
    const record = this.#record
    if (record?.generation === generation) return false
    return !record?.earlier.some(old => old.generation === generation && old.handled === 'skip')
  }

  #scheduleOf({ afterMs, stopsSegment }: NextAttempt, isRunning: boolean) {
    return {
      ...(afterMs !== undefined && {
        retryAtMs: this.#clock.now() + Math.min(Math.max(afterMs, 0), DELAY_MS_MAX)
      }),
      ...(stopsSegment && { stopsSegment }),
      ...(isRunning && afterMs !== undefined && { isRunning })
    }
  }

  /**
   * An event that its segment has yet to pass would be delivered twice. And each failed retry ends the lease, so a lease reads new events
   * first, or events that keep failing could starve them. A running event takes no time, and its client keeps the outcome only for a while.
   */
  #mayRetry(segment: number, { token, keyHash, isRunning }: ParkedEvent): boolean {
    const lease = this.stream.leases.get(segment)
    if (lease === undefined || keyHash === undefined) return true
    if (lease.awaitsSeek || token >= lease.nextToken) return false
    return isRunning || lease.hasRead || lease.nextToken > this.deps.store.lastToken()
  }
}

function isDueEarlier(event: ParkedEvent, other: ParkedEvent | undefined): boolean {
  if (other === undefined) return true
  if (event.isRunning !== other.isRunning) return event.isRunning === true
  return (event.retryAtMs ?? 0) < (other.retryAtMs ?? 0)
}

function retryOf({ token, attempts }: ParkedEvent): Lease['retry'] {
  return { token, attempts }
}
