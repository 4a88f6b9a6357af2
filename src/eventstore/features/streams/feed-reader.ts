import { DelayedTask, type Loan } from '../../../kernel/index.js'
import type { EventCursor, EventSegments } from '../../../storage/index.js'
import type { ApiServices } from '../../core/feature.js'
import { readRun } from '../../core/read/event-batch.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import type { FeedRun } from './event-partitioner.js'
import type { Lease } from './lease.js'
import { type PartitionFormat, partitionTask, unpackBatch } from './partition-task.js'
import type { StreamState } from './stream-state.js'

export interface FeedReaderDeps {
  readonly store: Pick<ApiServices, 'options' | 'firstToken' | 'lastToken' | 'contentGeneration'>
  readonly state: LiveState<StreamState>
}

interface HeldBatch {
  readonly fromToken: number
  /** The token after the batch. Until it has been read, only its first event is certain. */
  toToken: number
  /** Yields undefined after an error. The read is then repeated, for the client that needs it. */
  readonly run: Promise<FeedRun | undefined>
  readonly contentGeneration: number
  readonly loan: Loan | undefined
}

/** A read job verifies whole blocks. This is high enough for a batch of typical events to end with a block, so that none is read twice. */
export const BATCH_EVENTS_MAX = 1000
export const BATCH_BYTES = 256 * 1024
/** Whole blocks can exceed `BATCH_BYTES` up to this size. Only a batch of a single event is larger. */
export const BATCH_BYTES_MAX = 1.25 * BATCH_BYTES

/** The batch that is being sent, the next one, and the previous one for segments that are a little behind. */
const HELD_BATCHES_MAX = 3
/** Long enough for a projection to commit the events that it has, and to ask for more. */
export const HOLD_MS_MAX = 250
const READ_LIMITS = { jobCountMax: BATCH_EVENTS_MAX, countMax: BATCH_EVENTS_MAX, bytesMax: BATCH_BYTES }

/**
 * Reads the batches of an `EventFeed`. During a replay, it holds the latest ones on borrowed memory, because a client may have permits for
 * only a part of a batch at a time. It also stays one batch ahead, so that a read worker and the main thread work at the same time.
 */
export class FeedReader {
  #last: { readonly segments: EventSegments; readonly cursor: EventCursor } | undefined
  /** The oldest comes first. */
  readonly #held: HeldBatch[] = []
  /** Counts the calls of `release`. */
  #releases = 0
  readonly #expiry: DelayedTask

  /** With a `format`, read workers partition the events that they read. */
  constructor(
    private readonly deps: FeedReaderDeps,
    private readonly format?: PartitionFormat
  ) {
    this.#expiry = new DelayedTask(deps.store.options.clock, () => this.release())
  }

  /** Reads one batch, or the rest of one. It holds batches only for a `lease` that has memory to spare. Calls must not overlap. */
  async read(fromToken: number, lease: Lease | undefined): Promise<FeedRun> {
    const { store } = this.deps
    const { contentGeneration } = store
    if (this.#held.some(batch => batch.contentGeneration !== contentGeneration)) this.release()
    const releases = this.#releases
    const isContinuing = this.#held.length > 0
    const held = fromToken < store.firstToken() ? undefined : this.#find(fromToken)
    const run = (held && (await held.run)) || (await this.#read(fromToken))
    const nextToken = run.firstToken + run.events.length
    // A lone event may be larger than the loan, and so may the next.
    const isReplaying = run.events.length > 1 && nextToken + BATCH_EVENTS_MAX <= store.lastToken()
    if (isReplaying && lease !== undefined && releases === this.#releases) {
      if (held === undefined) this.#hold(lease, run.firstToken, contentGeneration, async () => run)
      if (isContinuing && this.#find(nextToken) === undefined)
        this.#hold(lease, nextToken, store.contentGeneration, () => this.#read(nextToken))
    }
    return runFrom(run, fromToken)
  }

  /** Drops the batches. A read that is in progress holds no others. */
  release(): void {
    this.#releases++
    this.#expiry.cancel()
    for (const batch of this.#held.splice(0)) repay(batch)
  }

  /** Calls `release` within `HOLD_MS_MAX`, even if further reads follow, so that no client can hold memory by reading slowly. */
  releaseSoon(): void {
    if (this.#held.length > 0) this.#expiry.schedule(HOLD_MS_MAX)
  }

  #find(token: number): HeldBatch | undefined {
    return this.#held.findLast(({ fromToken, toToken }) => fromToken <= token && token < toToken)
  }

  #hold(
    { consumer }: Lease,
    fromToken: number,
    contentGeneration: number,
    read: () => Promise<FeedRun>
  ): void {
    if (this.#held.length === HELD_BATCHES_MAX) repay(this.#held.shift()!)
    const loan = consumer.memory?.borrow(BATCH_BYTES_MAX, () => {})
    if (loan?.isGranted === false) {
      loan.repay()
      return
    }
    const run = read().then(
      found => {
        batch.toToken = found.firstToken + found.events.length
        return found
      },
      () => undefined
    )
    const batch: HeldBatch = { fromToken, toToken: fromToken + 1, run, contentGeneration, loan }
    this.#held.push(batch)
  }

  async #read(fromToken: number): Promise<FeedRun> {
    return this.deps.state.read(async ({ context: { segments } }) => {
      const token = Math.max(fromToken, segments.firstToken)
      const last = this.#last
      const cursor =
        last?.segments === segments && last.cursor.token === token ? last.cursor : segments.cursor(token)
      // A dropped read can overlap with the next, so they must not share a cursor.
      this.#last = undefined
      const { format } = this
      const run = await (format === undefined
        ? readRun(cursor, BATCH_EVENTS_MAX, BATCH_BYTES)
        : cursor.nextEncoded({ task: partitionTask, format }, READ_LIMITS))
      this.#last = { segments, cursor }
      return 'events' in run ? run : unpackBatch(run)
    })
  }
}

/** A read that is in progress still needs its memory. */
function repay({ run, loan }: HeldBatch): void {
  void run.then(() => loan?.repay())
}

function runFrom(run: FeedRun, token: number): FeedRun {
  const offset = token - run.firstToken
  return offset <= 0
    ? run
    : { firstToken: token, events: run.events.slice(offset), hashes: run.hashes?.slice(offset) }
}
