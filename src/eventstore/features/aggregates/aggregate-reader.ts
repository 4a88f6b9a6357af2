import { REPLAY_EVENTS_MIN, SHORT_JOB_EVENTS_MAX } from '../../../storage/index.js'
import { ServerError } from '../../../wire/index.js'
import type { StateServices } from '../../core/feature.js'
import type { AggregateRun } from '../../core/index/extent-index.js'
import {
  type BatchFormat,
  batchEncoding,
  type EventBatch,
  emptyBatch,
  encodeRun
} from '../../core/read/event-batch.js'

/** The events that EventStore.ListAggregateEvents asks for. */
export interface AggregateEventsRequest {
  readonly aggregateId: string
  readonly initialSequence: number
  /** Highest sequence number to return (inclusive), or 0 for no upper bound. */
  readonly maxSequence: number
}

/** A range of one aggregate's sequence numbers. Both bounds are inclusive. */
export interface AggregateRange {
  readonly aggregateId: string
  readonly from: number
  readonly to: number
}

/** The subset of a context's state that is needed to read aggregates. */
export type AggregateReadDeps = Pick<StateServices, 'index' | 'segments'>

/** The events of one run that a read needs: `run.positions[from]` to `run.positions[to - 1]`. */
interface RunSlice {
  readonly run: AggregateRun
  from: number
  readonly to: number
}

const EVENTS_PER_READ = 512
const BYTES_PER_READ = 512 * 1024
/** Classic events are sent as they are stored. In a batch, their sequence numbers take the place of tokens. */
const FORMAT: BatchFormat = { view: 'stored' }

/**
 * Yields an aggregate's classic events in sequence order, in batches of at most 512 KiB. A larger event gets a batch of its own. An empty
 * batch is yielded before it, so that the caller can wait for memory. Throws AXONIQ-9000 if retention has deleted a requested event.
 */
export async function* readAggregateEvents(
  state: AggregateReadDeps,
  request: AggregateRange
): AsyncGenerator<EventBatch> {
  const { aggregateId, from, to } = request
  const highest = state.index.highestSequence(aggregateId)
  // Ignore events that are committed after the call starts, even if the caller is still reading by then.
  const last = Math.min(to, highest ?? Number.POSITIVE_INFINITY)
  if (last < from) return
  const slices = (await state.index.runs(aggregateId, from)).flatMap(run => sliceOf(run, from, last))
  const count = slices.reduce((sum, slice) => sum + slice.to - slice.from, 0)
  const reader = count < REPLAY_EVENTS_MIN ? state.segments.cached : state.segments.jobs
  let countMax = EVENTS_PER_READ
  for (let next = 0, expected = from; next < slices.length;) {
    const first = slices[next]!
    const sequence = first.run.firstSequence + first.from
    if (first.run.extent < state.segments.firstToken) {
      const remaining = await firstRemainingSequence(state, aggregateId)
      if (sequence < remaining) throw eventsDeletedError(aggregateId, remaining)
    }
    if (sequence !== expected) throw indexGapError(aggregateId, expected, sequence)
    const reading = reader.points(batchEncoding(FORMAT), locate(slices, next, countMax), BYTES_PER_READ)
    let batch = (await reading) ?? (await readSlice(state, first, countMax, BYTES_PER_READ))
    if (batch.count === 0) {
      yield emptyBatch()
      batch = await readSlice(state, first, 1)
    }
    // Adapt the batch size. If the events are large, only a few fit in one read, so a long list of positions would be wasted.
    if (first.from + batch.count < first.to) countMax = Math.min(batch.count * 2, EVENTS_PER_READ)
    expected += batch.count
    next = advance(slices, next, batch.count)
    yield batch
  }
}

