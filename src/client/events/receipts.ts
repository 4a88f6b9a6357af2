import { randomUUID } from 'node:crypto'
import type { Receipt } from '../../wire/generated/receipts.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import { retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { checkName } from '../check.js'
import { hasCode } from '../errors.js'
import type { Outcome } from '../model/decision.js'
import type { StoredEvent } from '../types.js'
import type { Reader } from './reader.js'

/** How long the client does without automatic keys after one has failed. Each new try sends all concurrent appends twice. */
const PAUSE_MS = { refused: 1000, unsupported: 60_000 }
/** Half of what the server accepts, because the clocks may differ. */
const LIFETIME_MS_MAX = 1_800_000
const READ_TIMEOUT_MS = 5000

/** The fields of `KeyedAppendRequest` that describe a key. */
export interface Key {
  readonly key: string
  readonly expiresAt: number
  readonly eventsMayDiffer: boolean
}

/** Checks the key that the application has given, if any. */
export function explicitKey(key: string | undefined, eventsMayDiffer: boolean): Key | undefined {
  return key === undefined
    ? undefined
    : { key: checkName('idempotencyKey', key), expiresAt: 0, eventsMayDiffer }
}

/** Generates automatic keys, and turns receipts into results (ADR 61). */
export class Receipts {
  #pausedUntilMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly session: Session,
    readonly reader: Reader
  ) {}

  /** Returns a key that expires with the retry timeout, or undefined if the client has to do without. */
  automaticKey(): Key | undefined {
    const { clock, retryTimeoutMs } = this.session.options
    if (retryTimeoutMs === 0 || clock.monotonicMs() < this.#pausedUntilMs) return undefined
    const expiresAt = Math.floor(clock.now()) + Math.min(retryTimeoutMs, LIFETIME_MS_MAX)
    // Not `randomId`, which an application may have made repeatable. Every attempt has the same bytes, so nothing needs comparing.
    return { key: randomUUID(), expiresAt, eventsMayDiffer: true }
  }

  pause(reason: keyof typeof PAUSE_MS): void {
    this.#pausedUntilMs = this.session.options.clock.monotonicMs() + PAUSE_MS[reason]
  }

  /** Returns the receipt of an explicit key. It has `isRepeat` if an append has used the key. */
  find(key: string, signal: AbortSignal | undefined): Promise<Receipt> {
    return retrying(new TimedRetry(this.session, signal), async () => {
      const call = await this.session.open(rpcs.Receipts.Find, signal)
      call.write({ key })
      return call.response()
    })
  }

  /** Reads a receipt's events. The outcome has none if they cannot be read, because the append has succeeded nevertheless. */
  async outcomeOf({ firstToken, count }: Receipt): Promise<Outcome> {
    const read: StoredEvent[] = []
    const timeout = new AbortController()
    const timer = this.session.options.clock.after(READ_TIMEOUT_MS, () => timeout.abort())
    try {
      for await (const event of this.reader.streamAll({
        from: firstToken,
        signal: timeout.signal
      }))
        if (event.position !== firstToken + read.length || read.push(event) === count) break
    } catch (error) {
      if (!hasCode(error, 'AXONIQ-1001')) this.session.report(error)
    }
    timer.cancel()
    const events = read.length === count ? read : []
    return {
      ids: events.map(({ id }) => id),
      marker: firstToken + count,
      isRepeat: true,
      readEvents: () => events
    }
  }
}
