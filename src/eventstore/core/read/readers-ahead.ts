import type { Logger } from '../../../kernel/index.js'

/** An open stream of a classic or a DCB context. */
export interface EventReader {
  /** Names its client for operators. */
  readonly reader: string
}

/** An open stream that asked for a token beyond the end of the store. */
export interface ReaderAhead {
  readonly reader: string
  readonly fromToken: number
  /** Of the store, when the stream was opened. */
  readonly lastToken: number
}

interface ReadersAheadNeeds {
  readonly name: string
  readonly options: { readonly log: Logger }
  readonly readers: readonly EventReader[]
  lastToken(): number
  currentLastToken(): Promise<number>
}

/** Clients choose their names, so log and list are bounded. */
const READERS_MAX = 100

/** Names projections that remember more events than the store has, as after a restore. They would wait in silence, and skip new events. */
export class ReadersAhead {
  readonly #found = new WeakMap<EventReader, ReaderAhead>()
  readonly #logged = new Set<string>()

  constructor(private readonly store: ReadersAheadNeeds) {}

  /** Looks at a stream that was just opened. Never rejects. */
  async check(stream: EventReader, fromToken: number): Promise<void> {
    const { store } = this
    const { reader } = stream
    if (fromToken <= store.lastToken() + 1) return
    // This node may only be behind its leader. Without a leader, the end is unknown.
    const lastToken = await store.currentLastToken().catch(() => Number.POSITIVE_INFINITY)
    if (fromToken <= lastToken + 1) return
    this.#found.set(stream, { reader, fromToken, lastToken })
    if (this.#logged.has(reader) || this.#logged.size === READERS_MAX) return
    this.#logged.add(reader)
    store.options.log.warn(
      { context: store.name, reader, fromToken, lastToken },
      'a projection waits beyond the last event, and will skip all new events before its token. If this context was restored or purged, reset the projection'
    )
  }

  list(): ReaderAhead[] {
    return this.store.readers.flatMap(stream => this.#found.get(stream) ?? []).slice(0, READERS_MAX)
  }
}
