import assert from 'node:assert'
import type { CommittedEntry } from '../../../consensus/index.js'
import type { EntryHeader } from '../../core/entry.js'
import type { FeatureState } from '../../core/feature.js'
import { contextBucket } from '../../core/state/keys.js'
import type { StateOverlay } from '../../core/state/state-overlay.js'
import {
  decodeSequence,
  decodeSnapshotEntry,
  encodeSequence,
  KeyedSnapshotEntry,
  SEQUENCE_BYTES
} from './keyed-snapshot-entries.js'

export const KeyedSnapshotKey = {
  /** suffix: id of a key; value: sequence, `u8` whether older ones exist, the snapshot with the highest sequence */
  newest: 0x64,
  /** bucket: id of a key; suffix: sequence; value: any other snapshot */
  older: 0x65,
  /** The same without a value, so that a deletion need not read the snapshots. */
  olderSequence: 0x66
} as const

export interface KeyedSnapshot {
  readonly sequence: bigint
  /** An encoded `Snapshot`. */
  readonly snapshot: Buffer
}

interface Newest extends KeyedSnapshot {
  readonly hasOlder: boolean
}

/** One entry deletes at most this many older snapshots. This is a rule of `apply`. */
const DELETIONS_MAX = 1000
const NOTHING = Buffer.alloc(0)

/** Snapshots by key. Clients nearly always prune, which overwrites one value: no range is read, and no deleted keys pile up. */
export class KeyedSnapshotState implements FeatureState {
  /** `lowest` has the lowest older sequences, if the next entry deletes: one more than it may delete. */
  #prepared: { readonly newest: Newest | undefined; readonly lowest: readonly bigint[] } | undefined

  constructor(
    private readonly overlay: StateOverlay,
    private readonly keySpace: number
  ) {}

  async newest(id: Buffer): Promise<Newest | undefined> {
    return decodeNewest(await this.overlay.get(this.#bucket(KeyedSnapshotKey.newest), id))
  }

  /** The older snapshots with `from` ≤ sequence < `to`, descending. */
  async older(
    id: Buffer,
    { from, to, limit }: { from: bigint; to: bigint; limit: number }
  ): Promise<KeyedSnapshot[]> {
    const range = { gte: encodeSequence(from), lt: encodeSequence(to), reverse: true, limit }
    const items = await this.overlay.range(this.#bucket(KeyedSnapshotKey.older, id), range)
    return items.map(({ suffix, value }) => ({ sequence: decodeSequence(suffix), snapshot: value }))
  }

  prepare({ kind }: EntryHeader, data: Buffer): Promise<void> | undefined {
    const { id } = decodeSnapshotEntry(data)
    const deletes = kind !== KeyedSnapshotEntry.add
    const newest = decodeNewest(this.overlay.peek(this.#bucket(KeyedSnapshotKey.newest), id))
    if (newest === undefined || (deletes && newest.hasOlder)) return this.#load(id, deletes)
    this.#prepared = { newest, lowest: [] }
    return undefined
  }

  /** Returns false when snapshots below the sequence are left for a further entry to delete. */
  apply({ kind }: EntryHeader, entry: CommittedEntry): boolean {
    assert(this.#prepared !== undefined, 'prepared before apply')
    let { newest, lowest } = this.#prepared
    this.#prepared = undefined
    const { id, sequence, snapshot } = decodeSnapshotEntry(entry.data)
    const below = lowest.filter(older => older < sequence)
    if (kind !== KeyedSnapshotEntry.add && newest !== undefined) {
      const deleted = below.slice(0, DELETIONS_MAX)
      for (const older of deleted) this.#deleteOlder(id, older)
      const hasOlder = lowest.length > deleted.length
      newest = !hasOlder && newest.sequence < sequence ? undefined : { ...newest, hasOlder }
    }
    if (kind !== KeyedSnapshotEntry.delete) newest = this.#add(id, { sequence, snapshot }, newest)
    if (newest === undefined) this.overlay.delete(this.#bucket(KeyedSnapshotKey.newest), id)
    else this.overlay.put(this.#bucket(KeyedSnapshotKey.newest), id, encodeNewest(newest))
    return below.length <= DELETIONS_MAX
  }

  async #load(id: Buffer, deletes: boolean): Promise<void> {
    const newest = await this.newest(id)
    const bucket = this.#bucket(KeyedSnapshotKey.olderSequence, id)
    const items =
      deletes && newest?.hasOlder ? await this.overlay.range(bucket, { limit: DELETIONS_MAX + 1 }) : []
    this.#prepared = { newest, lowest: items.map(item => decodeSequence(item.suffix)) }
  }

  /** Returns the newest snapshot after the change. */
  #add(id: Buffer, added: KeyedSnapshot, newest: Newest | undefined): Newest {
    if (newest === undefined || newest.sequence === added.sequence)
      return { ...added, hasOlder: newest?.hasOlder ?? false }
    const [lower, higher] = added.sequence < newest.sequence ? [added, newest] : [newest, added]
    const suffix = encodeSequence(lower.sequence)
    this.overlay.put(this.#bucket(KeyedSnapshotKey.older, id), suffix, lower.snapshot)
    this.overlay.put(this.#bucket(KeyedSnapshotKey.olderSequence, id), suffix, NOTHING)
    return { ...higher, hasOlder: true }
  }

  #deleteOlder(id: Buffer, sequence: bigint): void {
    for (const kind of [KeyedSnapshotKey.older, KeyedSnapshotKey.olderSequence])
      this.overlay.delete(this.#bucket(kind, id), encodeSequence(sequence))
  }

  #bucket(kind: number, id: Buffer = NOTHING): Buffer {
    return Buffer.concat([contextBucket(kind, this.keySpace), id])
  }
}

function encodeNewest({ sequence, hasOlder, snapshot }: Newest): Buffer {
  return Buffer.concat([encodeSequence(sequence), Buffer.of(hasOlder ? 1 : 0), snapshot])
}

function decodeNewest(value: Buffer | null | undefined): Newest | undefined {
  if (!value) return undefined
  return {
    sequence: decodeSequence(value),
    hasOlder: value[SEQUENCE_BYTES] === 1,
    snapshot: value.subarray(SEQUENCE_BYTES + 1)
  }
}
