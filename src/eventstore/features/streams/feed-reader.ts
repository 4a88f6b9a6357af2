import type { Loan } from '../../../kernel/index.js'
import type { EventCursor, EventRun, EventSegments } from '../../../storage/index.js'
import type { ApiServices } from '../../core/feature.js'
import { readRun } from '../../core/read/event-batch.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import type { Lease } from './lease.js'
import type { StreamState } from './stream-state.js'

export interface FeedReaderDeps {
  readonly store: Pick<ApiServices, 'lastToken' | 'contentGeneration'>
  readonly state: LiveState<StreamState>
}

interface ReadAhead {
  /** Yields undefined after an error. The read is then repeated, for the client that needs it. */
  readonly run: Promise<EventRun | undefined>
  readonly contentGeneration: number
  readonly loan: Loan | undefined
}

/** A read job verifies whole blocks. This is high enough for a batch of typical events to end with a block, so that none is read twice. */
export const BATCH_EVENTS_MAX = 1000
export const BATCH_BYTES = 256 * 1024
/** Whole blocks can exceed `BATCH_BYTES` up to this size. Only a batch of a single event is larger. */
export const BATCH_BYTES_MAX = 1.25 * BATCH_BYTES

/**
 * Reads the batches of an `EventFeed`. While they follow each other without a pause, it stays one batch ahead, so that a read worker and the
 * main thread work at the same time.
 */
export class FeedReader {
  #last: { readonly segments: EventSegments; readonly cursor: EventCursor } | undefined
  /** The token after the last batch, unless the feed has paused since. `#ahead` starts here. */
  #sequentialAt: number | undefined
  #ahead: ReadAhead | undefined

  constructor(private readonly deps: FeedReaderDeps) {}

  /** Reads one batch. It reads ahead only for a `lease` that has permits and memory to spare. Calls must not overlap. */
  async read(fromToken: number, lease: Lease | undefined): Promise<EventRun> {
    const { store } = this.deps
    const ahead = this.#ahead
    const isCurrent = this.#sequentialAt === fromToken && ahead?.contentGeneration === store.contentGeneration
    this.#releaseAhead()
    const run = (isCurrent && (await ahead.run)) || (await this.#read(fromToken))
    const nextToken = run.firstToken + run.events.length
    // A lone event may be larger than the loan, and so may the next.
    const isReplaying =
      this.#sequentialAt === fromToken &&
      run.events.length > 1 &&
      nextToken + BATCH_EVENTS_MAX <= store.lastToken()
    if (isReplaying && lease !== undefined && lease.permits > run.events.length)
      this.#readAhead(nextToken, lease)
    this.#sequentialAt = nextToken
    return run
  }

  /** Drops the batch that has been read ahead. A read that is in progress starts no other. */
  pause(): void {
    this.#releaseAhead()
    this.#sequentialAt = undefined
  }

  #readAhead(fromToken: number, { consumer }: Lease): void {
    const { contentGeneration } = this.deps.store
    const loan = consumer.memory?.borrow(BATCH_BYTES_MAX, () => {})
    if (loan?.isGranted === false) loan.repay()
    else this.#ahead = { run: this.#read(fromToken).catch(() => undefined), contentGeneration, loan }
  }

  #releaseAhead(): void {
    const ahead = this.#ahead
    this.#ahead = undefined
    void ahead?.run.then(() => ahead.loan?.repay())
  }

  async #read(fromToken: number): Promise<EventRun> {
    return this.deps.state.read(async ({ context: { segments } }) => {
      const token = Math.max(fromToken, segments.firstToken)
      const last = this.#last
      const cursor =
        last?.segments === segments && last.cursor.token === token ? last.cursor : segments.cursor(token)
      // A dropped read can overlap with the next, so they must not share a cursor.
      this.#last = undefined
      const run = await readRun(cursor, BATCH_EVENTS_MAX, BATCH_BYTES)
      this.#last = { segments, cursor }
      return run
    })
  }
}
