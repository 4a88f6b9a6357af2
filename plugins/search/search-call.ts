import type { ContextStore } from '../../src/eventstore/index.js'
import type { Timer } from '../../src/kernel/index.js'
import { QueryEventsRequest, QueryEventsResponse } from '../../src/wire/generated/event.js'
import { type StreamCall, type StreamListener, streamClosedError } from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, ServerError } from '../../src/wire/index.js'
import type { Evaluator } from './evaluator.js'
import type { EvaluatorBacklog } from './evaluator-steps.js'
import type { SearchManager } from './search-manager.js'
import { type EventBatch, eventSource, type SearchSource, snapshotSource } from './sources.js'

const FLUSH_INTERVAL_MS = 100
/** Maximum flush interval. The interval doubles after each large flush, because most rows are soon superseded during catch-up. */
const FLUSH_INTERVAL_MS_MAX = 3200
/** Number of rows taken from the evaluator per step. It is small, so that other calls can run between steps. */
const ROWS_PER_STEP = 8
const WAITING_TEXT_LENGTH_MAX = 16 * 1024 * 1024
/** A search pauses while too many rows are buffered. It fails if the client then reads no rows for this long. */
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

  constructor(
    private readonly call: StreamCall,
    private readonly store: ContextStore,
    private readonly searches: SearchManager
  ) {}

  get context(): string {
    return this.store.name
  }

  get caller(): string | undefined {
    const { rights } = this.call
    return rights.isIdentified ? rights.identity.id : undefined
  }

  get waitingRows(): number {
    return this.#backlog.rows
  }

  onMessage(message: Buffer): void {
    const request = decodeMessage(QueryEventsRequest, message)
    this.#permits += Math.max(0, request.numberOfPermits)
    this.#wake()
    if (this.#admitted !== undefined) return
    const { searches } = this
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
    this.searches.counts.failed++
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
    const { columns, scope } = await this.#evaluator.run('start', {
      ...limits,
      query,
      nowMs: clock.now(),
      hasTags: store.options.dcb === true
    })
    this.#send({ $case: 'columns', value: { column: [...columns] } })
    this.#flushedAtMs = clock.monotonicMs()
    await this.#read(querySnapshots ? snapshotSource(store, scope) : eventSource(store, scope), liveEvents)
    await this.#sendAll()
  }

  async #read(source: SearchSource, isLive: boolean): Promise<void> {
    let isComplete = false
    for await (const batch of source) {
      if (batch !== 'caughtUp') await this.#add(batch)
      else if (isComplete) {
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
    const { clock, counts, limits } = this.searches
    const bytes = Buffer.concat(events)
    counts.events += events.length
    this.#backlog = await this.#evaluator.run('add', {
      firstToken,
      bytes,
      tags,
      lengths: events.map(({ length }) => length)
    })
    if (clock.monotonicMs() - this.#flushedAtMs >= this.#flushIntervalMs) {
      if (this.waitingRows > ROWS_PER_STEP)
        this.#flushIntervalMs = Math.min(2 * this.#flushIntervalMs, FLUSH_INTERVAL_MS_MAX)
      await this.#flush()
    }
    while (this.waitingRows > limits.waitingRowsMax || this.#backlog.textLength > WAITING_TEXT_LENGTH_MAX) {
      const endMs = clock.monotonicMs() + FULL_MS_MAX
      while (!this.#canSend && clock.monotonicMs() < endMs) await this.#wait()
      if (!this.#canSend)
        throw new ServerError(
          'AXONIQ-2002',
          `${this.waitingRows} rows are buffered and the client is not reading them (myelin.search.waiting-rows-max). Read faster, or lower the query's limit`
        )
      await this.#flush()
    }
  }

  get #canSend(): boolean {
    return this.#permits > 0 && this.#isWritable
  }

  async #sendAll(): Promise<void> {
    while (this.waitingRows > 0) await (this.#canSend ? this.#flush() : this.#wait())
  }

  async #flush(): Promise<void> {
    const { clock, counts } = this.searches
    while (this.waitingRows > 0 && this.#canSend) {
      const { messages, ...backlog } = await this.#evaluator.run(
        'take',
        Math.min(this.#permits, ROWS_PER_STEP)
      )
      this.#backlog = backlog
      this.#permits -= messages.length
      counts.rows += messages.length
      for (const message of messages) {
        counts.largestRowBytes = Math.max(counts.largestRowBytes, message.length)
        this.#write(message)
      }
    }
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
