import { type ContextStore, STORED_EVENT } from '../../../src/eventstore/index.js'
import type { Owner, Timer } from '../../../src/kernel/index.js'
import { QueryEventsRequest, QueryEventsResponse } from '../../../src/wire/generated/event.js'
import { type StreamCall, type StreamListener, streamClosedError } from '../../../src/wire/grpc/index.js'
import {
  admit,
  type Envelope,
  encodeMessage,
  type Interception,
  overloadError,
  READ,
  requestDecoder,
  ServerError
} from '../../../src/wire/index.js'
import type { Evaluator } from './evaluator.js'
import { type EvaluatorBacklog, transitBytes } from './evaluator-steps.js'
import type { SearchManager } from './search-manager.js'
import { type EventBatch, eventSource, type SearchSource, snapshotSource } from './sources.js'

export const decodeSearchRequest = requestDecoder('event.QueryEventsRequest', QueryEventsRequest)

const FLUSH_INTERVAL_MS = 100
/** Maximum flush interval. The interval doubles after each large flush, because most rows are soon superseded during catch-up. */
const FLUSH_INTERVAL_MS_MAX = 3200
/** Number of rows taken from the evaluator per step. It is small, so that other calls can run between steps. */
const ROWS_PER_STEP = 8
/** Backpressure starts at this much buffered text, so that a slow client does not drive the process to its memory limit. */
const WAITING_TEXT_LENGTH_MAX = 16 * 1024 * 1024
/** Estimated memory of a buffered row, apart from its text. */
const ROW_BYTES = 256
/** A search pauses while its buffer is full or its client has no memory left. It fails if the client then reads no rows for this long. */
const FULL_MS_MAX = 3000

/** Serves one EventStore.QueryEvents call: feeds events to an evaluator, and sends the resulting rows as the client's permits allow. */
export class SearchCall implements StreamListener {
  readonly #ended = new AbortController()
  #admitted: Evaluator | undefined
  #deadline: Timer | undefined
  #backlog: EvaluatorBacklog = { rows: 0, textLength: 0 }
  #permits = 0
  #isWritable = true
  #flushedAtMs = 0
  #flushIntervalMs = FLUSH_INTERVAL_MS
  #wake = () => {}
  /** The `contentGeneration` of the oldest events that the source has read and the evaluator has not processed yet. */
  #unprocessedSince: number | undefined
  /** The `contentGeneration` at the start, if the query retains content. */
  #retainingSince: number | undefined
  #completeFlushes = 0

  constructor(
    private readonly call: StreamCall,
    private readonly store: ContextStore,
    private readonly searches: SearchManager,
    private readonly interception: Interception
  ) {}

  get owner(): Owner {
    return this.call.memory.owner
  }

  get waitingRows(): number {
    return this.#backlog.rows
  }

  onMessage(message: Buffer): void {
    const request = decodeSearchRequest(message)
    this.#permits += Math.max(0, request.numberOfPermits)
    this.#wake()
    if (this.#admitted !== undefined) return
    const { searches } = this
    admit(this.call.memory, 2 * request.query.length)
    this.#admitted = searches.admit(this)
    this.#deadline = searches.clock.after(searches.limits.timeoutMs, () => this.#complete())
    this.#run(request).then(
      () => this.#complete(),
      (error: unknown) => this.#fail(error)
    )
  }

  onDrain(): void {
    this.#isWritable = true
    this.#wake()
  }

  onHalfClose(): void {
    this.#complete()
  }

  onCancel(): void {
    this.#ended.abort()
    this.#deadline?.cancel()
    this.searches.release(this)
    this.#wake()
  }

