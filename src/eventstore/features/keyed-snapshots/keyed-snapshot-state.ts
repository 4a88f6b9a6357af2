import assert from 'node:assert'
import { createHash } from 'node:crypto'
import type { CommittedEntry } from '../../../consensus/index.js'
import { type EntryHeader, entryBody } from '../../core/entry.js'
import type { FeatureState } from '../../core/feature.js'
import { relativeKey } from '../../core/state/key-values.js'
import { bucketForContext } from '../../core/state/keys.js'
import type { StateOverlay } from '../../core/state/state-overlay.js'
import type { StateCut } from '../../core/state-cut.js'

/** The log entry kinds for DCB snapshots. Body: the hash of the key, a sequence, and the snapshot if one is being added. */
export const KeyedSnapshotEntry = {
  add: 10,
  /** Adds a snapshot and deletes those with a lower sequence. */
  addAndPrune: 11,
  /** Deletes the snapshots with a lower sequence. */
  delete: 12
} as const

const SEQUENCE_BYTES = 8
const ID_BYTES = 32
const SIGN = 2n ** 63n

/** Returns the SHA-256 of a snapshot key. Keys can be of any length, so the state stores this hash as their id. */
export function hashSnapshotKey(key: Buffer): Buffer {
  return createHash('sha256').update(key).digest()
}

/** Encodes any int64 as bytes that sort in numeric order. */
export function encodeSequence(sequence: bigint): Buffer {
  const bytes = Buffer.allocUnsafe(SEQUENCE_BYTES)
  bytes.writeBigUInt64BE(sequence + SIGN)
  return bytes
}

function decodeSequence(bytes: Buffer): bigint {
  return bytes.readBigUInt64BE() - SIGN
}

function decodeSnapshotEntry(entry: Buffer): { id: Buffer; sequence: bigint; snapshot: Buffer } {
  const body = entryBody(entry)
  return {
    id: body.subarray(0, ID_BYTES),
    sequence: decodeSequence(body.subarray(ID_BYTES)),
    snapshot: body.subarray(ID_BYTES + SEQUENCE_BYTES)
  }
}

/** The state store key kinds for DCB snapshots. */
export const KeyedSnapshotKeyKind = {
  /** Suffix: key hash. Value: the highest sequence, a `u8` flag for whether older snapshots exist, and the snapshot. */
  newest: 0x64,
  /** Bucket: key hash. Suffix: sequence. Value: a snapshot other than the newest. */
  older: 0x65,
  /** Like `older` but without a value, so that a deletion does not have to read the snapshots. */
  olderSequence: 0x66
} as const

export interface KeyedSnapshot {
  readonly sequence: bigint
  /** An encoded `Snapshot`. */
  readonly snapshot: Buffer
}

interface NewestSnapshot extends KeyedSnapshot {
  readonly hasOlder: boolean
}

/** The cursor of a scan of all snapshots. It identifies the last one returned. */
export interface SnapshotPosition {
  readonly id: Buffer
  readonly sequence: bigint
  /** Whether the key has more than one snapshot. */
  readonly hasOlder: boolean
}

const SEQUENCE_MIN = -(2n ** 63n)
/** Maximum number of older snapshots that one entry deletes. `apply` depends on it, so it must be the same on every replica. */
const DELETIONS_MAX = 1000
const EMPTY = Buffer.alloc(0)

/**
 * Stores snapshots by key. Clients almost always prune older snapshots when they add one, so that case is implemented by overwriting a
 * single value. It needs no range read, and leaves no deleted keys in the state store.
 */
export class KeyedSnapshotState implements FeatureState {
  /** The result of `prepare`. If the next entry deletes snapshots, `lowest` holds up to `DELETIONS_MAX + 1` of the lowest sequences. */
  #prepared: { readonly newest: NewestSnapshot | undefined; readonly lowest: readonly bigint[] } | undefined

  constructor(
    private readonly overlay: StateOverlay,
    private readonly keySpace: number
  ) {}

