import { type LogEntry, type LogStorage, StorageFullError } from '../../../storage/index.js'
import { EMPTY_HARD_STATE, EntryKind, type Index } from '../../core/index.js'
import type { CommittedEntry, GroupPosition, Membership } from '../../ports.js'
import { hasSingleMember } from '../members/membership.js'

const READ_BYTES = 4 * 1024 * 1024
const NO_DATA = Buffer.alloc(0)

/**
 * Gives access to the log at startup, before a group runs. A state machine uses it to compare its own files with the log, and to restore
 * entries that were lost from the end of the log.
 */
export class RecoveredLog {
  constructor(
    private readonly log: LogStorage,
    /** Returns the memberships of the groups that are already running. */
    private readonly memberships: () => readonly Membership[]
  ) {}

  /** A number that uniquely identifies this log, or 0 if it has none. */
  get identity(): number {
    return this.log.identity ?? 0
  }

  /** Whether nothing has ever been written to the log. */
  get isNew(): boolean {
    return this.log.isNew ?? false
  }

  lastIndex(group: number): Index {
    return this.log.lastIndex(group)
  }

  lastTerm(group: number): number {
    return this.log.term(group, this.lastIndex(group)) ?? 0
  }

  /** Yields the state machine's entries in [from, to], skipping configuration changes and empty entries. */
  async *entries(group: number, from: Index, to: Index): AsyncGenerator<CommittedEntry> {
    for (let next = from; next <= to;) {
      const entries = await this.log.entries(group, next, to, READ_BYTES)
      if (entries.length === 0) return
      for (const { kind, data, index, term } of entries) {
        if (kind === EntryKind.normal && data.length > 0) yield { index, term, data }
      }
      next += entries.length
    }
  }

  /**
   * Returns whether this node is the group's only member at this position. If so, no other node relies on its log entries. A group without
   * entries has no membership yet. It counts as single-member if every running group on this node has a single member.
   */
  isSingleMember({ index, membership }: GroupPosition): boolean {
    if (membership !== undefined) return hasSingleMember(membership)
    // Only a group that never had other members can have entries but no membership.
    if (index > 0) return true
    const others = this.memberships()
    return others.length > 0 && others.every(hasSingleMember)
  }

  /** Returns whether this member has lost its votes: its checkpoint lists other members, but its log has no hard state. */
  hasLostVotes(group: number, { term, membership }: GroupPosition): boolean {
    const isShared = membership?.members.some(({ id }) => id !== membership.self) ?? false
    return isShared && term > 0 && (this.log.hardState(group)?.term ?? 0) === 0
  }

  /** Allows the id of a removed group to be used again in this process. This is needed when the node moves to another cluster. */
  reuse(group: number): Promise<void> {
    return this.log.recreateGroup(group)
  }

  /** Starts a new log at this position after the old log was lost. Only safe for a member with a new id, which has never voted. */
  resumeAt(group: number, { index, term }: GroupPosition): Promise<void> {
    return this.log.append([{ group, entries: [], hardState: { term, vote: 0, commit: index } }])
  }

  /**
   * Raises the stored commit index to `index`, which the state machine's files show to be applied. Otherwise a leader with a forked history
   * could overwrite applied entries. Errors from a full disk are ignored, because they must not prevent startup.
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
   * Appends entries that were lost from the end of the log, and marks them as committed. Gaps are filled with empty entries. Only safe for
   * a single-member group, because other members could have different entries at these indexes.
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
