import assert from 'node:assert'
import { isTagged } from '../../core/append/stored-event.js'
import { type TimeSlicer, WorkCost } from '../../core/pacing/time-slicer.js'
import { eventTerms, type Term } from '../../core/tags/terms.js'
import type { DeletionStep } from './retention-entries.js'
import type { RetentionState } from './retention-state.js'
import { createTombstone, type Tombstone } from './tombstones.js'

/** Limits on the events that one log entry deletes. A tombstone is typically 25 bytes long, and at most 422. */
const TOMBSTONES_MAX = 2048
const EVENT_BYTES_MAX = 16 * 1024 * 1024
const EVENTS_PER_READ = 128
const BYTES_PER_READ = 512 * 1024

/**
 * Prepares the next step in deleting the events before a token. Reads the oldest remaining events and derives their tombstones. Classic
 * contexts get tombstones too, because they may be converted later. Rejects if an event cannot be read.
 */
export async function prepareDeletion(
  state: RetentionState,
  before: number,
  slicer: TimeSlicer
): Promise<DeletionStep> {
  const { segments } = state.context
  const { dcb, transformations } = state.deps
  const from = segments.firstToken
  assert(before <= segments.nextToken, 'only stored events can be deleted')
  const seen = { from, tagChanges: dcb.changes.count, transformations: transformations.effectiveCount }
  if (state.ignoresDeleted) return { ...seen, to: before, tombstones: [] }
  const last = new Map<Term, readonly [token: number, typeTag: Term | undefined]>()
  const cursor = segments.cursor(from)
  let to = from
  let bytes = 0
  const hasCapacity = () => to < before && last.size < TOMBSTONES_MAX && bytes < EVENT_BYTES_MAX
  const tombstones: Tombstone[] = []
  try {
    while (hasCapacity()) {
      const { events } = await cursor.next(Math.min(before - to, EVENTS_PER_READ), BYTES_PER_READ)
      for (const event of events) {
        if (!hasCapacity()) break
        const stored = eventTerms(event)
        const [name, typeTag, aggregateTag] = stored
        const changed = to < dcb.changes.unchangedFrom ? await dcb.changes.current(to) : undefined
        for (const term of changed === undefined ? stored : [name!, ...changed.tags.keys()])
          last.set(term, [to, term === aggregateTag && !isTagged(event) ? typeTag : undefined])
        to++
        bytes += event.length
        if (slicer.spend(WorkCost.event + stored.length * WorkCost.term)) await slicer.pause()
      }
    }
    for (const [term, found] of last) {
      tombstones.push(createTombstone(term, ...found))
      if (slicer.spend(WorkCost.block)) await slicer.pause()
    }
  } finally {
    slicer.release()
  }
  return { ...seen, to, tombstones }
}
