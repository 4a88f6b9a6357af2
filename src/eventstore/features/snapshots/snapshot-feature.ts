import type { Reservation } from '../../../kernel/index.js'
import type { MessageBatch } from '../../../wire/grpc/index.js'
import { readEventContent, type ScannedEvent, scanEvent, withSnapshotFlag } from '../../../wire/index.js'
import {
  checkAggregate,
  checkTransactionSize,
  isValidAggregateId,
  validateClassicEvent
} from '../../core/append/append-limits.js'
import { encodeEntry } from '../../core/entry.js'
import { type ApiServices, defineFeature, throwIfServerError } from '../../core/feature.js'
import type { Cancellable } from '../../core/pacing/time-slicer.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { cutSnapshots } from './snapshot-cut.js'
import {
  invalidSnapshotError,
  SEQUENCE_CHECK_VERSION,
  SnapshotEntry,
  SnapshotKeyKind,
  type SnapshotOptions,
  type SnapshotRange,
  SnapshotState,
  type SnapshotStateDeps,
  type StoredSnapshot
} from './snapshot-state.js'

/** An id may have 64 KiB, so a page takes up to 4 MiB in UTF-16. */
const IDS_PER_PAGE = 32

/** A range of an aggregate's sequence numbers. Both bounds are inclusive, and a `maxSequence` of 0 means no bound. */
interface AggregateRequest {
  readonly aggregateId: string
  readonly initialSequence: number
  readonly maxSequence: number
}

export interface SnapshotDeps {
  readonly options: SnapshotOptions
  readonly dcb: { readonly isActive: boolean }
  readonly aggregates: {
    batches(
      request: AggregateRequest,
      caller?: Cancellable,
      isCaughtUp?: boolean
    ): AsyncGenerator<MessageBatch>
    readTagged(
      aggregateId: string,
      read: (aggregate: {
        has(sequence: number): Promise<boolean>
        highestSequence(): Promise<number>
      }) => Promise<void>,
      caller?: Cancellable
    ): Promise<void>
  }
}

/**
 * Returns whether a snapshot has the payload type of a deleted event. The protocol cannot delete a snapshot, so erasure overwrites it with a
 * blank one. That must never be served, because a client would take it for the aggregate's state and skip the events before it.
 */
export function isBlankSnapshot(snapshot: Buffer): boolean {
  // Only the type counts, because an interceptor may have encrypted the empty data.
  return readEventContent(snapshot).event.payload?.type === 'empty'
}

