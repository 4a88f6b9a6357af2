import { messageSchema, unknownOutcomeError, validateMessage } from '../../../wire/index.js'
import { checkTransactionSize } from '../../core/append/append-limits.js'
import { encodeEntry } from '../../core/entry.js'
import { type ApiServices, defineFeature, throwIfServerError } from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import {
  cutKeyedSnapshots,
  encodeSequence,
  hashSnapshotKey,
  type KeyedSnapshot,
  KeyedSnapshotEntry,
  KeyedSnapshotKeyKind,
  KeyedSnapshotState,
  type SnapshotPosition
} from './keyed-snapshot-state.js'

const SNAPSHOT = messageSchema('event.dcb.Snapshot')
const SEQUENCE_MAX = 2n ** 63n - 1n

export interface KeyedSnapshotDeps {
  readonly dcb: { requireActive(): void }
}

/** Implements the RPCs of the DcbSnapshotStore service. */
export class KeyedSnapshotApi {
  constructor(
    private readonly store: ApiServices,
    private readonly state: LiveState<KeyedSnapshotState>,
    private readonly deps: KeyedSnapshotDeps
  ) {}

  /** Stores a snapshot (Add), replacing any with the same key and sequence. If `prune` is set, deletes those with a lower sequence. */
  async add(
    key: Buffer,
    { sequence, snapshot }: KeyedSnapshot,
    prune: boolean,
    interceptedBy?: string
  ): Promise<void> {
    validateMessage(snapshot, SNAPSHOT)
    throwIfServerError(checkTransactionSize(1, snapshot.length, this.store.limits))
    const id = hashSnapshotKey(key)
    const kind = prune ? KeyedSnapshotEntry.addAndPrune : KeyedSnapshotEntry.add
    const isDone = await this.#propose(kind, [id, encodeSequence(sequence), snapshot], interceptedBy)
    if (!isDone) await this.#deleteRest(id, sequence)
  }

  /**
   * Deletes all snapshots with a sequence below `to`, lowest first (Delete). A large deletion spans several entries, so that appends can
   * proceed in between.
   */
  delete(key: Buffer, to: bigint): Promise<void> {
    return this.#delete(hashSnapshotKey(key), to)
  }

  /** Deletes the snapshots of a key that `all` has returned. */
  deleteAll(keyHash: Buffer): Promise<void> {
    return this.#delete(keyHash, SEQUENCE_MAX)
  }

  /**
   * Yields every snapshot with the hash of its key, without a read barrier. Each is in an array of its own, which the caller may empty, so
   * that the suspended generator retains none.
   */
  async *all(): AsyncGenerator<{ readonly keyHash: Buffer; readonly snapshot: Buffer }[]> {
    let position: SnapshotPosition | undefined
    const readNext = async () => {
      const found = await this.state.read(state => state.after(position))
      if (found === undefined) return []
      position = found.position
      return [{ keyHash: position.id, snapshot: found.snapshot }]
    }
    for (let batch = await readNext(); batch.length > 0; batch = await readNext()) yield batch
  }

  /** Returns the snapshot with the highest sequence (GetLast). */
  async last(key: Buffer): Promise<KeyedSnapshot | undefined> {
    this.deps.dcb.requireActive()
    await this.store.caughtUp()
    return this.state.read(state => state.newest(hashSnapshotKey(key)))
  }

  /** Yields the snapshots with `from` ≤ sequence < `to` in descending order (List). Reads one at a time, because any may be large. */
  async *list<T = KeyedSnapshot>(
    key: Buffer,
    from: bigint,
    to: bigint,
    /** Converts each snapshot. A suspended generator keeps its variables alive, so a caller that converted it later would hold two copies. */
    convert = (snapshot: KeyedSnapshot) => snapshot as T
  ): AsyncGenerator<T> {
    const converted = (found: KeyedSnapshot | undefined) =>
      found && { sequence: found.sequence, value: convert(found) }
    let next = await this.last(key).then(converted)
    while (next !== undefined) {
      if (from <= next.sequence && next.sequence < to) yield next.value
      const range = { from, to: next.sequence < to ? next.sequence : to, limit: 1 }
      if (range.to <= from) return
      next = await this.state
        .read(state => state.older(hashSnapshotKey(key), range))
        .then(([older]) => converted(older))
    }
  }

  async #delete(id: Buffer, to: bigint): Promise<void> {
    if (!(await this.#deleteSome(id, to))) await this.#deleteRest(id, to)
  }

  /** Continues a request whose first entry has been applied. The request has thus changed something, so any failure is an unknown outcome. */
  async #deleteRest(id: Buffer, to: bigint): Promise<void> {
    try {
      while (!(await this.#deleteSome(id, to)));
    } catch (error) {
      throw unknownOutcomeError('the request took effect, but some older snapshots may remain', error)
    }
  }

  /** Resolves with whether no snapshot below `to` is left. */
  #deleteSome(id: Buffer, to: bigint): Promise<boolean> {
    return this.#propose(KeyedSnapshotEntry.delete, [id, encodeSequence(to)])
  }

  async #propose(kind: number, body: Buffer[], interceptedBy?: string): Promise<boolean> {
    this.deps.dcb.requireActive()
    const rule = kind === KeyedSnapshotEntry.delete ? 'exempt' : 'limited'
    return (
      (await this.store.propose(encodeEntry(this.store.header(kind, interceptedBy), ...body), rule)) !== false
    )
  }
}

/** Snapshots in a DCB context. Clients choose the keys and sequences, and neither is validated against the events. */
export const keyedSnapshotFeature = defineFeature({
  name: 'keyedSnapshots',
  entryKinds: KeyedSnapshotEntry,
  interceptedKinds: [KeyedSnapshotEntry.add, KeyedSnapshotEntry.addAndPrune],
  keyKinds: KeyedSnapshotKeyKind,
  eventKeyKinds: [KeyedSnapshotKeyKind.newest, KeyedSnapshotKeyKind.older],
  open: context => new KeyedSnapshotState(context.overlay, context.keySpace),
  cut: cutKeyedSnapshots,
  serve: (store, state, deps: KeyedSnapshotDeps) => new KeyedSnapshotApi(store, state, deps)
})
