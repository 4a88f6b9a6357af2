import { within } from '../calls/waiting.js'
import type { Clock, StoredEvent } from '../types.js'

/** How long an attempt may hold up its segment. */
const FOREGROUND_MS = 1000
/** The server delivers the event again after this time without a report, so that is how long it waits if this instance dies. */
export const SILENCE_MS = 10_000
const REPORT_INTERVAL_MS = 3000
/** The outcome is dropped after this time, because the event has evidently gone to another instance. */
const OUTCOME_KEPT_MS = 20_000
/**
 * At this many attempts, a further one blocks its segment, which spares a provider that has stopped answering. Only an attempt whose lease
 * is revoked may exceed the limit, because its segment has to be released.
 */
const ATTEMPTS_MAX = 100

type Event = Pick<StoredEvent, 'position' | 'id'>

interface Attempt {
  /** The delivery from which it has started. */
  readonly event: Event
  readonly outcome: Promise<void>
  /** Set once the attempt has ended. */
  expiry?: { cancel(): void }
}

/**
 * Lets slow attempts outlive the leases of their segments (ADR 77). The server parks the event of such an attempt, and is told when the attempt
 * has ended. It then delivers the event again, and the outcome is acknowledged or reported like any other.
 */
export class BackgroundAttempts {
  readonly #attempts = new Map<string, Attempt>()
  #nextReport: { cancel(): void } | undefined
  /** The events that have been received since the latest erasure. */
  #current = new WeakSet<Event>()

  constructor(
    private readonly clock: Clock,
    /** Asks the server to deliver an event again after this time. */
    private readonly report: (position: number, afterMs: number) => void,
    /** Gets the error of an attempt whose event has not come back. The server does not count that attempt. */
    private readonly onUnclaimed: (error: unknown) => void
  ) {}

  get isEmpty(): boolean {
    return this.#attempts.size === 0
  }

  received(event: Event): void {
    this.#current.add(event)
  }

  /** Call it after an erasure, and whenever the notice of one may have been missed. */
  contentErased(): void {
    this.#current = new WeakSet()
  }

  /** Returns whether the server may store the error of an attempt. One that began before an erasure may quote what has been erased. */
  mayQuote(event: Event): boolean {
    return this.#current.has(event)
  }

  /**
   * Starts the attempt with this number, unless it is in the background already. Resolves with `running` if it goes on there, and otherwise
   * settles as the attempt does. `lease` is aborted once the segment has to be given up.
   */
  async run(
    event: Event,
    number: number,
    lease: AbortSignal,
    start: () => Promise<void>
  ): Promise<'running' | undefined> {
    // After a recovery, a position can belong to another event.
    const key = `${event.position}/${number}/${event.id}`
    const known = this.#attempts.get(key)
    if (known !== undefined) {
      if (known.expiry === undefined) return 'running'
      this.#forget(key)
      if (!this.mayQuote(known.event)) this.#current.delete(event)
      return known.outcome.then(() => undefined)
    }
    const outcome = start()
    const done = outcome.then(() => true)
    while (!(await within(this.clock, FOREGROUND_MS, done))) {
      if (this.#attempts.size >= ATTEMPTS_MAX && !lease.aborted) continue
      this.#keep(key, { event, outcome })
      return 'running'
    }
    return undefined
  }

  /** Reports all attempts now, and then regularly while there are any. */
  reportAll(): void {
    this.#nextReport?.cancel()
    this.#nextReport = undefined
    for (const { event, expiry } of this.#attempts.values())
      this.report(event.position, expiry ? 0 : SILENCE_MS)
    if (this.#attempts.size > 0) this.#scheduleReport()
  }

  /** Repeats the reports of the attempts that have ended, which the server ignores until it has parked their events. */
  reportEnded(): void {
    for (const { event, expiry } of this.#attempts.values()) if (expiry) this.report(event.position, 0)
  }

  /** Resolves once the attempts that are in the background now have ended. */
  async ended(): Promise<void> {
    await Promise.allSettled([...this.#attempts.values()].map(({ outcome }) => outcome))
  }

  /** Waits for the attempts, and drops their outcomes. */
  async close(): Promise<void> {
    await this.ended()
    this.#nextReport?.cancel()
    for (const key of this.#attempts.keys()) this.#drop(key)
  }

  #scheduleReport(): void {
    this.#nextReport ??= this.clock.after(REPORT_INTERVAL_MS, () => this.reportAll())
  }

  #keep(key: string, attempt: Attempt): void {
    this.#attempts.set(key, attempt)
    this.#scheduleReport()
    const end = () => {
      attempt.expiry = this.clock.after(OUTCOME_KEPT_MS, () => this.#drop(key))
      this.report(attempt.event.position, 0)
    }
    attempt.outcome.then(end, end)
  }

  #drop(key: string): void {
    this.#attempts.get(key)?.outcome.catch(this.onUnclaimed)
    this.#forget(key)
  }

  #forget(key: string): void {
    this.#attempts.get(key)?.expiry?.cancel()
    this.#attempts.delete(key)
  }
}
