import { checkEvents, type EventHead, markSnapshot, scanEvent } from '../../../wire/index.js'
import { checkAggregate, checkSize, mayExist } from '../../core/append/append-limits.js'
import type { ContextStore } from '../../core/context-store.js'
import { encodeEntry } from '../../core/entry.js'
import { throwIfRefused } from '../../core/storage-error.js'
import { CHECK_IN_ENTRY, invalidSnapshot, SnapshotEntry } from './snapshot-state.js'

/** The operations of the service EventStore on snapshots. */
export class SnapshotCalls {
  constructor(private readonly store: ContextStore) {}

  /** EventStore.AppendSnapshot */
  async append(event: Buffer): Promise<void> {
    const { store } = this
    const head = scanEvent(event)
    checkEvents([event])
    throwIfRefused(checkSize(1, event.length, store.limits))
    throwIfRefused(checkAggregate(head.aggregateIdentifier, head.sequenceNumber))
    const { isDcb, options } = store
    if (isDcb && options.checkSnapshotSequence) await this.#checkPosition(head)
    const isChecked = !isDcb && (options.checkSnapshotSequence || store.state.featureVersion < CHECK_IN_ENTRY)
    const kind = isChecked ? SnapshotEntry.checked : SnapshotEntry.unchecked
    throwIfRefused(await store.propose(encodeEntry(store.header(kind), event)))
  }

  /** EventStore.ListAggregateSnapshots: newest first; `limit` ≤ 0 is unlimited. */
  async list(aggregateId: string, from: number, to: number, limit: number): Promise<Buffer[]> {
    if (!mayExist(aggregateId)) return []
    await this.store.caughtUp()
    const range = { from: Math.max(0, from), to, limit: limit > 0 ? limit : Number.MAX_SAFE_INTEGER }
    const snapshots = await this.store.read(state => state.parts.snapshots.stored.range(aggregateId, range))
    return snapshots.map(snapshot => markSnapshot(snapshot.event))
  }

  /** A number that none of the aggregate's events has was counted by the client. Reads would send events again that the snapshot covers. */
  async #checkPosition(head: EventHead): Promise<void> {
    await this.store.caughtUp()
    await this.store.parts.aggregates.readTagged(head.aggregateIdentifier, async aggregate => {
      if (!(await aggregate.has(head.sequenceNumber)))
        throw invalidSnapshot(head, await aggregate.highestSequence())
    })
  }
}
