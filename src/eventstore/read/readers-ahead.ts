import type { ContextStore } from '../context-store.js'
import type { EventTracker } from './event-tracker.js'

/** An open stream that asked for a token beyond the end of the store. */
export interface ReaderAhead {
  readonly reader: string
  readonly fromToken: number
  /** Of the store, when the stream was opened. */
  readonly lastToken: number
}

/** Clients choose their names, so log and list are bounded. */
const READERS_MAX = 100

/** Names projections that remember more events than the store has, as after a restore. They would wait in silence, and skip new events. */
export class ReadersAhead {
  readonly #found = new WeakMap<EventTracker, ReaderAhead>()
  readonly #logged = new Set<string>()

  constructor(private readonly store: ContextStore) {}

  /** Looks at a stream that was just opened. Never rejects. */
  async check(tracker: EventTracker): Promise<void> {
    const { store } = this
    const { nextToken: fromToken, reader } = tracker
    if (fromToken <= store.lastToken() + 1) return
    // This node may only be behind its leader. Without a leader, the end is unknown.
    const lastToken = await store.currentLastToken().catch(() => Number.POSITIVE_INFINITY)
    if (fromToken <= lastToken + 1) return
    this.#found.set(tracker, { reader, fromToken, lastToken })
    if (this.#logged.has(reader) || this.#logged.size === READERS_MAX) return
    this.#logged.add(reader)
    store.options.log.warn(
      { context: store.name, reader, fromToken, lastToken },
      'a projection waits beyond the last event, and will skip all new events before its token. If this context was restored or purged, reset the projection'
    )
  }

  list(): ReaderAhead[] {
    return [...this.store.trackers].flatMap(tracker => this.#found.get(tracker) ?? []).slice(0, READERS_MAX)
  }
}
