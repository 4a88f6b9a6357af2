import type { Consensus, GroupPosition, Member } from '../../consensus/index.js'
import type { EventStore, QuarantineReason } from '../../eventstore/index.js'
import type { Logger } from '../../kernel/index.js'
import { isOfLostJournal } from '../metadata/admin-checkpoint.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import { asOnlyMember, asSuccessor, isOwnMember } from '../metadata/positions.js'
import { type ContextRecord, storesEvents } from '../metadata/records.js'
import { askLeader, type LeaderHistoryOptions, relationTo } from './leader-history.js'

export interface OrphanedReplicasOptions extends LeaderHistoryOptions {
  readonly admin: Pick<AdminGroup, 'isJournalLost' | 'ownId'>
  readonly eventStore: EventStore
  readonly consensus: Pick<Consensus, 'recoveredLog'>
  readonly log: Logger
}

/**
 * The state and the events of contexts whose journal this node has lost. They contain only committed entries, so a new member can begin
 * with them. They never run under their old member id, whose votes are forgotten.
 */
export class OrphanedReplicas {
  constructor(private readonly options: OrphanedReplicasOptions) {}

  has({ group }: ContextRecord): boolean {
    const { admin, eventStore } = this.options
    const position = this.#positionOf(group)
    if (position === undefined || eventStore.checkpointer.isBeingRemoved(group)) return false
    return admin.isJournalLost || isOfLostJournal(position, admin.ownId)
  }

  /** Operators compare these lines if they have to choose a node that continues alone. */
  announce({ name, group }: ContextRecord): void {
    this.options.log.info(
      { context: name, lastEntry: this.#positionOf(group)?.index },
      'the events of a context are kept until this node is a member again'
    )
  }

  /** No other node stores the context, or is to store it. So none relies on the votes of this one, and none could admit it. */
  isOnlyReplica({ group }: ContextRecord, desired: readonly Member[]): boolean {
    const position = this.#positionOf(group)!
    const isOne = (members: readonly Member[]) =>
      members.filter(({ role }) => storesEvents(role)).length === 1
    return isOwnMember(position) && isOne(position.membership!.members) && isOne(desired)
  }

  /** Opens the only replica as a single node does: with all events that are in its files. It will not listen to `dropped` members. */
  async openAlone(record: ContextRecord, member: Member, dropped: readonly number[] = []): Promise<void> {
    const { eventStore } = this.options
    const { payload } = eventStore.checkpointer.newest(record.group)!
    const before = this.#positionOf(record.group)!
    const { members, removed = [] } = before.membership!
    const gone = [...new Set([...removed, ...dropped, ...members.map(({ id }) => id)])]
    const position = asOnlyMember({ ...before, membership: { ...before.membership!, removed: gone } }, member)
    await eventStore.checkpointer.put(record.group, { position, payload }, [])
    await eventStore.openContext(record)
  }

  /**
   * Opens the replica as a new member. Call it only after the group has removed the old one. Resolves with the reason to quarantine the
   * replica if it is of no use.
   */
  async openAsSuccessor(record: ContextRecord, { id, role }: Member): Promise<QuarantineReason | undefined> {
    const { eventStore, consensus } = this.options
    const position = this.#positionOf(record.group)!
    if (position.index === 0) return 'removed'
    // Primaries would offload to a new replica on a bare mount point, where the volume would then hide those events (ADR 25).
    if (role === 'SECONDARY') await eventStore.files.requireMounted(record)
    if (await this.#hasForked(record)) return 'superseded'
    await consensus.recoveredLog.resumeAt(record.group, position)
    await eventStore.openContext({ ...record, resumeAt: asSuccessor(position, id) })
    return eventStore.refused.has(record.name) ? 'removed' : undefined
  }

  /** Opening cuts the files back to the checkpoint, and the leader sends the later events again. After a fork, it would send others. */
  async #hasForked(record: ContextRecord): Promise<boolean> {
    const last = await this.options.eventStore.files.newestAfterCheckpoint(record)
    if (last === undefined) return false
    const token = last.firstToken + last.count - 1
    const relation = relationTo(await askLeader(record, token, this.options), token, last)
    return relation === 'longer' || relation === 'different'
  }

  #positionOf(group: number): GroupPosition | undefined {
    return this.options.eventStore.checkpointer.newest(group)?.position as GroupPosition | undefined
  }
}