/** Loads what a read of a short aggregate and the next append to it will need. It takes at most one short job. */
export async function prefetchAggregate(
  { index, segments }: AggregateReadDeps,
  aggregateId: string
): Promise<void> {
  if (index.highestSequence(aggregateId) === undefined) await index.load([aggregateId])
  const highest = index.highestSequence(aggregateId) ?? -1
  if (highest < 0 || highest >= SHORT_JOB_EVENTS_MAX) return
  const slices = (await index.runs(aggregateId, 0)).flatMap(run => sliceOf(run, 0, highest))
  await segments.cached.prefetch(locate(slices, 0, SHORT_JOB_EVENTS_MAX), BYTES_PER_READ)
}

function sliceOf(run: AggregateRun, firstSequence: number, lastSequence: number): RunSlice[] {
  const from = Math.max(0, firstSequence - run.firstSequence)
  const to = Math.min(lastSequence - run.firstSequence + 1, run.positions.length)
  return from < to ? [{ run, from, to }] : []
}

/** Locates up to `countMax` events, starting with the slice at `first`. Stops at a gap in the sequence numbers. */
function locate(slices: readonly RunSlice[], first: number, countMax: number) {
  const segmentTokens: number[] = []
  const positions: number[] = []
  const tokens: number[] = []
  for (let next = first; next < slices.length && tokens.length < countMax; next++) {
    const { run, from, to } = slices[next]!
    if (next > first && run.firstSequence + from !== tokens.at(-1)! + 1) break
    for (let i = from; i < to && tokens.length < countMax; i++) {
      segmentTokens.push(run.extent)
      positions.push(run.positions[i]!)
      tokens.push(run.firstSequence + i)
    }
  }
  return { segmentTokens, positions, tokens }
}

/** Removes `count` events from the slices, starting with the slice at `first`. Returns the index of the first slice that is not empty. */
function advance(slices: readonly RunSlice[], first: number, count: number): number {
  let next = first
  for (let left = count; left > 0;) {
    const slice = slices[next]!
    const taken = Math.min(left, slice.to - slice.from)
    slice.from += taken
    left -= taken
    if (slice.from === slice.to) next++
  }
  return next
}

async function readSlice(
  { segments }: AggregateReadDeps,
  { run, from, to }: RunSlice,
  countMax: number,
  bytesMax?: number
): Promise<EventBatch> {
  const events = await segments.eventsAt(
    run.extent,
    run.positions,
    from,
    Math.min(to, from + countMax),
    bytesMax
  )
  return encodeRun(FORMAT, { firstToken: run.firstSequence + from, events })
}

/** Returns the first sequence number after an aggregate's deleted classic events, or 0 if none were deleted. */
export async function firstRemainingSequence(
  { index, segments }: AggregateReadDeps,
  aggregateId: string
): Promise<number> {
  if (segments.firstToken === 0) return 0
  const runs = await index.runs(aggregateId, 0)
  const { firstToken } = segments
  const segment = segments.segmentOf(firstToken).firstToken
  // The deleted range can end in the middle of a segment. This happens while a deletion is only partly done, or if the leader uses a
  // different segment size.
  const found: number[] = []
  if (runs.some(({ extent }) => segment <= extent && extent < firstToken))
    await segments.cursor(firstToken).next(1, 0, found)
  const [firstPosition = Number.POSITIVE_INFINITY] = found
  let remaining = 0
  for (const { extent, firstSequence, positions } of runs) {
    if (extent >= firstToken) break
    const deleted = extent < segment ? positions : positions.filter(position => position < firstPosition)
    if (deleted.length > 0) remaining = firstSequence + deleted.length
  }
  return remaining
}

/** Creates the error for a read of deleted events. Returning only the remaining events would silently rebuild the wrong state. */
function eventsDeletedError(aggregateId: string, remaining: number): ServerError {
  return new ServerError(
    'AXONIQ-9000',
    `Retention has deleted the events of aggregate ${aggregateId} before sequence number ${remaining}. Read from that sequence number or from a snapshot`
  )
}

function indexGapError(aggregateId: string, expected: number, actual: number): ServerError {
  return new ServerError(
    'AXONIQ-9001',
    `The index of aggregate ${aggregateId} jumps from ${expected - 1} to ${actual}. If retention has deleted the events in between, start reading after the gap or from a snapshot. Otherwise, restore this context's state from a backup`
  )
}
