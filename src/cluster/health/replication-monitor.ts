import type { GroupStatus } from '../../consensus/index.js'
import type { Timer } from '../../kernel/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { scheduleContextScan } from '../metadata/context-scan.js'
import { ADMIN_CONTEXT, ADMIN_GROUP } from '../metadata/names.js'
import { LagHistory, type LogSizeSample } from './lag-history.js'

/** The Raft status of a context's replica on this node. */
export interface ReplicaStatus {
  readonly context: string
  /** `leader`, `follower`, `candidate` or `preCandidate`; `fatal` if the group has stopped here; `removed` if this node has left. */
  readonly state: string
  readonly term: number
  /** The indexes of the last committed entry and of the last entry applied on this node. */
  readonly committed: number
  readonly applied: number
  /** Why the group has stopped on this node, if it has. */
  readonly failure: string | undefined
  /** The replication lag of the other members. Empty unless this node is the leader. */
  readonly followers: readonly FollowerStatus[]
}

/** A member's replication lag. If the member was already behind when this node started, the lag in bytes and time is a lower bound. */
export interface FollowerStatus {
  readonly node: string
  readonly role: string
  /** Whether the member has recently responded to the leader. */
  readonly isAnswering: boolean
  readonly behindEntries: number
  readonly behindBytes: number
  readonly behindMs: number
}

const SAMPLE_MS = 1000

/** Reports the status of the local replicas, and the replication lag in the groups that this node leads. */
export class ReplicationMonitor {
  /** The log history by group. Also recorded for groups led by other nodes, because this node may become their leader. */
  readonly #histories = new Map<number, LagHistory>()
  readonly #timer: Timer

  constructor(private readonly options: ClusterDeps) {
    this.#timer = scheduleContextScan(
      options.clock,
      SAMPLE_MS,
      () => this.#histories.size,
      () => this.#sample()
    )
  }

  list(): ReplicaStatus[] {
    const metadata = this.options.metadata()
    if (!metadata.initialised) return []
    return [metadata.admin, ...metadata.contexts].flatMap(context => {
      const status = this.options.consensus.status(context.group)
      if (status === undefined) return context.group === ADMIN_GROUP ? this.#corruptAdmin() : []
      const { role, term, commit, applied, failure } = status
      // Nodes outside `_admin` also replicate the `_admin` log, but operators should not see them as members.
      const desired = new Set(metadata.groupOf(context).members.map(({ node }) => node))
      const followers = this.followers(status).filter(
        ({ node }) => context.group !== ADMIN_GROUP || desired.has(node)
      )
      return [{ context: context.name, state: role, term, committed: commit, applied, failure, followers }]
    })
  }

  #corruptAdmin(): ReplicaStatus[] {
    const failure = this.options.admin.corruption
    const nothing = { term: 0, committed: 0, applied: 0, followers: [] }
    return failure === undefined ? [] : [{ context: ADMIN_CONTEXT, state: 'fatal', failure, ...nothing }]
  }

  stop(): void {
    this.#timer.cancel()
  }

  /** Returns the lag of a group's other members, or an empty array if this node is not the leader. */
  followers(status: GroupStatus): FollowerStatus[] {
    const history = this.#histories.get(status.group) ?? new LagHistory()
    const length = this.#length(status)
    return status.peers.flatMap(({ id, match, isActive }) => {
      const member = status.membership.members.find(member => member.id === id)
      if (member === undefined) return []
      // A new leader does not know the match index of a member that has not responded since the election.
      const isKnown = isActive || match > 0
      const { entries, bytes, ms } = history.lag(isKnown ? match : length.last, length)
      const behind = { behindEntries: entries, behindBytes: bytes, behindMs: ms }
      return [{ node: member.node, role: member.role, isAnswering: isActive, ...behind }]
    })
  }

  #sample(): void {
    const { consensus } = this.options
    const groups = new Set(consensus.groups())
    for (const group of this.#histories.keys()) if (!groups.has(group)) this.#histories.delete(group)
    for (const group of groups) {
      const history = this.#histories.get(group) ?? new LagHistory()
      this.#histories.set(group, history)
      history.record(this.#length(consensus.status(group)!))
    }
  }

  #length({ last, writtenBytes }: GroupStatus): LogSizeSample {
    return { atMs: this.options.clock.monotonicMs(), last, bytes: writtenBytes }
  }
}
