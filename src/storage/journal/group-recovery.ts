import type { LogCheckpoint } from '../log-storage.js'
import { COLD_COPY_ADVICE, REPLACE_ADVICE } from '../replace-advice.js'
import { GroupIndex } from './group-index.js'
import type { Manifest, ManifestItem } from './manifest.js'
import {
  hasEntries,
  lastIndexAtCopy,
  type RecordHeader,
  RecordKind,
  recordBody,
  recordChecksum,
  summarizeEntries
} from './record-format.js'
import type { RecordPlace } from './run-list.js'

/**
 * Rebuilds the groups from their records, in the order of writing, and finds the groups that lost a record. A record lost in the middle
 * breaks the chain of checksums, and leaves a gap if it held entries above the checkpoint. A group's newest record holds its hard state; if
 * it is lost, a later manifest still names it.
 */
export class GroupRecovery {
  readonly groups = new Map<number, GroupIndex>()
  readonly removed = new Set<number>()
  /** Groups whose newest record is known to be lost. */
  readonly #lost = new Set<number>()
  /** Groups that may have lost records: whole writes are missing, and no later manifest says what they held. */
  readonly #suspects = new Set<number>()

  constructor(private readonly checkpoints: ReadonlyMap<number, LogCheckpoint>) {
    for (const [group, checkpoint] of checkpoints) this.groups.set(group, new GroupIndex(checkpoint))
  }

  record(header: RecordHeader, record: Buffer, place: RecordPlace): void {
    if (header.kind === RecordKind.tombstone) {
      this.#remove(header.group)
      return
    }
    // A removed group gets no records, unless it has begun again.
    this.removed.delete(header.group)
    const group = this.#group(header.group)
    if (group.link !== 0 && group.link !== header.previous) group.breakOff()
    this.#lost.delete(header.group)
    this.#suspects.delete(header.group)
    group.link = recordChecksum(record)
    group.newestSerial = place.serial
    if (header.kind === RecordKind.damage) group.damage = recordBody(record).toString()
    if (!hasEntries(header.kind)) return
    const { hardState, firstIndex, count, terms } = summarizeEntries(record)
    group.hardState = hardState
    // The commit index of this record includes the checkpoint, so the log matched the checkpoint when the record was written. Earlier
    // entries that do not match it are dropped.
    if (hardState.commit >= group.firstIndex - 1) group.dropOverruled()
    if (header.kind === RecordKind.entries) group.append(firstIndex, count, terms, place)
    else {
      // The end of the log shows which entries must be there, even if the records that held them are lost.
      group.append(lastIndexAtCopy(record) + 1, 0, [], place)
      group.restoreCopy(firstIndex, count, terms, place)
    }
  }

  /** Compares the records so far with what the next write says about them. */
  compare(manifest: Manifest): void {
    for (const item of manifest.items) this.#compareItem(item)
    if (!manifest.isComplete) return
    const named = new Set(manifest.items.map(({ group }) => group))
    for (const [number, { link }] of this.groups) if (link !== 0 && !named.has(number)) this.#remove(number)
    this.#suspects.clear()
  }

  /** Called where whole writes are missing: any group may have lost a record. */
  suspectAll(): void {
    for (const number of this.groups.keys()) this.#suspects.add(number)
  }

  /** Sets `damage` of every group that can't continue. Returns the groups whose damage must still be written to the journal. */
  finish(where: string | undefined): number[] {
    const damaged: number[] = []
    for (const [number, group] of this.groups) {
      if (group.damage === undefined) {
        group.dropOverruled()
        const loss = this.#lossOf(number, group)
        if (loss === undefined) continue
        group.damage = words(number, loss, where)
        group.isStateOlder = where === undefined && !this.#lost.has(number) && !this.#suspects.has(number)
        if (group.isStateOlder) continue
        damaged.push(number)
      }
      // The remaining entries of this group are not used, and must not keep files from being retired.
      group.breakOff()
    }
    return damaged
  }

  #compareItem({ group: number, checksum }: ManifestItem): void {
    if (this.removed.has(number)) return
    if (this.#group(number).link === checksum) this.#suspects.delete(number)
    else this.#lost.add(number)
  }

  #lossOf(number: number, group: GroupIndex): string | undefined {
    const { firstGap, lastIndex, hardState } = group
    if (this.#lost.has(number)) return `what was written after entry ${lastIndex} is lost`
    if (this.#suspects.has(number)) return `what was written after entry ${lastIndex} may be lost`
    if (firstGap !== undefined) return missing(firstGap.from, firstGap.to)
    const commit = hardState?.commit ?? 0
    if (commit > lastIndex) return missing(lastIndex + 1, commit)
    return undefined
  }

  #remove(number: number): void {
    this.groups.delete(number)
    this.removed.add(number)
    this.#lost.delete(number)
    this.#suspects.delete(number)
  }

  #group(number: number): GroupIndex {
    let group = this.groups.get(number)
    if (group === undefined) {
      group = new GroupIndex(this.checkpoints.get(number) ?? { index: 0, term: 0 })
      this.groups.set(number, group)
    }
    return group
  }
}

/** The entries were lost with their records, or were dropped because of a checkpoint that is newer than the present one. */
function missing(first: number, last: number): string {
  return `entries ${first} to ${last} are missing, and the state store does not contain them`
}

function words(group: number, loss: string, where: string | undefined): string {
  const place = where === undefined ? '' : ` (${where})`
  return `The journal of replication group ${group} is damaged: ${loss}${place}. Restore this node from a backup. ${COLD_COPY_ADVICE}. A node by itself can also go on with the events in its files, without journal and state store. ${REPLACE_ADVICE}`
}
