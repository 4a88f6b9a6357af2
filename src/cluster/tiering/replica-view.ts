import type { GroupRole, Member, Membership } from '../../consensus/index.js'
import {
  type ContextStore,
  type RetentionProgress,
  retentionFeature,
  subtractRanges,
  type TransformationProgress,
  transformationFeature
} from '../../eventstore/index.js'
import type { SegmentSummary } from '../../storage/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import type { ContextRecord, GroupRecord } from '../metadata/records.js'
import type { ReplicaInventory } from './inventory.js'

/** This node's replica of a context, together with a snapshot of its metadata and membership. */
export class ReplicaView {
  readonly desired: GroupRecord
  readonly state: ContextStore['state']
  /** The progress trackers of `state`. They keep referring to `state`, even if a state transfer gives the store a new state object. */
  readonly retention: RetentionProgress
  readonly transformations: TransformationProgress

  private constructor(
    private readonly options: ClusterDeps,
    readonly record: ContextRecord,
    readonly store: ContextStore,
    readonly membership: Membership
  ) {
    this.desired = options.metadata().groupOf(record)
    this.state = store.state
    this.retention = store.feature(retentionFeature).progress
    this.transformations = store.feature(transformationFeature).progress
  }

  /** Returns a view of the local replica, or undefined if the context is not running on this node. */
  static of(options: ClusterDeps, { name, group }: ContextKey): ReplicaView | undefined {
    const record = options.metadata().find(name)
    const store = options.eventStore.find({ name, group })
    const membership = options.consensus.membershipOf(group)
    return record?.group === group
      ? store && membership && new ReplicaView(options, record, store, membership)
      : undefined
  }

  /** Whether the desired members, the properties and the replica's state object are unchanged since this view was created. */
  get isCurrent(): boolean {
    const now = ReplicaView.of(this.options, this.record)
    return (
      now?.state === this.state &&
      now.desired.revision === this.desired.revision &&
      now.record.metaData === this.record.metaData
    )
  }

  /** This member's desired role, or undefined if it is being removed. */
  get desiredRole(): GroupRole | undefined {
    return this.desired.members.find(({ id }) => id === this.membership.self)?.role
  }

  get secondaries(): Member[] {
    return this.desired.members.filter(({ role }) => role === 'SECONDARY')
  }

  /** Returns whether `role` is both this member's desired role and its actual role. */
  is(role: GroupRole): boolean {
    const { members, self } = this.membership
    return this.desiredRole === role && members.some(member => member.id === self && member.role === role)
  }

  /** Returns whether the member's node has lost its disk or journal, and has since been assigned a newer id. */
  hasLostLog({ id, node }: Pick<Member, 'id' | 'node'>): boolean {
    return this.options.metadata().nodes.some(({ name, member }) => name === node && member > id)
  }

  /** Catches up with `_admin`, and returns whether this view is still current. A stale view may list a removed SECONDARY or property. */
  async confirmCurrent(): Promise<boolean> {
    await this.options.sequencer.readBarrier?.(ADMIN_GROUP)
    return this.isCurrent
  }

  /** Checkpoints everything applied so far, and returns the durable range. Startup never truncates segments below a checkpoint. */
  async checkpoint() {
    const { eventStore, sequencer } = this.options
    const { group } = this.record
    await eventStore.checkpointer.advanceTo(group, sequencer.applied(group).index)
    return eventStore.durableRange(group)
  }

  /** Ensures that a checkpoint covers the segment's events, or rejects. If `end` is `fullBefore`, the events must also be sealed. */
  async makeDurable({ segment, nextToken }: SegmentSummary, end: 'fullBefore' | 'nextToken'): Promise<void> {
    if (this.options.eventStore.durableRange(this.record.group)[end] >= nextToken) return
    if ((await this.checkpoint())[end] < nextToken)
      throw new Error(
        `event segment ${segment} has not been checkpointed yet. Check whether the disk is full`
      )
  }

  /** Returns the token ranges that this replica holds durably and intact on its own disk. */
  async inventory(): Promise<ReplicaInventory> {
    const { segments } = this.state
    const { expiredBefore } = this.retention
    const durable = this.options.eventStore.durableRange(this.record.group)
    const { nextToken } = durable.nextToken >= expiredBefore ? durable : await this.checkpoint()
    const offloaded = new Set(segments.retention.offloaded.map(({ segment }) => segment))
    const ranges: [number, number][] = []
    for (const summary of segments.summaries()) {
      if (offloaded.has(summary.segment) || summary.segment >= nextToken) continue
      if (ranges.at(-1)?.[1] !== summary.segment) ranges.push([summary.segment, summary.segment])
      ranges.at(-1)![1] = Math.min(summary.nextToken, nextToken)
    }
    const { revision } = this.desired
    const transformations = this.transformations.effectiveCount
    const { firstToken } = segments
    const corrupt = segments.integrity.corrupt.flatMap(({ ranges }) => ranges)
    return {
      member: this.membership.self,
      revision,
      firstToken,
      expiredBefore,
      transformations,
      ranges: subtractRanges(ranges, corrupt)
    }
  }
}

/** Identifies a context. The group number distinguishes it from an earlier context with the same name. */
export type ContextKey = Pick<ContextRecord, 'name' | 'group'>