  *whileHolding(): Iterable<void> {
    const { contentGeneration } = this.store
    const isOld = (since = contentGeneration) => since < contentGeneration
    // Groups and aggregates cannot be corrected, so such a search holds old content until it ends.
    while (isOld(this.#retainingSince) || isOld(this.#unprocessedSince)) yield
    const flushes = this.#completeFlushes
    this.#flushedAtMs = Number.NEGATIVE_INFINITY
    while (this.waitingRows > 0 && this.#completeFlushes === flushes) yield
  }

  /** Ends the search with AXONIQ-1400, because this node no longer serves it. OK would pass the rows so far off as the whole result. */
  end(): void {
    if (this.#ended.signal.aborted) return
    this.onCancel()
    this.call.fail(streamClosedError())
  }

  #complete(): void {
    if (this.#ended.signal.aborted) return
    this.onCancel()
    this.call.end()
  }

  #fail(error: unknown): void {
    if (this.#ended.signal.aborted) return
    this.onCancel()
    this.call.fail(error)
  }

  /** Throws once the call has ended, because the evaluator may already be serving another search. */
  get #evaluator(): Evaluator {
    this.#ended.signal.throwIfAborted()
    return this.#admitted!
  }

  async #run({ query, liveEvents, querySnapshots }: QueryEventsRequest): Promise<void> {
    const { store } = this
    const { limits, clock } = this.searches
    const { columns, scope, retainsContent } = await this.#evaluator.run('start', {
      ...limits,
      query,
      nowMs: clock.now(),
      hasTags: store.options.dcb === true
    })
    if (retainsContent) this.#retainingSince = store.contentGeneration
    this.#send({ $case: 'columns', value: { column: [...columns] } })
    this.#flushedAtMs = clock.monotonicMs()
    await this.#read(
      querySnapshots ? snapshotSource(store, scope) : eventSource(store, scope),
      liveEvents,
      querySnapshots ? READ.snapshot : STORED_EVENT
    )
    await this.#sendAll()
  }

  async #read(source: SearchSource, isLive: boolean, envelope: Envelope): Promise<void> {
    const intercepted = this.interception.begin(this.call)
    let isComplete = false
    for await (const batch of source) {
      if (batch !== 'caughtUp') {
        this.#unprocessedSince ??= this.store.contentGeneration
        // The hooks run before the query, which could otherwise reveal what they hide.
        await this.#add({ ...batch, events: await intercepted.edit('read', envelope, batch.events) })
        if (!batch.isPartial) this.#unprocessedSince = undefined
      } else if (isComplete) {
        await this.#flush()
        await this.#wait()
      } else {
        await this.#sendAll()
        while (this.#permits === 0) await this.#wait()
        this.#permits--
        this.#send({ $case: 'filesCompleted', value: { success: true } })
        if (!isLive) return
        isComplete = true
      }
    }
  }

  async #add({ firstToken, events, tags }: EventBatch): Promise<void> {
    const { clock, limits } = this.searches
    const { memory } = this.call
    const batch = {
      firstToken,
      bytes: Buffer.concat(events),
      tags,
      lengths: events.map(({ length }) => length)
    }
    const batchBytes = transitBytes(batch)
    memory.charge(batchBytes)
    const backlog = await this.#evaluator.run('add', batch).finally(() => memory.release(batchBytes))
    this.#setBacklog(backlog)
    if (clock.monotonicMs() - this.#flushedAtMs >= this.#flushIntervalMs) {
      if (this.waitingRows > ROWS_PER_STEP)
        this.#flushIntervalMs = Math.min(2 * this.#flushIntervalMs, FLUSH_INTERVAL_MS_MAX)
      await this.#flush()
    }
    while (this.#isBufferFull || (this.waitingRows > 0 && !memory.fits(0))) {
      const endMs = clock.monotonicMs() + FULL_MS_MAX
      while (!this.#canSend && clock.monotonicMs() < endMs) await this.#wait()
      if (this.#canSend) await this.#flush()
      else if (this.#isBufferFull)
        throw new ServerError(
          'AXONIQ-1900',
          `${this.waitingRows} rows are buffered and the client is not reading them. The limit is ${limits.waitingRowsMax} rows (myelin.search.waiting-rows-max) or 16 MB. Read faster, or lower the query's limit`
        )
      else if (!memory.fits(0)) throw overloadError(memory)
    }
  }

  /** The rows are in the evaluator's process, but they are held for the client like any other response. */
  #setBacklog(backlog: EvaluatorBacklog): void {
    const bytesOf = ({ rows, textLength }: EvaluatorBacklog) => ROW_BYTES * rows + textLength
    this.call.memory.release(bytesOf(this.#backlog))
    this.call.memory.charge(bytesOf(backlog))
    this.#backlog = backlog
  }

  get #isBufferFull(): boolean {
    const { rows, textLength } = this.#backlog
    return rows > this.searches.limits.waitingRowsMax || textLength > WAITING_TEXT_LENGTH_MAX
  }

  get #canSend(): boolean {
    return this.#permits > 0 && this.#isWritable
  }

  async #sendAll(): Promise<void> {
    while (this.waitingRows > 0) await (this.#canSend ? this.#flush() : this.#wait())
  }

  async #flush(): Promise<void> {
    const { clock } = this.searches
    while (this.waitingRows > 0 && this.#canSend) {
      const { messages, ...backlog } = await this.#evaluator.run(
        'take',
        Math.min(this.#permits, ROWS_PER_STEP)
      )
      this.#setBacklog(backlog)
      this.#permits -= messages.length
      for (const message of messages) this.#write(message)
    }
    if (this.waitingRows === 0) this.#completeFlushes++
    this.#flushedAtMs = clock.monotonicMs()
  }

  #send(data: QueryEventsResponse['data']): void {
    this.#write(encodeMessage(QueryEventsResponse, { data }))
  }

  #write(message: Buffer): void {
    this.#ended.signal.throwIfAborted()
    if (!this.call.write(message)) this.#isWritable = false
  }

  /** Waits until permits arrive, the transport drains, or the next flush is due. Throws if the call has ended. */
  async #wait(): Promise<void> {
    const timer = this.searches.clock.after(FLUSH_INTERVAL_MS, () => this.#wake())
    await new Promise<void>(resolve => {
      this.#wake = resolve
    })
    timer.cancel()
    if (this.store.streamsEnded.aborted) this.end()
    this.#ended.signal.throwIfAborted()
  }
}
