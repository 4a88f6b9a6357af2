import type { LogCheckpoint } from '../log-storage.js'
import { REPLACE_NODE_ADVICE, RESTORE_ADVICE } from '../storage-errors.js'
import type { RecordAddress } from './entry-run-list.js'
import { GroupIndex } from './group-index.js'
import type { Manifest, ManifestItem } from './manifest.js'
import {
  decodeCopyLastIndex,
  hasEntries,
  type RecordHeader,
  RecordKind,
  recordBody,
  recordChecksum,
  summarizeEntries
} from './record-format.js'

/**
 * Rebuilds the group indexes by replaying records in write order, and detects groups that have lost a record. Losing a record in the middle
 * of the log breaks the checksum chain. It also leaves a gap if the record held entries above the checkpoint. Losing the newest record,
 * which holds the hard state, is detected because a later manifest still lists that record.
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

  record(header: RecordHeader, record: Buffer, address: RecordAddress): void {
    if (header.kind === RecordKind.tombstone) {
      this.#remove(header.group)
      return
    }
    // A record for a removed group means that the group has been recreated.
    this.removed.delete(header.group)
    const group = this.#group(header.group)
    if (group.lastChecksum !== 0 && group.lastChecksum !== header.previous) group.discardEntries()
    this.#lost.delete(header.group)
    this.#suspects.delete(header.group)
    group.lastChecksum = recordChecksum(record)
    group.newestSerial = address.serial
    if (header.kind === RecordKind.corruption) group.corruption = recordBody(record).toString()
    if (!hasEntries(header.kind)) return
    const { hardState, firstIndex, count, terms } = summarizeEntries(record)
    group.hardState = hardState
    // This record's commit index covers the checkpoint, so the log matched the checkpoint when the record was written. Drop any previously
    // replayed entries that conflict with the checkpoint.
    if (hardState.commit >= group.firstIndex - 1) group.dropConflicting()
    if (header.kind === RecordKind.entries) group.append(firstIndex, count, terms, address)
    else {
      // The last index shows which entries must exist, even if the records that held them are lost.
      group.append(decodeCopyLastIndex(record) + 1, 0, [], address)
      group.restoreCopy(firstIndex, count, terms, address)
    }
  }

  /** Checks the records replayed so far against the manifest of the next write. */
  compare(manifest: Manifest): void {
    for (const item of manifest.items) this.#compareItem(item)
    if (!manifest.isComplete) return
    const named = new Set(manifest.items.map(({ group }) => group))
    for (const [number, { lastChecksum }] of this.groups)
      if (lastChecksum !== 0 && !named.has(number)) this.#remove(number)
    this.#suspects.clear()
  }

  /** Marks every group as possibly having lost a record. Called when entire writes are missing. */
  markAllSuspect(): void {
    for (const number of this.groups.keys()) this.#suspects.add(number)
  }

  /** Sets `corruption` on every group that cannot continue. Returns the groups whose corruption has yet to be recorded in the journal. */
  finish(where: string | undefined): number[] {
    const corrupt: number[] = []
    for (const [number, group] of this.groups) {
      if (group.corruption === undefined) {
        group.dropConflicting()
        const loss = this.#describeLoss(number, group)
        if (loss === undefined) continue
        group.corruption = corruptionMessage(number, loss, where)
        group.isStateStoreOutdated =
          where === undefined && !this.#lost.has(number) && !this.#suspects.has(number)
        if (group.isStateStoreOutdated) continue
        corrupt.push(number)
      }
      // The group's remaining entries are unusable, and must not pin files.
      group.discardEntries()
    }
    return corrupt
  }

  #compareItem({ group: number, checksum }: ManifestItem): void {
    if (this.removed.has(number)) return
    if (this.#group(number).lastChecksum === checksum) this.#suspects.delete(number)
    else this.#lost.add(number)
  }

  #describeLoss(number: number, group: GroupIndex): string | undefined {
    const { firstGap, lastIndex, hardState } = group
    if (this.#lost.has(number)) return `everything written after entry ${lastIndex} is lost`
    if (this.#suspects.has(number)) return `anything written after entry ${lastIndex} may be lost`
    if (firstGap !== undefined) return missingEntriesMessage(firstGap.from, firstGap.to)
    const commit = hardState?.commit ?? 0
    if (commit > lastIndex) return missingEntriesMessage(lastIndex + 1, commit)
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

/** Entries can be missing for two reasons: their records were lost, or the state store is older than the checkpoint that dropped them. */
function missingEntriesMessage(first: number, last: number): string {
  return `entries ${first} to ${last} are missing, and the state store does not contain them`
}

function corruptionMessage(group: number, loss: string, where: string | undefined): string {
  const address = where === undefined ? '' : ` (${where})`
  return `The journal of replication group ${group} is corrupt: ${loss}${address}. Restore this node from a backup. ${RESTORE_ADVICE}. A standalone node can also continue from its event files alone, without the journal and the state store. ${REPLACE_NODE_ADVICE}`
}
