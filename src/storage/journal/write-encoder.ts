import { BlockWriter, encodedBytesMax } from './block-format.js'
import type { GroupIndex } from './group-index.js'
import { encodeManifest, type ManifestItem } from './manifest.js'
import {
  encodeRecord,
  hasEntries,
  JournalRecord,
  RecordKind,
  termRuns,
  type WriteAddress
} from './record-format.js'

/** A record and its position in the file. */
interface EncodedRecord {
  readonly record: JournalRecord
  readonly checksum: number
  readonly lastIndex: number
  readonly position: number
  readonly length: number
}

/** With at most this many groups, every manifest lists all of them. Recovery can then tell exactly which groups corruption affects. */
const ALWAYS_COMPLETE_GROUPS = 16
const COMPLETE_EVERY_BYTES = 64 * 1024

/** Encodes the records of one group commit in memory. The group indexes do not change until `applyToIndexes` is called. */
export class WriteEncoder {
  readonly #writer: BlockWriter
  readonly #encoded: EncodedRecord[] = []
  readonly #lastChecksums = new Map<number, number>()
  readonly #lastIndexes = new Map<number, number>()

  constructor(
    readonly address: WriteAddress,
    private readonly memory: { readonly target: Buffer; readonly scratch: ScratchBuffer },
    private readonly groups: ReadonlyMap<number, GroupIndex>
  ) {
    this.#writer = new BlockWriter(address.serial, address.offset, memory.target)
  }

  get bytes(): Buffer {
    return this.#writer.bytes
  }

  get end(): number {
    return this.#writer.position
  }

  get groupNumbers(): Iterable<number> {
    return this.#lastChecksums.keys()
  }

  add(record: JournalRecord): void {
    if (record.kind === RecordKind.manifest || record.kind === RecordKind.identity) {
      this.#writer.record(this.#encode(record, 0, 0))
      return
    }
    const { group, entries } = record
    const index = this.groups.get(group)
    const lastIndex = entries.at(-1)?.index ?? this.#lastIndexes.get(group) ?? index?.lastIndex ?? 0
    const bytes = this.#encode(record, this.#lastChecksums.get(group) ?? index?.lastChecksum ?? 0, lastIndex)
    const { position, end, checksum } = this.#writer.record(bytes)
    this.#lastChecksums.set(group, checksum)
    this.#lastIndexes.set(group, lastIndex)
    this.#encoded.push({ record, checksum, lastIndex, position, length: end - position })
  }

  /** Updates the group indexes from the records. Call this after the fsync. */
  applyToIndexes(groupOf: (group: number) => GroupIndex | undefined): void {
    const { serial } = this.address
    for (const { record, checksum, lastIndex, position, length } of this.#encoded) {
      const group = groupOf(record.group)
      if (group === undefined) continue
      group.lastChecksum = checksum
      group.newestSerial = serial
      if (!hasEntries(record.kind)) continue
      group.hardState = record.hardState
      const count = record.entries.length
      const address = { serial, position, length }
      if (record.isCarried) group.relocate(lastIndex + 1 - count, count, address)
      else group.append(lastIndex + 1 - count, count, termRuns(record.entries), address)
    }
  }

  /** The result is valid until the next call. */
  #encode(record: JournalRecord, previous: number, lastIndex: number): Buffer {
    const context = { previous, write: this.address, lastIndex }
    return encodeRecord(record, context, this.memory.scratch.take(record.bytes))
  }
}

/** Returns an upper bound on the encoded size of a write. */
export function writeBytesMax(records: readonly JournalRecord[], manifest: JournalRecord): number {
  let bytes = encodedBytesMax(manifest.bytes)
  for (let i = 0; i < records.length; i++) bytes += encodedBytesMax(records[i]!.bytes)
  return bytes
}

/** Builds the manifest for each write, and decides whether it lists all groups or only those in the previous write. */
export class ManifestWriter {
  #lastGroups: readonly number[] = []
  #bytesSince = Number.POSITIVE_INFINITY

  constructor(private readonly groups: ReadonlyMap<number, GroupIndex>) {}

  next(previous: WriteAddress): JournalRecord {
    const isComplete = this.groups.size <= ALWAYS_COMPLETE_GROUPS || this.#bytesSince > COMPLETE_EVERY_BYTES
    const items: ManifestItem[] = []
    for (const group of isComplete ? this.groups.keys() : this.#lastGroups) {
      const checksum = this.groups.get(group)?.lastChecksum ?? 0
      if (checksum !== 0) items.push({ group, checksum })
    }
    return JournalRecord.manifest(encodeManifest(previous, isComplete, items))
  }

  /** Makes the next manifest list all groups. Required at the start of a file, and after a group has been added or removed. */
  makeNextComplete(): void {
    this.#bytesSince = Number.POSITIVE_INFINITY
  }

  markWritten(groups: Iterable<number>, bytes: number): void {
    this.#lastGroups = [...groups]
    this.#bytesSince = this.#bytesSince > COMPLETE_EVERY_BYTES ? bytes : this.#bytesSince + bytes
  }
}

/** Records larger than this are rare, so each gets its own temporary buffer. */
const SCRATCH_BYTES_MAX = 1024 * 1024

/**
 * A reusable buffer in which each record is encoded before it is copied into the write. Allocating a buffer per record would put pressure
 * on the garbage collector.
 */
export class ScratchBuffer {
  #buffer = Buffer.alloc(0)

  /** Returns exactly `bytes` uninitialized bytes, which are valid until the next call. */
  take(bytes: number): Buffer {
    if (bytes > SCRATCH_BYTES_MAX) return Buffer.allocUnsafeSlow(bytes)
    if (bytes > this.#buffer.length) {
      this.#buffer = Buffer.allocUnsafeSlow(Math.min(bytes * 2, SCRATCH_BYTES_MAX))
    }
    return this.#buffer.subarray(0, bytes)
  }
}
