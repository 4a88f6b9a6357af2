import { type Clock, SingleFlight, withTimeout } from '../../../kernel/index.js'
import type { EventSegments } from '../../../storage/index.js'
import { scanStoredEvent } from '../append/stored-event.js'
import { readRun } from './event-batch.js'

interface TimestampSource {
  readonly options: { readonly clock: Clock }
  read<T>(read: (state: { readonly segments: EventSegments }) => Promise<T>): Promise<T>
}

const CACHED_MAX = 2000
const READS_PER_CALL_MAX = 200
const WAIT_MS = 200

/** Looks up the timestamps of the events at which consumers stand, which tell how much time they are behind. */
export class EventTimestamps {
  readonly #cache = new Map<number, number>()
  readonly #reading = new SingleFlight()

  constructor(private readonly store: TimestampSource) {}

  /**
   * Returns timestamps by token, as far as they are known after a short wait. Events are read one at a time, and an offloaded one may take
   * long, so a later call may know more. Never rejects, because the health check reports unreadable events.
   */
  async read(tokens: readonly number[]): Promise<ReadonlyMap<number, number>> {
    await withTimeout({ clock: this.store.options.clock, timeoutMs: WAIT_MS }, () =>
      this.#reading.run(async () => {
        if (this.#cache.size > CACHED_MAX) this.#cache.clear()
        const missing = [...new Set(tokens)].filter(token => !this.#cache.has(token))
        for (const token of missing.slice(0, READS_PER_CALL_MAX)) await this.#load(token).catch(() => {})
      })
    )
    return this.#cache
  }

  #load(token: number): Promise<void> {
    return this.store.read(async ({ segments }) => {
      const cursor = segments.cursor(Math.max(token, segments.firstToken))
      const { events } = await readRun(cursor, 1, 1).finally(() => cursor.close())
      // Clients choose the timestamps, and the time behind must remain a safe integer.
      this.#cache.set(token, Math.max(0, scanStoredEvent(events[0]!).timestampMs))
    })
  }
}
