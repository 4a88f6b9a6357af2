import { ServerError } from '../../../wire/index.js'
import { scanStored } from '../../core/append/stored-event.js'
import { requireDcb } from '../../core/context-kind.js'
import type { ContextStore } from '../../core/context-store.js'
import { type Caller, Pace, type SearchTurns } from '../../core/read/pace.js'
import type { EventReader } from '../../core/read/readers-ahead.js'
import { searchToken } from '../../core/read/token-search.js'
import { readSelection, type Selection } from '../../core/tags/criteria.js'
import { readReachesDeleted } from '../retention/tombstones.js'
import { eventAt, type FoundEvent } from './match-reader.js'
import { TagSearch } from './tag-search.js'

/** A stream has reached the head. Its reader must wait before it asks for the next piece. */
interface Idle {
  readonly until: Promise<void>
}

/** The reading operations of the service DcbEventStore. Positions are tokens. */
export class DcbReads {
  readonly #streams = new Map<AbortController, EventReader>()

  constructor(
    private readonly store: ContextStore,
    private readonly turns: SearchTurns
  ) {
    store.streamsEnded.addEventListener('abort', () => {
      for (const stream of this.#streams.keys()) stream.abort(this.#ended())
    })
  }

  get openStreams(): number {
    return this.#streams.size
  }

  get readers(): Iterable<EventReader> {
    return this.#streams.values()
  }

  /** Position and criteria of an encoded request for events. Throws when they are beyond the limit. */
  selectionOf(request: Buffer): Selection {
    requireDcb(this.store)
    return readSelection(request, this.store.options.tags.criteriaTermsMax)
  }

  /** GetHead: the position of the next event. Every append that any node has confirmed is below it. */
  async head(): Promise<number> {
    requireDcb(this.store)
    return (await this.store.currentLastToken()) + 1
  }

  /** GetTail: the position of the first stored event. */
  tail(): number {
    requireDcb(this.store)
    return this.store.firstToken()
  }

  /** GetSequenceAt. Between two events it is the earlier one, as the tests of released clients expect; after the last one, the head. */
  async sequenceAt(instantMs: number): Promise<number> {
    const head = await this.head()
    return this.store.read(async state => {
      const token = await searchToken(state, instantMs)
      if (token < 0 || token >= head) return head
      const isExact = scanStored(await eventAt(state.segments, token)).timestampMs === instantMs
      return isExact || token === state.segments.firstToken ? token : token - 1
    })
  }

  /**
   * Source: the selected events below `head`, in pieces. An empty piece announces a large event. Fails with AXONIQ-9000 if retention has
   * deleted one of them.
   */
  source(selection: Selection, head: number, caller: Caller): AsyncGenerator<FoundEvent[]> {
    return this.#select(selection, head, caller, 'fail')
  }

  /**
   * Stream: Source, again and again up to the newest event, so stored and new events have no seam between them. It goes on until `life` is
   * aborted: by the caller, or with the error for the client when this node ends its streams. It skips deleted events.
   */
  async *stream(
    { from, criteria }: Selection,
    life: AbortController,
    reader = 'an application'
  ): AsyncGenerator<FoundEvent[] | Idle> {
    const { store } = this
    if (store.streamsEnded.aborted) throw this.#ended()
    const caller = { cancelled: life.signal.aborted }
    let wake = () => {}
    life.signal.addEventListener('abort', () => {
      caller.cancelled = true
      wake()
    })
    const open = { reader }
    this.#streams.set(life, open)
    void store.readersAhead.check(open, from)
    try {
      // The stream must know all tag changes that were confirmed. Without a leader it still delivers what this node has.
      await store.caughtUp()?.catch(() => {})
      for (let next = from; !caller.cancelled; ) {
        const head = store.lastToken() + 1
        if (next < head) {
          yield* this.#select({ from: next, criteria }, head, caller, 'skip')
          next = head
          continue
        }
        const until = new Promise<void>(resolve => {
          // The appends that brought the new events are answered first.
          wake = () => store.options.clock.defer(resolve)
          store.options.tail.wait(wake)
        })
        yield { until }
      }
    } finally {
      store.options.tail.forget(wake)
      this.#streams.delete(life)
    }
  }

  async *#select(
    { from, criteria }: Selection,
    head: number,
    caller: Caller,
    deleted: 'fail' | 'skip'
  ): AsyncGenerator<FoundEvent[]> {
    const pace = new Pace(caller, this.store.options.clock, this.turns)
    let next = from
    for await (const events of this.store.readPieces(({ parts }) =>
      new TagSearch(parts.dcb, criteria, pace).events(next, head, async at => {
        const token =
          deleted === 'fail' ? await parts.retention.tombstones.lastMatch(criteria, at, pace) : undefined
        if (token !== undefined)
          throw readReachesDeleted(`context ${this.store.name} that match these criteria`, token)
      })
    )) {
      if (events.length > 0) next = events.at(-1)!.token + 1
      yield events
    }
  }

  /** A stream never ends with OK, because clients open it again only after an error. */
  #ended(): ServerError {
    return new ServerError(
      'AXONIQ-1400',
      `This node no longer serves streams of context ${this.store.name}: open the stream again from where it ended`
    )
  }
}
