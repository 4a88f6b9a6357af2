import assert from 'node:assert'
import type { CommittedEntry } from '../../../consensus/index.js'
import { isTagged } from '../../core/append/stored-event.js'
import { type EntryHeader, entryBody } from '../../core/entry.js'
import { type ApiServices, defineFeature, type FeatureState } from '../../core/feature.js'
import { type TimeSlicer, WorkCost } from '../../core/pacing/time-slicer.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { eventTerms, type Term } from '../../core/tags/terms.js'
import {
  DELETION_FEATURE_VERSION,
  DeletionEntry,
  type DeletionStep,
  decodeDeletion,
  encodeDeletion
} from './retention-entries.js'
import type { RetentionApi } from './retention-feature.js'
import type { RetentionState } from './retention-state.js'
import { createTombstone, type Tombstone } from './tombstones.js'

/** Deletion depends on the two features that can change an event's name or tags, because tombstones record both. */
export interface DeletionStateDeps {
  readonly retention: RetentionState
  readonly transformations: { readonly effectiveCount: number }
  readonly dcb: {
    readonly changes: {
      readonly count: number
      readonly unchangedFrom: number
      tokenOf(change: number): Promise<number>
      current(token: number): Promise<{ readonly tags: ReadonlyMap<Term, unknown> } | undefined>
    }
  }
}

/** Applies deletions. Their effects are part of the retention state. */
export class DeletionState implements FeatureState {
  /** Set by `prepare` if the next entry would delete an event whose tags have changed since the leader read them. */
  #wasRetagged = false

  constructor(readonly deps: DeletionStateDeps) {}

  async prepare(_header: EntryHeader, data: Buffer): Promise<void> {
    const { from, to, tagChanges } = decodeDeletion(entryBody(data))
    const { changes } = this.deps.dcb
    this.#wasRetagged = false
    if (from >= changes.unchangedFrom) return
    for (let change = tagChanges; change < changes.count && !this.#wasRetagged; change++) {
      const token = await changes.tokenOf(change)
      this.#wasRetagged = from <= token && token < to
    }
  }

  /** Returns false, and deletes nothing, if the events have changed since the leader derived the tombstones. */
  apply(_header: EntryHeader, entry: CommittedEntry): boolean {
    const { retention, transformations } = this.deps
    const step = decodeDeletion(entryBody(entry.data))
    const isCurrent = !this.#wasRetagged && step.transformations === transformations.effectiveCount
    if (!isCurrent || step.from !== retention.context.segments.firstToken || step.to <= step.from)
      return false
    retention.delete(step)
    return true
  }
}

/** Proposes the deletion of old events; `src/cluster/tiering` decides when. */
export class DeletionApi {
  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<DeletionState>,
    private readonly retention: RetentionApi
  ) {}

  /** Prepares one bounded step of deleting the events before this token. Changes nothing. Rejects if the events cannot be read. */
  prepareDeletion(before: number): Promise<DeletionStep> {
    const { streamsEnded } = this.store
    const caller = {
      get cancelled() {
        return streamsEnded.aborted
      }
    }
    return this.state.read(state => prepareDeletion(state.deps, before, this.store.createTimeSlicer(caller)))
  }

  /** Permanently deletes events on all replicas. Returns false, and deletes nothing, if the events changed after `prepareDeletion`. */
  async delete(deletion: DeletionStep): Promise<boolean> {
    return (await this.retention.propose(DeletionEntry.delete, encodeDeletion(deletion))) === true
  }
}

/**
 * Deletes old events, and leaves their tombstones (ADR 29). It is a feature of its own, because DCB conditions consult the tombstones of
 * the retention feature, whereas a new tombstone records DCB tags.
 */
export const deletionFeature = defineFeature({
  name: 'deletion',
  entryKinds: DeletionEntry,
  featureVersion: DELETION_FEATURE_VERSION,
  open: (_context, _saved: undefined, deps: DeletionStateDeps) => new DeletionState(deps),
  cut: () => undefined,
  serve: (store, state, deps: { readonly retention: RetentionApi }) =>
    new DeletionApi(store, state, deps.retention)
})

/** Limits on the events that one log entry deletes. A tombstone is typically 25 bytes long, and at most 422. */
const TOMBSTONES_MAX = 2048
const EVENT_BYTES_MAX = 16 * 1024 * 1024
const EVENTS_PER_READ = 128
const BYTES_PER_READ = 512 * 1024

/**
 * Prepares the next step in deleting the events before a token. Reads the oldest remaining events and derives their tombstones. Classic
 * contexts get tombstones too, because they may be converted later. Rejects if an event cannot be read.
 */
async function prepareDeletion(
  { retention, dcb, transformations }: DeletionStateDeps,
  before: number,
  slicer: TimeSlicer
): Promise<DeletionStep> {
  const { segments } = retention.context
  const from = segments.firstToken
  assert(before <= segments.nextToken, 'only stored events can be deleted')
  const seen = { from, tagChanges: dcb.changes.count, transformations: transformations.effectiveCount }
  if (retention.ignoresDeleted) return { ...seen, to: before, tombstones: [] }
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
