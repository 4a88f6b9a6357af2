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
 * Rebuilds the group indexes by replaying records in write order, and detects groups that have lost a record. A lost record in the middle
 * breaks the checksum chain, and leaves a gap if it held entries above the checkpoint. The loss of a group's newest record, which holds its
 * hard state, is detected because a later manifest still lists it.
 */
export class GroupRecovery {
  readonly groups = new Map<number, GroupIndex>()
  readonly removed = new Set<number>()
  /** Groups whose newest record is known to be lost. */
  readonly #lost = new Set<number>()
  /** Groups that may have lost records, because entire writes are missing and no later manifest shows what they contained. */
  readonly #suspects = new Set<number>()

  constructor(private readonly checkpoints: ReadonlyMap<number, LogCheckpoint>) {
    for (const [group, checkpoint] of checkpoints) this.groups.set(group, new GroupIndex(checkpoint))
  }

  record(header: RecordHeader, record: Buffer, place: RecordPlace): void {
    if (header.kind === RecordKind.tombstone) {
      this.#remove(header.group)
      return
    }
    // A record for a removed group means that the group has been recreated.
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
    // This record's commit index covers the checkpoint, so the log matched the checkpoint when the record was written. Drop any earlier
    // entries that conflict with it.
    if (hardState.commit >= group.firstIndex - 1) group.dropOverruled()
    if (header.kind === RecordKind.entries) group.append(firstIndex, count, terms, place)
    else {
      // The last index shows which entries must exist, even if the records that held them are lost.
      group.append(lastIndexAtCopy(record) + 1, 0, [], place)
      group.restoreCopy(firstIndex, count, terms, place)
    }
  }

  /** Checks the records replayed so far against the manifest of the next write. */
  compare(manifest: Manifest): void {
    for (const item of manifest.items) this.#compareItem(item)
    if (!manifest.isComplete) return
    const named = new Set(manifest.items.map(({ group }) => group))
    for (const [number, { link }] of this.groups) if (link !== 0 && !named.has(number)) this.#remove(number)
    this.#suspects.clear()
  }

  /** Marks every group as possibly having lost a record. Called when entire writes are missing. */
  suspectAll(): void {
    for (const number of this.groups.keys()) this.#suspects.add(number)
  }

  /** Sets `corruption` on every group that cannot continue. Returns the groups whose corruption has yet to be recorded in the journal. */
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
      // The group's remaining entries are unusable, and must not pin files.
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
    if (this.#lost.has(number)) return `everything written after entry ${lastIndex} is lost`
    if (this.#suspects.has(number)) return `anything written after entry ${lastIndex} may be lost`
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

/** Either the records with these entries were lost, or they were dropped for a checkpoint that is newer than the current one. */
function missing(first: number, last: number): string {
  return `entries ${first} to ${last} are missing, and the state store does not contain them`
}

function words(group: number, loss: string, where: string | undefined): string {
  const place = where === undefined ? '' : ` (${where})`
  return `The journal of replication group ${group} is corrupt: ${loss}${place}. Restore this node from a backup. ${COLD_COPY_ADVICE}. A standalone node can also continue from its event files alone, without the journal and the state store. ${REPLACE_ADVICE}`
}
