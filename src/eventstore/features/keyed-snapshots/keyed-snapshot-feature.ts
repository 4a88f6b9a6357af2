import { checkMessage, DCB_SNAPSHOT_SHAPE, FieldReader } from '../../../wire/index.js'
import { checkSize } from '../../core/append/append-limits.js'
import { encodeEntry } from '../../core/entry.js'
import { defineFeature, type StateCore, type StoreCore } from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import { throwIfRefused } from '../../core/storage-error.js'
import { encodeSequence, idOf, KeyedSnapshotEntry } from './keyed-snapshot-entries.js'
import { type KeyedSnapshot, KeyedSnapshotKey, KeyedSnapshotState } from './keyed-snapshot-state.js'

const SNAPSHOTS_PER_READ = 16
/** After a larger snapshot, the next one is read alone. */
const SMALL_SNAPSHOT_BYTES = 32 * 1024

export interface KeyedSnapshotNeeds {
  readonly dcb: { requireActive(): void }
}

/** The operations of the service DcbSnapshotStore. */
export class KeyedSnapshotCalls {
  constructor(
    private readonly store: Pick<StoreCore, 'limits' | 'header' | 'propose' | 'caughtUp'>,
    private readonly state: LiveState<KeyedSnapshotState>,
    private readonly needs: KeyedSnapshotNeeds
  ) {}

  /** Add: replaces a snapshot with the same key and sequence. With `prune`, those with a lower sequence are deleted. */
  async add(key: Buffer, { sequence, snapshot }: KeyedSnapshot, prune: boolean): Promise<void> {
    checkMessage(new FieldReader(snapshot), DCB_SNAPSHOT_SHAPE)
    throwIfRefused(checkSize(1, snapshot.length, this.store.limits))
    const kind = prune ? KeyedSnapshotEntry.addAndPrune : KeyedSnapshotEntry.add
    const isDone = await this.#propose(kind, idOf(key), encodeSequence(sequence), snapshot)
    if (!isDone) await this.delete(key, sequence)
  }

  /** Delete: all snapshots below `to`. Many are deleted by several entries, the lowest first, so that appends go on in between. */
  async delete(key: Buffer, to: bigint): Promise<void> {
    let isDone = false
    while (!isDone) isDone = await this.#propose(KeyedSnapshotEntry.delete, idOf(key), encodeSequence(to))
  }

  /** GetLast: the snapshot with the highest sequence. */
  async last(key: Buffer): Promise<KeyedSnapshot | undefined> {
    this.needs.dcb.requireActive()
    await this.store.caughtUp()
    return this.state.read(state => state.newest(idOf(key)))
  }

  /** List: `from` ≤ sequence < `to`, descending, in pieces. */
  async *list(key: Buffer, from: bigint, to: bigint): AsyncGenerator<KeyedSnapshot[]> {
    const newest = await this.last(key)
    if (newest === undefined) return
    if (from <= newest.sequence && newest.sequence < to) yield [newest]
    let limit = 1
    for (let below = newest.sequence < to ? newest.sequence : to; from < below; ) {
      const range = { from, to: below, limit }
      const older = await this.state.read(state => state.older(idOf(key), range))
      if (older.length > 0) yield older
      if (older.length < limit) return
      limit = older.every(({ snapshot }) => snapshot.length <= SMALL_SNAPSHOT_BYTES) ? SNAPSHOTS_PER_READ : 1
      below = older.at(-1)!.sequence
    }
  }

  async #propose(kind: number, ...body: Buffer[]): Promise<boolean> {
    this.needs.dcb.requireActive()
    return (await this.store.propose(encodeEntry(this.store.header(kind), ...body))) !== false
  }
}

/** The snapshots of a DCB context. Clients choose their keys and sequences; neither is compared with the events. */
export const keyedSnapshotFeature = defineFeature({
  name: 'keyedSnapshots',
  entryKinds: KeyedSnapshotEntry,
  keyKinds: KeyedSnapshotKey,
  open: (context: StateCore) => new KeyedSnapshotState(context.overlay, context.keySpace),
  serve: (store, state, needs: KeyedSnapshotNeeds) => new KeyedSnapshotCalls(store, state, needs)
})
