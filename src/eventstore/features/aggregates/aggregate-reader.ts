import { ServerError } from '../../../wire/index.js'
import type { StateCore } from '../../core/feature.js'
import type { AggregateRun, RunRead } from '../../core/index/segment-index.js'

/** EventStore.ListAggregateEvents */
export interface AggregateEventsRequest {
  readonly aggregateId: string
  readonly initialSequence: number
  /** Inclusive; 0: no upper bound. */
  readonly maxSequence: number
  readonly allowSnapshots: boolean
}

export interface AggregateRequest {
  readonly aggregateId: string
  /** Inclusive. */
  readonly from: number
  /** Inclusive. */
  readonly to: number
}

export type AggregateSource = Pick<StateCore, 'index' | 'segments' | 'options'>

const EVENTS_PER_READ = 128
/** For so long after a read, its events are taken to be in the page cache of the operating system. */
const PAGE_CACHE_MS = 60_000
const BYTES_PER_READ = 512 * 1024

/**
 * An aggregate's events in sequence order, in pieces that a slow caller may take one at a time (EventStore.ListAggregateEvents).
 * A piece has at most 512 KiB, or is one larger event. An empty piece announces such an event, so that the caller can wait for memory.
 */
export async function* readAggregateEvents(
  state: AggregateSource,
  request: AggregateRequest
): AsyncGenerator<Buffer[]> {
  const { aggregateId, from, to } = request
  const highest = state.index.highestSequence(aggregateId)
  // Events committed after the call began are not part of the answer, however slowly it is read.
  const last = Math.min(to, highest ?? Number.POSITIVE_INFINITY)
  if (last < from) return
  let expected = from
  let count = EVENTS_PER_READ
  const runs = await state.index.runs(aggregateId, from)
  for (const run of runs) {
    const end = Math.min(last - run.firstSequence + 1, run.positions.length)
    let i = Math.max(0, from - run.firstSequence)
    if (i >= end) continue
    if (run.part < state.segments.firstToken) {
      const remaining = await firstRemainingSequence(state, aggregateId)
      if (run.firstSequence + i < remaining) throw beginningDeleted(aggregateId, remaining)
    }
    expected = assertContiguous(aggregateId, expected, run, i)
    const read = { from: i, to: end, atMs: state.options.clock.monotonicMs() }
    while (i < end) {
      const next = Math.min(i + count, end)
      const found = repeatsLastRead(run, read)
        ? state.segments.rereadEventsAt(run.part, run.positions.slice(i, next), BYTES_PER_READ)
        : state.segments.eventsAt(run.part, run.positions, i, next, BYTES_PER_READ)
      let events = found instanceof Promise ? await found : found
      if (events.length === 0) {
        yield events
        events = await state.segments.eventsAt(run.part, run.positions, i, i + 1)
      }
      // After large events, looking at many more would be wasted.
      if (i + events.length < end) count = Math.min(events.length * 2, EVENTS_PER_READ)
      expected += events.length
      i += events.length
      yield events
    }
    run.lastRead = read
  }
}

/** The sequence number that follows the deleted classic events of an aggregate; 0 when none is deleted. */
export async function firstRemainingSequence(
  { index, segments }: AggregateSource,
  aggregateId: string
): Promise<number> {
  if (segments.firstToken === 0) return 0
  const runs = await index.runs(aggregateId, 0)
  const { firstToken } = segments
  const segment = segments.segmentOf(firstToken).firstToken
  // A deletion may end within a segment: between two of its steps, and where the leader has another segment size.
  const found: number[] = []
  if (runs.some(({ part }) => segment <= part && part < firstToken))
    await segments.cursor(firstToken).next(1, 0, found)
  const [firstPosition = Number.POSITIVE_INFINITY] = found
  let remaining = 0
  for (const { part, firstSequence, positions } of runs) {
    if (part >= firstToken) break
    const deleted = part < segment ? positions : positions.filter(position => position < firstPosition)
    if (deleted.length > 0) remaining = firstSequence + deleted.length
  }
  return remaining
}

/** The remaining events alone would give the application a wrong state, without any sign of it. */
function beginningDeleted(aggregateId: string, remaining: number): ServerError {
  return new ServerError(
    'AXONIQ-9000',
    `Retention has deleted the events of aggregate ${aggregateId} before sequence number ${remaining}: read it from there, or from a snapshot`
  )
}

function repeatsLastRead({ lastRead }: AggregateRun, { from, to, atMs }: RunRead): boolean {
  if (lastRead === undefined) return false
  return lastRead.from <= from && to <= lastRead.to && atMs - lastRead.atMs <= PAGE_CACHE_MS
}

function assertContiguous(aggregateId: string, expected: number, run: AggregateRun, offset: number): number {
  const actual = run.firstSequence + offset
  if (actual !== expected) {
    throw new ServerError(
      'AXONIQ-9001',
      `The index of aggregate ${aggregateId} jumps from ${expected - 1} to ${actual}. If retention has deleted the events in between, read it from there or from a snapshot. Otherwise restore this context's state from a backup`
    )
  }
  return expected
}
