import { ServerError } from '../../../wire/index.js'
import type { StateServices } from '../../core/feature.js'
import type { AggregateRun, RunReadRange } from '../../core/index/extent-index.js'

/** The request of EventStore.ListAggregateEvents. */
export interface AggregateEventsRequest {
  readonly aggregateId: string
  readonly initialSequence: number
  /** Highest sequence number to return (inclusive), or 0 for no upper bound. */
  readonly maxSequence: number
  readonly allowSnapshots: boolean
}

/** A range of one aggregate's sequence numbers. Both bounds are inclusive. */
export interface AggregateRange {
  readonly aggregateId: string
  readonly from: number
  readonly to: number
}

/** The subset of a context's state that is needed to read aggregates. */
export type AggregateReadDeps = Pick<StateServices, 'index' | 'segments' | 'options'>

const EVENTS_PER_READ = 128
/** How long events are assumed to remain in the operating system's page cache after they have been read. */
const PAGE_CACHE_MS = 60_000
const BYTES_PER_READ = 512 * 1024

/**
 * Yields an aggregate's classic events in sequence order, in batches of at most 512 KiB. A larger event gets a batch of its own. An empty
 * batch is yielded before it, so that the caller can wait for memory. Throws AXONIQ-9000 if retention has deleted a requested event.
 */
export async function* readAggregateEvents(
  state: AggregateReadDeps,
  request: AggregateRange
): AsyncGenerator<Buffer[]> {
  const { aggregateId, from, to } = request
  const highest = state.index.highestSequence(aggregateId)
  // Ignore events that are committed after the call starts, even if the caller is still reading by then.
  const last = Math.min(to, highest ?? Number.POSITIVE_INFINITY)
  if (last < from) return
  let expected = from
  let count = EVENTS_PER_READ
  const runs = await state.index.runs(aggregateId, from)
  for (const run of runs) {
    const end = Math.min(last - run.firstSequence + 1, run.positions.length)
    let i = Math.max(0, from - run.firstSequence)
    if (i >= end) continue
    if (run.extent < state.segments.firstToken) {
      const remaining = await firstRemainingSequence(state, aggregateId)
      if (run.firstSequence + i < remaining) throw eventsDeletedError(aggregateId, remaining)
    }
    expected = assertContiguous(aggregateId, expected, run, i)
    const read = { from: i, to: end, atMs: state.options.clock.monotonicMs() }
    while (i < end) {
      const next = Math.min(i + count, end)
      const found = repeatsLastRead(run, read)
        ? state.segments.rereadEventsAt(run.extent, run.positions.slice(i, next), BYTES_PER_READ)
        : state.segments.eventsAt(run.extent, run.positions, i, next, BYTES_PER_READ)
      let events = found instanceof Promise ? await found : found
      if (events.length === 0) {
        yield events
        events = await state.segments.eventsAt(run.extent, run.positions, i, i + 1)
      }
      // Adapt the batch size. If the events are large, only a few fit in one read, so a long list of positions would be wasted.
      if (i + events.length < end) count = Math.min(events.length * 2, EVENTS_PER_READ)
      expected += events.length
      i += events.length
      yield events
    }
    run.lastRead = read
  }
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

function repeatsLastRead({ lastRead }: AggregateRun, { from, to, atMs }: RunReadRange): boolean {
  if (lastRead === undefined) return false
  return lastRead.from <= from && to <= lastRead.to && atMs - lastRead.atMs <= PAGE_CACHE_MS
}

function assertContiguous(aggregateId: string, expected: number, run: AggregateRun, offset: number): number {
  const actual = run.firstSequence + offset
  if (actual !== expected) {
    throw new ServerError(
      'AXONIQ-9001',
      `The index of aggregate ${aggregateId} jumps from ${expected - 1} to ${actual}. If retention has deleted the events in between, start reading after the gap or from a snapshot. Otherwise, restore this context's state from a backup`
    )
  }
  return expected
}
