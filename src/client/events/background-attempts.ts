import { onAbort, within } from '../calls/waiting.js'
import type { Clock } from '../types.js'

/** How long an attempt may hold up its segment. */
const FOREGROUND_MS = 1000
/** When the server delivers the event again if it hears nothing, and thus how long the event waits if this instance dies. */
export const RENEWAL_MS = 10_000
/** The outcome is dropped after this time, because the event has evidently gone to another instance. */
const OUTCOME_KEPT_MS = 2 * RENEWAL_MS
/** Further attempts hold up their segments, which spares a provider that has stopped answering. */
const ATTEMPTS_MAX = 100

/** Identifies an attempt. After a reset or a recovery, a position can belong to another event. */
interface AttemptId {
  readonly position: number
  readonly eventId: string
  readonly number: number
}

interface Attempt {
  readonly position: number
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

  constructor(
    private readonly clock: Clock,
    /** Aborts the attempts that are in the background. */
    private readonly stop: AbortSignal,
    private readonly onEnded: (position: number) => void
  ) {}

  /** The positions of the events whose outcome waits for their next delivery. */
  get endedPositions(): number[] {
    return [...this.#attempts.values()].flatMap(({ position, expiry }) => (expiry ? position : []))
  }

  /**
   * Starts an attempt, unless it is in the background already. Resolves with `running` if it goes on there, and otherwise settles as the
   * attempt does. `lease` aborts it only while it is in the foreground.
   */
  async run(
    id: AttemptId,
    lease: AbortSignal,
    start: (signal: AbortSignal) => Promise<void>
  ): Promise<'running' | undefined> {
    const key = `${id.position}/${id.number}/${id.eventId}`
    const known = this.#attempts.get(key)
    if (known !== undefined) {
      if (known.expiry === undefined) return 'running'
      this.#forget(key)
      return known.outcome.then(() => undefined)
    }
    const aborted = new AbortController()
    const leaveLease = onAbort([lease], reason => aborted.abort(reason))
    try {
      const outcome = start(aborted.signal)
      const done = outcome.then(() => true)
      while (!(await within(this.clock, FOREGROUND_MS, done))) {
        if (lease.aborted || this.#attempts.size >= ATTEMPTS_MAX) continue
        this.#keep(key, { position: id.position, outcome }, aborted)
        return 'running'
      }
      return undefined
    } finally {
      leaveLease()
    }
  }

  /** Resolves once the attempts that are in the background now have ended. */
  async ended(): Promise<void> {
    await Promise.allSettled([...this.#attempts.values()].map(({ outcome }) => outcome))
  }

  /** Waits for the attempts, and drops their outcomes. */
  async close(): Promise<void> {
    await this.ended()
    for (const key of this.#attempts.keys()) this.#forget(key)
  }

  #keep(key: string, attempt: Attempt, aborted: AbortController): void {
    this.#attempts.set(key, attempt)
    const stopListening = onAbort([this.stop], reason => aborted.abort(reason))
    const end = () => {
      stopListening()
      attempt.expiry = this.clock.after(OUTCOME_KEPT_MS, () => this.#forget(key))
      this.onEnded(attempt.position)
    }
    attempt.outcome.then(end, end)
  }

  #forget(key: string): void {
    this.#attempts.get(key)?.expiry?.cancel()
    this.#attempts.delete(key)
  }
}
