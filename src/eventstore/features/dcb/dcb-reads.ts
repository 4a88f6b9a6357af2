import { createHash } from 'node:crypto'
import { messageSchema, ServerError } from '../../../wire/index.js'
import { scanStoredEvent } from '../../core/append/stored-event.js'
import type { ApiServices } from '../../core/feature.js'
import { type Cancellable, NEVER_CANCELLED } from '../../core/pacing/time-slicer.js'
import type { BatchFormat, EventBatch } from '../../core/read/event-batch.js'
import { awaitCatchUpBeforeStreaming } from '../../core/read/stream-barrier.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import {
  type Criteria,
  type EventQuery,
  readClientQuery,
  readStateQueries,
  validateClientQuery
} from '../../core/tags/criteria.js'
import { encodeTerm } from '../../core/tags/terms.js'
import type { DcbState } from './dcb-state.js'
import { readEventAt } from './index/match-reader.js'
import type { DcbOptions } from './tag-limits.js'

/** `StreamEventsRequest` has the same fields as `SourceEventsRequest`. */
const REQUESTS = {
  fromSequence: messageSchema('event.dcb.SourceEventsRequest'),
  fromSnapshot: messageSchema('event.dcb.SnapshottedSourceRequest')
}

/** Yielded when a stream has reached the head. The reader must await `until` before requesting the next batch. */
interface Idle {
  readonly until: Promise<void>
}

interface OpenStream {
  readonly peer: string
  /** The `namesDigest` of the events that it selects. Undefined if it accepts any name. */
  readonly namesDigest: string | undefined
  /** The position after the last event that was sent. */
  position: number
}

