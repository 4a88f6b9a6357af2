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
import { ADMIN_GROUP } from '../metadata/names.js'
import type { ContextRecord, GroupRecord } from '../metadata/records.js'
import type { Holding } from './needed-members.js'
import type { RetentionOptions } from './retention-options.js'

/** This node's replica of a context, with the configuration of one moment. */
export class LocalReplica {
  readonly desired: GroupRecord
  readonly state: ContextStore['state']
  /** These two belong to `state`, even after a transfer has replaced it. */
  readonly retention: RetentionProgress
  readonly transformations: TransformationProgress

  private constructor(
    private readonly options: RetentionOptions,
    readonly record: ContextRecord,
    readonly store: ContextStore,
    readonly membership: Membership
  ) {
    this.desired = options.metadata().groupOf(record)
    this.state = store.state
    this.retention = store.feature(retentionFeature).progress
    this.transformations = store.feature(transformationFeature).progress
  }

  /** Undefined unless the context runs here. */
  static of(options: RetentionOptions, { name, group }: ContextName): LocalReplica | undefined {
    const record = options.metadata().find(name)
    const store = options.eventStore.find({ name, group })
    const membership = options.consensus.membershipOf(group)
    return record?.group === group
      ? store && membership && new LocalReplica(options, record, store, membership)
      : undefined
  }

  /** False once the desired members, the properties or the whole state have changed. */
  get isCurrent(): boolean {
    const now = LocalReplica.of(this.options, this.record)
    return (
      now?.state === this.state &&
      now.desired.revision === this.desired.revision &&
      now.record.metaData === this.record.metaData
    )
  }

  /** Undefined: this member is to leave. */
  get desiredRole(): GroupRole | undefined {
    return this.desired.members.find(({ id }) => id === this.membership.self)?.role
  }

  get secondaries(): Member[] {
    return this.desired.members.filter(({ role }) => role === 'SECONDARY')
  }

  /** True if the role is both desired and in force. */
  is(role: GroupRole): boolean {
    const { members, self } = this.membership
    return this.desiredRole === role && members.some(member => member.id === self && member.role === role)
  }

  /** True if the member's node has lost its disk or its journal, and has a newer id since. */
  hasLostLog({ id, node }: Pick<Member, 'id' | 'node'>): boolean {
    return this.options.metadata().nodes.some(({ name, member }) => name === node && member > id)
  }

  /** A node that is behind in `_admin` may still see a SECONDARY or a property that an operator has taken back. */
  async hasNewestConfiguration(): Promise<boolean> {
    await this.options.sequencer.readBarrier?.(ADMIN_GROUP)
    return this.isCurrent
  }

  /** Takes a checkpoint of all that is applied. A start never cuts the segments before it. */
  async checkpoint() {
    const { eventStore, sequencer } = this.options
    const { group } = this.record
    await eventStore.checkpointer.reach(group, sequencer.applied(group).index)
    return eventStore.durableRange(group)
  }

  /** Rejects unless a checkpoint has the events of the segment, or one can be taken. `fullBefore`: they must be in sealed files. */
  async makeDurable({ segment, nextToken }: SegmentSummary, end: 'fullBefore' | 'nextToken'): Promise<void> {
    if (this.options.eventStore.durableRange(this.record.group)[end] >= nextToken) return
    if ((await this.checkpoint())[end] < nextToken)
      throw new Error(`no checkpoint has event segment ${segment} yet: see whether the disk is full`)
  }

  async holding(): Promise<Holding> {
    const { segments } = this.state
    const { expiredBefore } = this.retention
    const durable = this.options.eventStore.durableRange(this.record.group)
    const { nextToken } = durable.nextToken >= expiredBefore ? durable : await this.checkpoint()
    const dropped = new Set(segments.retention.offloaded.map(({ segment }) => segment))
    const ranges: [number, number][] = []
    for (const summary of segments.summaries()) {
      if (dropped.has(summary.segment) || summary.segment >= nextToken) continue
      if (ranges.at(-1)?.[1] !== summary.segment) ranges.push([summary.segment, summary.segment])
      ranges.at(-1)![1] = Math.min(summary.nextToken, nextToken)
    }
    const { revision } = this.desired
    const transformations = this.transformations.effective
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

/** The group tells a context from an earlier one of the same name. */
export type ContextName = Pick<ContextRecord, 'name' | 'group'>
