import { BlockWriter, encodedBytesMax } from './block-format.js'
import type { GroupIndex } from './group-index.js'
import { encodeManifest, type ManifestItem } from './manifest.js'
import {
  encodeRecord,
  hasEntries,
  JournalRecord,
  RecordKind,
  recordChecksum,
  termRuns,
  type WritePlace
} from './record-format.js'
import type { Scratch } from './scratch.js'

/** A record and its position in the file. */
interface PlacedRecord {
  readonly record: JournalRecord
  readonly checksum: number
  readonly lastIndex: number
  readonly position: number
  readonly length: number
}

/** With at most this many groups, every manifest lists them all, so that corruption can be attributed precisely. */
const ALWAYS_COMPLETE_GROUPS = 16
const COMPLETE_EVERY_BYTES = 64 * 1024

/** Encodes the records of one group commit in memory. The group indexes do not change until `applyToIndexes` is called. */
export class WriteLayout {
  readonly #writer: BlockWriter
  readonly #placed: PlacedRecord[] = []
  readonly #links = new Map<number, number>()
  readonly #lastIndexes = new Map<number, number>()

  constructor(
    readonly place: WritePlace,
    private readonly memory: { readonly target: Buffer; readonly scratch: Scratch },
    private readonly groups: ReadonlyMap<number, GroupIndex>
  ) {
    this.#writer = new BlockWriter(place.serial, place.offset, memory.target)
  }

  get bytes(): Buffer {
    return this.#writer.bytes
  }

  get end(): number {
    return this.#writer.position
  }

  get groupNumbers(): Iterable<number> {
    return this.#links.keys()
  }

  add(record: JournalRecord): void {
    if (record.kind === RecordKind.manifest || record.kind === RecordKind.identity) {
      this.#writer.record(this.#encode(record, 0, 0))
      return
    }
    const { group, entries } = record
    const index = this.groups.get(group)
    const lastIndex = entries.at(-1)?.index ?? this.#lastIndexes.get(group) ?? index?.lastIndex ?? 0
    const bytes = this.#encode(record, this.#links.get(group) ?? index?.link ?? 0, lastIndex)
    const checksum = recordChecksum(bytes)
    this.#links.set(group, checksum)
    this.#lastIndexes.set(group, lastIndex)
    const { position, end } = this.#writer.record(bytes)
    this.#placed.push({ record, checksum, lastIndex, position, length: end - position })
  }

  /** Updates the group indexes from the records. Call this after the fsync. */
  putInForce(groupOf: (group: number) => GroupIndex | undefined): void {
    const { serial } = this.place
    for (const { record, checksum, lastIndex, position, length } of this.#placed) {
      const group = groupOf(record.group)
      if (group === undefined) continue
      group.link = checksum
      group.newestSerial = serial
      if (!hasEntries(record.kind)) continue
      group.hardState = record.hardState
      const count = record.entries.length
      const place = { serial, position, length }
      if (record.isCarried) group.relocate(lastIndex + 1 - count, count, place)
      else group.append(lastIndex + 1 - count, count, termRuns(record.entries), place)
    }
  }

  /** The result is valid until the next call. */
  #encode(record: JournalRecord, previous: number, lastIndex: number): Buffer {
    const context = { previous, write: this.place, lastIndex }
    return encodeRecord(record, context, this.memory.scratch.take(record.bytes))
  }
}

/** Returns an upper bound on the encoded size of a write. */
export function bytesOf(records: readonly JournalRecord[], manifest: JournalRecord): number {
  let bytes = encodedBytesMax(manifest.bytes)
  for (let i = 0; i < records.length; i++) bytes += encodedBytesMax(records[i]!.bytes)
  return bytes
}

/** Builds the manifest for each write, and decides whether it lists all groups or only those in the previous write. */
export class ManifestWriter {
  #lastGroups: readonly number[] = []
  #bytesSince = Number.POSITIVE_INFINITY

  constructor(private readonly groups: ReadonlyMap<number, GroupIndex>) {}

  next(previous: WritePlace): JournalRecord {
    const isComplete = this.groups.size <= ALWAYS_COMPLETE_GROUPS || this.#bytesSince > COMPLETE_EVERY_BYTES
    const items: ManifestItem[] = []
    for (const group of isComplete ? this.groups.keys() : this.#lastGroups) {
      const checksum = this.groups.get(group)?.link ?? 0
      if (checksum !== 0) items.push({ group, checksum })
    }
    return JournalRecord.manifest(encodeManifest(previous, isComplete, items))
  }

  /** Makes the next manifest list all groups. Required at the start of a file, and after a group has been added or removed. */
  completeNext(): void {
    this.#bytesSince = Number.POSITIVE_INFINITY
  }

  written(groups: Iterable<number>, bytes: number): void {
    this.#lastGroups = [...groups]
    this.#bytesSince = this.#bytesSince > COMPLETE_EVERY_BYTES ? bytes : this.#bytesSince + bytes
  }
}