/** Implements the read RPCs of the DcbEventStore service. DCB positions are tokens. */
export class DcbReads {
  readonly #streams = new Map<AbortController, OpenStream>()

  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<DcbState>,
    private readonly options: DcbOptions
  ) {
    store.streamsEnded.addEventListener('abort', () => {
      for (const stream of this.#streams.keys()) stream.abort(this.#closedError())
    })
  }

  get openStreams(): number {
    return this.#streams.size
  }

  get streams(): Iterable<Readonly<OpenStream>> {
    return this.#streams.values()
  }

  /**
   * Everything that can change the result of `source` below a given head, on this replica. Compare the values by identity.
   * `DcbState.counters` is the replicated counterpart.
   */
  get inputs(): unknown[] {
    const { contentGeneration, fence } = this.store
    const state = this.state.current
    const { changes, segments, tombstones, losses } = state
    return [
      state,
      contentGeneration,
      fence.epoch,
      changes.count,
      segments.firstToken,
      tombstones.areRelevant,
      losses
    ]
  }

  /** Returns the first token with `from` ≤ token < `to` whose event has one of these names. */
  firstNamed(
    events: readonly string[],
    from: number,
    to: number,
    caller: Cancellable
  ): Promise<number | undefined> {
    const criteria = [{ tags: [], names: events.map(nameTerm) }]
    return this.state.read(state =>
      state.search(criteria, this.store.createTimeSlicer(caller)).first(from, to)
    )
  }

  /** Decodes the start position and criteria of a read request. Throws if the criteria have too many terms. */
  decodeSelection(request: Buffer, kind: keyof typeof REQUESTS = 'fromSequence'): EventQuery {
    this.state.current.requireActive()
    return readClientQuery(request, REQUESTS[kind], this.options.criteriaTermsMax)
  }

  /** Checks that the fields of a read request can be scanned. Unlike `decodeSelection`, it does not hash long terms, which is expensive. */
  validateSelection(request: Buffer): void {
    this.state.current.requireActive()
    validateClientQuery(request, REQUESTS.fromSequence, this.options.criteriaTermsMax)
  }

  /** See `readStateQueries`. */
  decodeStates(request: Buffer) {
    return readStateQueries(request, this.options.criteriaTermsMax)
  }

  /** Returns the position of the next event (GetHead). Every acknowledged event has a lower position, whichever node acknowledged it. */
  async head(): Promise<number> {
    this.state.current.requireActive()
    return (await this.store.currentLastToken()) + 1
  }

  /** Returns the position of the first stored event (GetTail). */
  tail(): number {
    this.state.current.requireActive()
    return this.store.firstToken()
  }

  /**
   * Returns the position of the event at an instant (GetSequenceAt). For an instant between two events, returns the position of the earlier
   * event, as the tests of released clients expect. For an instant after the last event, returns the head.
   */
  async sequenceAt(instantMs: number): Promise<number> {
    const head = await this.head()
    return this.state.read(async state => {
      const token = await state.context.tokenAt(instantMs)
      if (token < 0 || token >= head) return head
      const isExact = scanStoredEvent(await readEventAt(state.segments, token)).timestampMs === instantMs
      return isExact || token === state.segments.firstToken ? token : token - 1
    })
  }

  /** Returns the tokens of up to `count` matches on each side of `from`, which defaults to the head. It reads only the index. */
  async tokensAround(criteria: Criteria, from: number | undefined, count: number) {
    const head = await this.head()
    const at = Math.min(from ?? head, head)
    return this.state.read(async state => {
      const search = state.search(criteria, this.store.createTimeSlicer(NEVER_CANCELLED))
      return { before: await search.lastTokens(at, count), after: await search.firstTokens(at, head, count) }
    })
  }

  /**
   * Yields the matching events below `head` in batches (Source). An empty batch signals that a large event follows. Throws AXONIQ-9000 if
   * retention has deleted a matching event.
   */
  source(
    selection: EventQuery,
    format: BatchFormat,
    head: number,
    caller: Cancellable
  ): AsyncGenerator<EventBatch> {
    return this.#select(selection, format, { head, caller, deleted: 'fail' })
  }

  /**
   * Yields the matching events, including new events as they arrive (Stream). Deleted events are skipped. Stored and new events use the
   * same code path, so there is no switchover between them. Runs until `controller` is aborted. This node aborts the controller when it
   * closes its streams, and sets the abort reason to the error that the client should receive. The caller may abort it too.
   * With `reportOf`, it also yields a report whenever it has reached the head behind events that do not match.
   */
  async *stream<Report = never>(
    { from, criteria }: EventQuery,
    format: BatchFormat,
    controller: AbortController,
    peer = 'unknown',
    reportOf?: (position: number) => Report
  ): AsyncGenerator<EventBatch | Idle | Report> {
    const { store } = this
    if (store.streamsEnded.aborted) throw this.#closedError()
    const caller = { cancelled: controller.signal.aborted }
    let wake = () => {}
    controller.signal.addEventListener('abort', () => {
      caller.cancelled = true
      wake()
    })
    const isByName = criteria.length > 0 && criteria.every(({ names }) => names.length > 0)
    const namesDigest = isByName ? digestOf(criteria.flatMap(({ names }) => names)) : undefined
    const open = { peer, namesDigest, position: from }
    this.#streams.set(controller, open)
    const removeReader = store.addReader({ reader: `an application (${peer})` }, from)
    try {
      await awaitCatchUpBeforeStreaming(store, () => !caller.cancelled)
      for (let next = from; !caller.cancelled;) {
        const head = store.lastToken() + 1
        if (next < head) {
          yield* this.#select({ from: next, criteria }, format, { head, caller, deleted: 'skip', open })
          if (reportOf !== undefined && open.position < head && !caller.cancelled) yield reportOf(head)
          next = head
          continue
        }
        const until = new Promise<void>(resolve => {
          // Defer the read, so that the writers of the new events get their acknowledgements first.
          wake = () => store.options.clock.defer(resolve)
          store.options.tail.wait(wake)
        })
        yield { until }
      }
    } finally {
      store.options.tail.forget(wake)
      this.#streams.delete(controller)
      removeReader()
    }
  }

  #select(
    { from, criteria }: EventQuery,
    format: BatchFormat,
    {
      head,
      caller,
      deleted,
      open
    }: { head: number; caller: Cancellable; deleted: 'fail' | 'skip'; open?: OpenStream }
  ): AsyncGenerator<EventBatch> {
    const slicer = this.store.createTimeSlicer(caller)
    let next = from
    const read = (state: DcbState) =>
      state.search(criteria, slicer, open === undefined).batches(format, next, head, async at => {
        const token = deleted === 'fail' ? await state.tombstones.lastMatch(criteria, at, slicer) : undefined
        if (token !== undefined)
          throw state.tombstones.readError(`context ${this.store.name} that match these criteria`, token)
      })
    return this.state.readChunks(read, batch => {
      if (batch.count === 0) return
      next = batch.nextToken
      if (open !== undefined) open.position = next
    })
  }

  /** Streams never complete with OK, because clients reopen a stream only after an error. */
  #closedError(): ServerError {
    return new ServerError(
      'AXONIQ-1400',
      `This node no longer serves streams for context ${this.store.name}. Reopen the stream from the last position received`
    )
  }
}

/** Hashes a set of event names, ignoring order and duplicates. */
export function namesDigest(events: readonly string[]): string {
  return digestOf(events.map(nameTerm))
}

function digestOf(terms: readonly string[]): string {
  return createHash('sha256')
    .update([...new Set(terms)].sort().join(''))
    .digest('base64')
}

const nameTerm = (name: string) => encodeTerm(Buffer.from(name))
