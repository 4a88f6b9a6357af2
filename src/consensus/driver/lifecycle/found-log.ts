import { type LogEntry, type LogStorage, StorageFullError } from '../../../storage/index.js'
import { EMPTY_HARD_STATE, EntryKind, type Index } from '../../core/index.js'
import type { CommittedEntry, GroupPosition, Membership } from '../../ports.js'
import { hasOneMember } from '../members/membership.js'

const READ_BYTES = 4 * 1024 * 1024
const NO_DATA = Buffer.alloc(0)

/**
 * The log as it is at the start, before any group runs. State machines compare their data on disk with it, and can restore
 * entries that are missing at its end.
 */
export class FoundLog {
  constructor(
    private readonly log: LogStorage,
    /** Memberships of the groups that already run. */
    private readonly memberships: () => readonly Membership[]
  ) {}

  /** Distinguishes this log from every other one. 0: the log has no identity. */
  get identity(): number {
    return this.log.identity ?? 0
  }

  /** True: nothing was ever written to the log. */
  get isNew(): boolean {
    return this.log.isNew ?? false
  }

  lastIndex(group: number): Index {
    return this.log.lastIndex(group)
  }

  lastTerm(group: number): number {
    return this.log.term(group, this.lastIndex(group)) ?? 0
  }

  /** Entries for the state machine: membership changes and the empty entries of leaders are left out. */
  async *entries(group: number, from: Index, to: Index): AsyncGenerator<CommittedEntry> {
    for (let next = from; next <= to; ) {
      const entries = await this.log.entries(group, next, to, READ_BYTES)
      if (entries.length === 0) return
      for (const { kind, data, index, term } of entries) {
        if (kind === EntryKind.normal && data.length > 0) yield { index, term, data }
      }
      next += entries.length
    }
  }

  /**
   * True if the group, whose state is at this position, has no other member: then no other node relies on the lost part of the
   * log. A group without entries is assumed to be like the other groups of this node.
   */
  isAlone({ index, membership }: GroupPosition): boolean {
    if (membership !== undefined) return hasOneMember(membership)
    // States of version 0.1.0 contain no membership: it had no clusters.
    if (index > 0) return true
    const others = this.memberships()
    return others.length > 0 && others.every(hasOneMember)
  }

  /** True if the state is that of a group with other members, and the log has nothing of the group: this member has forgotten its votes. */
  hasLost(group: number, { term, membership }: GroupPosition): boolean {
    const isShared = membership?.members.some(({ id }) => id !== membership.self) ?? false
    return isShared && term > 0 && (this.log.hardState(group)?.term ?? 0) === 0
  }

  /** Lets a group have a log again if this process has removed one with its number, as it does when the node changes clusters. */
  reuse(group: number): Promise<void> {
    return this.log.beginGroup(group)
  }

  /** Begins a lost log again, after the state at this position. Only for a member with a new id, which has never voted. */
  resumeAt(group: number, { index, term }: GroupPosition): Promise<void> {
    return this.log.append([{ group, entries: [], hardState: { term, vote: 0, commit: index } }])
  }

  /**
   * Stores that an entry of the log is committed, because the state machine's files show that it was applied. The stored commit index
   * lags, and a leader with a forked history could overwrite the entries above it. Does nothing on a full disk, which must not prevent a
   * start.
   */
  async markCommitted(group: number, index: Index): Promise<void> {
    const stored = this.log.hardState(group)
    if (stored === undefined || stored.commit >= index) return
    try {
      await this.log.append([{ group, entries: [], hardState: { ...stored, commit: index } }])
    } catch (error) {
      if (!(error instanceof StorageFullError)) throw error
    }
  }

  /**
   * Appends entries that the log has lost at its end, and marks them as committed. Missing indexes get empty entries, like those
   * of leaders. Only for a group with one member: others could have different entries at these indexes.
   */
  async restore(group: number, entries: readonly CommittedEntry[]): Promise<void> {
    const stored = this.log.hardState(group) ?? EMPTY_HARD_STATE
    const filled: LogEntry[] = []
    let next = this.lastIndex(group) + 1
    for (const { index, term, data } of entries) {
      for (; next < index; next++) filled.push({ index: next, term, kind: EntryKind.normal, data: NO_DATA })
      filled.push({ index: next++, term, kind: EntryKind.normal, data })
    }
    const { index: commit, term } = filled.at(-1)!
    const hardState = term > stored.term ? { term, vote: 0, commit } : { ...stored, commit }
    await this.log.append([{ group, entries: filled, hardState }])
  }
}