  async newest(id: Buffer): Promise<NewestSnapshot | undefined> {
    return decodeNewest(await this.overlay.get(this.#bucket(KeyedSnapshotKeyKind.newest), id))
  }

  /** Returns the snapshot that follows a position, or the first one. They are ordered by id, and then by descending sequence. */
  async after(
    position?: SnapshotPosition
  ): Promise<{ position: SnapshotPosition; snapshot: Buffer } | undefined> {
    if (position?.hasOlder) {
      const [older] = await this.older(position.id, { from: SEQUENCE_MIN, to: position.sequence, limit: 1 })
      if (older) return { position: { ...position, sequence: older.sequence }, snapshot: older.snapshot }
    }
    const range = { gte: Buffer.concat([position?.id ?? EMPTY, Buffer.of(0)]), limit: 1 }
    const [item] = await this.overlay.range(this.#bucket(KeyedSnapshotKeyKind.newest), range)
    if (item === undefined) return undefined
    const { sequence, hasOlder, snapshot } = decodeNewest(item.value)!
    return { position: { id: item.suffix, sequence, hasOlder }, snapshot }
  }

  /** Returns the snapshots other than the newest with `from` ≤ sequence < `to`, in descending order. */
  async older(
    id: Buffer,
    { from, to, limit }: { from: bigint; to: bigint; limit: number }
  ): Promise<KeyedSnapshot[]> {
    const range = { gte: encodeSequence(from), lt: encodeSequence(to), reverse: true, limit }
    const items = await this.overlay.range(this.#bucket(KeyedSnapshotKeyKind.older, id), range)
    return items.map(({ suffix, value }) => ({ sequence: decodeSequence(suffix), snapshot: value }))
  }

  prepare({ kind }: EntryHeader, data: Buffer): Promise<void> | undefined {
    const { id } = decodeSnapshotEntry(data)
    const deletes = kind !== KeyedSnapshotEntry.add
    const newest = decodeNewest(this.overlay.peek(this.#bucket(KeyedSnapshotKeyKind.newest), id))
    if (newest === undefined || (deletes && newest.hasOlder)) return this.#load(id, deletes)
    this.#prepared = { newest, lowest: [] }
    return undefined
  }

  /** Applies an entry. Returns false if another entry is needed to finish deleting the snapshots below the sequence. */
  apply({ kind }: EntryHeader, entry: CommittedEntry): boolean {
    assert(this.#prepared !== undefined, 'prepare() must be called before apply()')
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
    if (newest === undefined) this.overlay.delete(this.#bucket(KeyedSnapshotKeyKind.newest), id)
    else this.overlay.put(this.#bucket(KeyedSnapshotKeyKind.newest), id, encodeNewest(newest))
    return below.length <= DELETIONS_MAX
  }

  async #load(id: Buffer, deletes: boolean): Promise<void> {
    const newest = await this.newest(id)
    const bucket = this.#bucket(KeyedSnapshotKeyKind.olderSequence, id)
    const items =
      deletes && newest?.hasOlder ? await this.overlay.range(bucket, { limit: DELETIONS_MAX + 1 }) : []
    this.#prepared = { newest, lowest: items.map(item => decodeSequence(item.suffix)) }
  }

  /** Stores a snapshot, and returns the key's newest snapshot afterwards. */
  #add(id: Buffer, added: KeyedSnapshot, newest: NewestSnapshot | undefined): NewestSnapshot {
    if (newest === undefined || newest.sequence === added.sequence)
      return { ...added, hasOlder: newest?.hasOlder ?? false }
    const [lower, higher] = added.sequence < newest.sequence ? [added, newest] : [newest, added]
    const suffix = encodeSequence(lower.sequence)
    this.overlay.put(this.#bucket(KeyedSnapshotKeyKind.older, id), suffix, lower.snapshot)
    this.overlay.put(this.#bucket(KeyedSnapshotKeyKind.olderSequence, id), suffix, EMPTY)
    return { ...higher, hasOlder: true }
  }

  #deleteOlder(id: Buffer, sequence: bigint): void {
    for (const kind of [KeyedSnapshotKeyKind.older, KeyedSnapshotKeyKind.olderSequence])
      this.overlay.delete(this.#bucket(kind, id), encodeSequence(sequence))
  }

  #bucket(kind: number, id: Buffer = EMPTY): Buffer {
    return Buffer.concat([bucketForContext(kind, this.keySpace), id])
  }
}

/** Carries the snapshots whose sequence, which clients set to a position, is before the cut. */
export async function cutKeyedSnapshots(cut: StateCut): Promise<undefined> {
  const olderItems = cut.items(KeyedSnapshotKeyKind.older)
  let older = await olderItems.next()
  for await (const [key, value] of cut.items(KeyedSnapshotKeyKind.newest)) {
    const id = key.subarray(1)
    let newest: NewestSnapshot | undefined
    const add = async ({ sequence, snapshot }: KeyedSnapshot) => {
      if (sequence >= cut.nextToken) return
      if (newest !== undefined) {
        const rest = Buffer.concat([id, encodeSequence(newest.sequence)])
        await cut.put(relativeKey(KeyedSnapshotKeyKind.older, rest), newest.snapshot)
        await cut.put(relativeKey(KeyedSnapshotKeyKind.olderSequence, rest), EMPTY)
      }
      newest = { sequence, snapshot, hasOlder: newest !== undefined }
    }
    // Both kinds of keys are sorted by id.
    while (!older.done && id.equals(older.value[0].subarray(1, -SEQUENCE_BYTES))) {
      const [olderKey, snapshot] = older.value
      await add({ sequence: decodeSequence(olderKey.subarray(-SEQUENCE_BYTES)), snapshot })
      older = await olderItems.next()
    }
    await add(decodeNewest(value)!)
    if (newest !== undefined) await cut.put(key, encodeNewest(newest))
  }
}

function encodeNewest({ sequence, hasOlder, snapshot }: NewestSnapshot): Buffer {
  return Buffer.concat([encodeSequence(sequence), Buffer.of(hasOlder ? 1 : 0), snapshot])
}

function decodeNewest(value: Buffer | null | undefined): NewestSnapshot | undefined {
  if (!value) return undefined
  return {
    sequence: decodeSequence(value),
    hasOlder: value[SEQUENCE_BYTES] === 1,
    snapshot: value.subarray(SEQUENCE_BYTES + 1)
  }
}
