import { setTimeout as delay } from 'node:timers/promises'
import { systemClock, Throttle } from '../../../../src/kernel/index.js'

/** Reading the keys of a row costs the database about a tenth of reading its content. */
const KEY_SHARE = 0.1
/** A throttled copy reads a little several times per second, instead of much now and then. */
const BATCH_MS = 200

/** Limits how fast a migration reads or writes rows (`--rate`). */
export class ReadRate {
  readonly batchRowsMax: number
  readonly #throttle: Throttle

  constructor(
    rowsPerSecond = Number.POSITIVE_INFINITY,
    private readonly signal?: AbortSignal
  ) {
    this.batchRowsMax = Math.ceil((rowsPerSecond * BATCH_MS) / 1000)
    this.#throttle = new Throttle({
      clock: systemClock,
      costMs: rows => (1000 * rows) / rowsPerSecond,
      burstMs: BATCH_MS
    })
  }

  async afterRows(count: number): Promise<void> {
    this.#throttle.charge(count)
    const pauseMs = this.#throttle.reserve()
    if (pauseMs > 0) await delay(pauseMs, undefined, { signal: this.signal })
  }

  afterKeys(count: number): Promise<void> {
    return this.afterRows(count * KEY_SHARE)
  }
}
