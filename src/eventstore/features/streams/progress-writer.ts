import { DelayedTask } from '../../../kernel/index.js'
import type { ApiServices } from '../../core/feature.js'
import type { Lease } from './lease.js'
import { ERASED_TEXT, ErrorAllowance } from './retained-text.js'
import type { StreamOptions } from './stream-options.js'
import {
  type RetryOutcome,
  type SegmentProgress,
  STALL_FEATURE_VERSION,
  type StreamRecord
} from './stream-record.js'
import type { StreamChange } from './stream-state.js'
import type { ParkedEvent } from './stream-summary.js'

export interface ProgressWriterDeps {
  readonly store: Pick<ApiServices, 'name' | 'options' | 'featureVersion'>
  readonly options: StreamOptions
  readonly counts: { failedWrites: number }
  propose(change: StreamChange): Promise<unknown>
}

/** The stream whose progress a `ProgressWriter` stores. */
export interface ProgressSource {
  readonly id: string
  readonly leases: ReadonlyMap<number, Lease>
  readonly storedErrors: StreamRecord['errors']
  /** Called when all reported progress has been stored. */
  progressStored(): void
}

const RETRY_MS = 1000
const SKIPPED_INTERVAL_MS = 10_000

/** Stores one stream's progress with group commit. One log entry is in flight at a time, and later reports share the next entry. */
export class ProgressWriter {
  /** Progress that is not stored yet, keyed by generation and segment, or by the token of a parked event. */
  readonly #pending = new Map<string, SegmentProgress>()
  #writing: Promise<void> | undefined
  readonly #nextWrite: DelayedTask
  readonly #skippedCheck: DelayedTask
  #hasFailed = false
  #allowance: ErrorAllowance | undefined

  constructor(
    private readonly deps: ProgressWriterDeps,
    private readonly stream: ProgressSource
  ) {
    const { clock } = deps.store.options
    this.#nextWrite = new DelayedTask(clock, () => void this.#write())
    this.#skippedCheck = new DelayedTask(clock, () => this.reportSkipped())
  }

  get pending(): SegmentProgress[] {
    return [...this.#pending.values()]
  }

  report(lease: Lease, position: number, error?: string, stall?: SegmentProgress['stall']): void {
    const { generation, segment } = lease
    const key = `${generation}/${segment}`
    const earlier = this.#pending.get(key)
    lease.reportedToken = Math.max(lease.reportedToken, position)
    this.#append(key, {
      generation,
      segment,
      position: lease.reportedToken,
      error: error === undefined ? earlier?.error : this.#errorToStore(lease, error),
      stall
    })
  }

  /** Reports where a lease has started. An error without a suspect came from the client's store, which evidently works again. */
  reportSeek(lease: Lease): void {
    const { generation, segment, reportedToken: position, knownSuspect } = lease
    const error = knownSuspect === undefined ? this.#errorToStore(lease, '') : undefined
    this.#append(`${generation}/${segment}/seek`, { generation, segment, position, error, isSeek: true })
  }

  /** Keeps the reports in order, because a seek overrides those before it. */
  #append(key: string, progress: SegmentProgress): void {
    this.#pending.delete(key)
    this.#pending.set(key, progress)
    this.#scheduleWrite()
  }

  /** Reports that a lease is not getting past its suspect. */
  reportStall(lease: Lease, error?: string, sinceMs = this.deps.store.options.clock.now()): void {
    const { featureVersion } = this.deps.store
    const { suspect, processedToken } = lease
    const stall = suspect && { sinceMs, suspect }
    this.report(lease, processedToken, error, featureVersion < STALL_FEATURE_VERSION ? undefined : stall)
  }

  /** Call this before a position past the event is reported, so that no log entry has the one without the other. */
  reportParked({ generation, segment }: Lease, parked: ParkedEvent): void {
    // The outcome of an earlier retry would be applied to it.
    this.#pending.delete(`${parked.token}`)
    this.#append(`${parked.token}/parked`, { generation, segment, position: -1, parked })
  }

  reportRetry(
    { generation, segment }: Pick<Lease, 'generation' | 'segment'>,
    token: number,
    outcome: RetryOutcome
  ): void {
    this.#pending.set(`${token}`, { generation, segment, position: -1, retry: { token, ...outcome } })
    this.#scheduleWrite()
  }

  /** Removes the error texts that are not stored yet. */
  eraseErrors(): void {
    for (const [key, progress] of this.#pending) {
      const { error, parked, retry } = progress
      if (error) this.#pending.set(key, { ...progress, error: ERASED_TEXT })
      else if (parked?.error)
        this.#pending.set(key, { ...progress, parked: { ...parked, error: ERASED_TEXT } })
      else if (retry?.kind === 'failed' && retry.error)
        this.#pending.set(key, { ...progress, retry: { ...retry, error: ERASED_TEXT } })
    }
  }

  /**
   * Schedules a position update for idle segments. Clients never acknowledge the events that a segment skips, so the server advances the
   * position past those events a few seconds later.
   */
  watchSkipped(): void {
    this.#skippedCheck.schedule(SKIPPED_INTERVAL_MS)
  }

  /** Reports the positions of the segments that have passed over events since their last acknowledgement. */
  reportSkipped(): void {
    for (const lease of this.stream.leases.values())
      if (lease.processedToken > lease.reportedToken) this.report(lease, lease.processedToken)
  }

  /** Resolves once all progress reported so far is stored, or an attempt to store it has failed. */
  async flush(): Promise<void> {
    await this.#writing
    await this.#write()
  }

  stop(): void {
    this.#nextWrite.stop()
    this.#skippedCheck.stop()
  }

  #errorToStore({ generation, segment }: Lease, error: string): string {
    if (this.#allowance?.generation !== generation)
      this.#allowance = new ErrorAllowance(generation, this.stream.storedErrors)
    return this.#allowance.replace(segment, error)
  }

  #scheduleWrite(): void {
    if (this.#writing !== undefined || this.#nextWrite.isStopped) return
    const delayMs = this.#hasFailed ? RETRY_MS : this.deps.options.bufferMs
    if (delayMs === 0) void this.#write()
    else this.#nextWrite.schedule(delayMs)
  }

  #write(): Promise<void> | undefined {
    this.#nextWrite.cancel()
    if (this.#pending.size === 0 || this.#nextWrite.isStopped) return undefined
    this.#writing ??= this.#propose().then(() => {
      this.#writing = undefined
      if (this.#pending.size > 0) this.#scheduleWrite()
      else this.stream.progressStored()
    })
    return this.#writing
  }

  async #propose(): Promise<void> {
    const { stream } = this
    const { store, counts } = this.deps
    const written = [...this.#pending]
    try {
      await this.deps.propose({ kind: 'progress', id: stream.id, progress: this.pending })
      for (const [key, progress] of written)
        if (this.#pending.get(key) === progress) this.#pending.delete(key)
      this.#hasFailed = false
    } catch (error) {
      counts.failedWrites++
      if (!this.#hasFailed && !this.#nextWrite.isStopped)
        store.options.log.warn(
          { context: store.name, stream: stream.id, error },
          'failed to store the progress of a persistent stream; retrying while delivery continues'
        )
      this.#hasFailed = true
    }
  }
}
