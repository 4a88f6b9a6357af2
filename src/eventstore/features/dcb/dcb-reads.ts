import { ServerError } from '../../../wire/index.js'
import { scanStored } from '../../core/append/stored-event.js'
import type { StoreCore } from '../../core/feature.js'
import type { Caller } from '../../core/read/pace.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { type FoundEvent, readSelection, type Selection } from '../../core/tags/criteria.js'
import type { DcbState } from './dcb-state.js'
import { eventAt } from './match-reader.js'
import type { DcbOptions } from './tag-limits.js'

/** A stream has reached the head. Its reader must wait before it asks for the next piece. */
interface Idle {
  readonly until: Promise<void>
}

/** The reading operations of the service DcbEventStore. Positions are tokens. */
export class DcbReads {
  readonly #streams = new Set<AbortController>()

  constructor(
    private readonly store: Pick<
      StoreCore,
      | 'name'
      | 'options'
      | 'streamsEnded'
      | 'caughtUp'
      | 'firstToken'
      | 'lastToken'
      | 'currentLastToken'
      | 'pace'
      | 'addReader'
    >,
    private readonly state: LiveState<DcbState>,
    private readonly options: DcbOptions
  ) {
    store.streamsEnded.addEventListener('abort', () => {
      for (const stream of this.#streams) stream.abort(this.#ended())
    })
  }

  get openStreams(): number {
    return this.#streams.size
  }

  /** Position and criteria of an encoded request for events. Throws when they are beyond the limit. */
  selectionOf(request: Buffer): Selection {
    this.state.current.requireActive()
    return readSelection(request, this.options.criteriaTermsMax)
  }

  /** GetHead: the position of the next event. Every append that any node has confirmed is below it. */
  async head(): Promise<number> {
    this.state.current.requireActive()
    return (await this.store.currentLastToken()) + 1
  }

  /** GetTail: the position of the first stored event. */
  tail(): number {
    this.state.current.requireActive()
    return this.store.firstToken()
  }

  /** GetSequenceAt. Between two events it is the earlier one, as the tests of released clients expect; after the last one, the head. */
  async sequenceAt(instantMs: number): Promise<number> {
    const head = await this.head()
    return this.state.read(async state => {
      const token = await state.context.tokenAt(instantMs)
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
    this.#streams.add(life)
    const removeReader = store.addReader({ reader }, from)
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
      removeReader()
    }
  }

  async *#select(
    { from, criteria }: Selection,
    head: number,
    caller: Caller,
    deleted: 'fail' | 'skip'
  ): AsyncGenerator<FoundEvent[]> {
    const pace = this.store.pace(caller)
    let next = from
    for await (const events of this.state.readPieces(state =>
      state.search(criteria, pace).events(next, head, async at => {
        const token = deleted === 'fail' ? await state.tombstones.lastMatch(criteria, at, pace) : undefined
        if (token !== undefined)
          throw state.tombstones.readError(`context ${this.store.name} that match these criteria`, token)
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