/** Implements the snapshot RPCs of the EventStore service. */
export class SnapshotApi {
  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<SnapshotState>,
    private readonly deps: SnapshotDeps
  ) {}

  /** Total number of snapshots ever stored. */
  get count(): number {
    return this.state.current.stored.count
  }

  /** Stores a snapshot (EventStore.AppendSnapshot). Rejects with AXONIQ-2000 if its sequence number fails the configured check. */
  async append(event: Buffer, caller?: Cancellable, interceptedBy?: string): Promise<void> {
    const { store } = this
    validateClassicEvent(event)
    const head = scanEvent(event)
    throwIfServerError(checkTransactionSize(1, event.length, store.limits))
    throwIfServerError(checkAggregate(head.aggregateIdentifier, head.sequenceNumber))
    const { options } = this.deps
    const isDcb = this.deps.dcb.isActive
    if (isDcb && options.checkSnapshotSequence) await this.#checkPosition(head, caller)
    const isChecked =
      !isDcb && (options.checkSnapshotSequence || store.featureVersion < SEQUENCE_CHECK_VERSION)
    const kind = isChecked ? SnapshotEntry.checked : SnapshotEntry.unchecked
    throwIfServerError(await store.propose(encodeEntry(store.header(kind, interceptedBy), event)))
  }

  /**
   * Yields an aggregate's events in batches (EventStore.ListAggregateEvents). If the request starts at 0 and allows snapshots, the newest
   * snapshot comes first and replaces the events that it covers. An empty batch announces a snapshot or a large event.
   */
  readAggregate(
    request: AggregateRequest & { readonly allowSnapshots: boolean },
    caller?: Cancellable
  ): AsyncGenerator<Buffer[] | MessageBatch> {
    return request.allowSnapshots && request.initialSequence <= 0 && isValidAggregateId(request.aggregateId)
      ? this.#readFromSnapshot(request, caller)
      : this.deps.aggregates.batches(request, caller)
  }

  /** Returns an aggregate's snapshots from `from` to `to` (inclusive), newest first. A `limit` ≤ 0 means no limit. */
  async list(aggregateId: string, from: number, to: number, limit: number): Promise<Buffer[]> {
    if (!isValidAggregateId(aggregateId)) return []
    await this.store.caughtUp()
    const range = { from: Math.max(0, from), to, limit: limit > 0 ? limit : Number.MAX_SAFE_INTEGER }
    const snapshots = await this.range(aggregateId, range)
    return snapshots.map(snapshot => withSnapshotFlag(snapshot.event))
  }

  /** Returns an aggregate's snapshots in stored form, newest first, without a read barrier. */
  range(aggregateId: string, range: SnapshotRange): Promise<StoredSnapshot[]> {
    return this.state.read(({ stored }) => stored.range(aggregateId, range))
  }

  /** Returns whether an aggregate has any snapshots, without a read barrier. */
  has(aggregateId: string): Promise<boolean> {
    return this.state.read(async ({ stored }) => stored.has(aggregateId))
  }

  /** Returns the newest snapshot with a sequence number of at most `to`, unless it is blank. There is no read barrier. */
  async newest(aggregateId: string, to: number): Promise<StoredSnapshot | undefined> {
    const newest = await this.state.read(({ stored }) => stored.newest(aggregateId, to))
    return newest && isBlankSnapshot(newest.event) ? undefined : newest
  }

  /** Returns up to `limit` ids of aggregates that have snapshots, in byte order, starting after `after` if it is given. */
  aggregateIds(after: string | undefined, limit: number): Promise<string[]> {
    return this.state.read(({ stored }) => stored.aggregates(after, limit))
  }

  /**
   * Yields every snapshot that is not blank, in stored form, without a read barrier. Each is in an array of its own, which the caller may
   * empty, so that the suspended generator retains none. The aggregate ids that it does retain are charged to `memory`.
   */
  async *all(memory: Reservation): AsyncGenerator<Buffer[]> {
    const idsAfter = (id?: string) => this.aggregateIds(id, IDS_PER_PAGE)
    for (let ids = await idsAfter(); ids.length > 0; ids = await idsAfter(ids.at(-1))) {
      const idBytes = ids.reduce((sum, { length }) => sum + 2 * length, 0)
      memory.charge(idBytes)
      for (const id of ids) {
        for (let to = Number.MAX_SAFE_INTEGER; to >= 0;) {
          const batch = await this.range(id, { from: 0, to, limit: 1 }).then(([found]) => {
            to = (found?.sequenceNumber ?? 0) - 1
            return found === undefined || isBlankSnapshot(found.event) ? [] : [found.event]
          })
          if (batch.length > 0) yield batch
        }
      }
      memory.release(idBytes)
    }
  }

  /**
   * Calls `watcher` for each new snapshot until `stop` is called. A state transfer also ends the watch, and `isCurrent` then returns false.
   * `watcher` runs inside `apply` and must not throw.
   */
  watch(watcher: (aggregateId: string, sequenceNumber: number) => void): {
    stop(): void
    isCurrent(): boolean
  } {
    const watched = this.state.current
    return { stop: watched.stored.watch(watcher), isCurrent: () => this.state.current === watched }
  }

  async *#readFromSnapshot(
    { aggregateId, maxSequence }: AggregateRequest,
    caller: Cancellable | undefined
  ): AsyncGenerator<Buffer[] | MessageBatch> {
    await this.store.caughtUp()
    let initialSequence = 0
    if (await this.has(aggregateId)) {
      yield []
      initialSequence = yield* this.#yieldNewest(aggregateId, maxSequence || Number.MAX_SAFE_INTEGER)
    }
    yield* this.deps.aggregates.batches({ aggregateId, initialSequence, maxSequence }, caller, true)
  }

  /**
   * Yields the newest snapshot, if there is one, and returns the sequence number of the next event. A suspended generator retains its
   * variables, so only the batch refers to the snapshot. The consumer empties it.
   */
  async *#yieldNewest(aggregateId: string, to: number): AsyncGenerator<Buffer[], number> {
    const snapshot = await this.newest(aggregateId, to).then(
      stored => stored && { next: stored.sequenceNumber + 1, batch: [withSnapshotFlag(stored.event)] }
    )
    if (snapshot === undefined) return 0
    yield snapshot.batch
    return snapshot.next
  }

  /**
   * Rejects a snapshot if its sequence number does not belong to any event of the aggregate. Such a number comes from a client that counts
   * events. If the snapshot were stored, later reads would resend events that it already covers.
   */
  async #checkPosition(head: ScannedEvent, caller: Cancellable | undefined): Promise<void> {
    await this.store.caughtUp()
    await this.deps.aggregates.readTagged(
      head.aggregateIdentifier,
      async aggregate => {
        if (!(await aggregate.has(head.sequenceNumber)))
          throw invalidSnapshotError(head, await aggregate.highestSequence())
      },
      caller
    )
  }
}

/** Stores aggregate snapshots. Its checkpoint value is the total number of snapshots ever stored. */
export const snapshotFeature = defineFeature({
  name: 'snapshots',
  entryKinds: SnapshotEntry,
  interceptedKinds: Object.values(SnapshotEntry),
  keyKinds: SnapshotKeyKind,
  eventKeyKinds: [SnapshotKeyKind.snapshot],
  featureVersion: SEQUENCE_CHECK_VERSION,
  initial: 0,
  open: (context, count: number, deps: SnapshotStateDeps) => new SnapshotState(context, count, deps),
  cut: cutSnapshots,
  serve: (store, state, deps: SnapshotDeps) => new SnapshotApi(store, state, deps)
})
