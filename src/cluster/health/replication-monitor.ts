import type { Consensus, GroupStatus } from '../../consensus/index.js'
import type { Clock, Timer } from '../../kernel/index.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { ADMIN_CONTEXT, ADMIN_GROUP } from '../metadata/names.js'
import { pollContexts } from '../metadata/poll-contexts.js'
import { LagHistory, type LogLength } from './lag-history.js'

/** The log of a context on this node. */
export interface ReplicaStatus {
  readonly context: string
  /** leader, follower, candidate or preCandidate; fatal: the group has stopped on this node; removed: this node has left the group. */
  readonly state: string
  readonly term: number
  /** Index of the last committed entry, and of the last one that is applied here. */
  readonly committed: number
  readonly applied: number
  /** Why the group has stopped on this node. */
  readonly failure: string | undefined
  /** The other members, where this node leads; empty elsewhere. */
  readonly followers: readonly FollowerStatus[]
}

/** How far a member is behind the leader. If the member was behind before this node started, bytes and time are lower bounds. */
export interface FollowerStatus {
  readonly node: string
  readonly role: string
  /** The member has answered the leader recently. */
  readonly isAnswering: boolean
  readonly behindEntries: number
  readonly behindBytes: number
  readonly behindMs: number
}

export interface ReplicationMonitorOptions {
  readonly metadata: () => ClusterMetadata
  /** How the log of `_admin` is corrupt, in which case its group does not run; undefined: it is not. */
  readonly adminCorruption: () => string | undefined
  readonly consensus: Pick<Consensus, 'status' | 'groups'>
  readonly clock: Clock
}

const SAMPLE_MS = 1000

/** The logs on this node and, for the groups that it leads, how far the other members are behind. */
export class ReplicationMonitor {
  /** By group. Also kept for groups that other nodes lead, because this node may lead them next. */
  readonly #histories = new Map<number, LagHistory>()
  readonly #timer: Timer

  constructor(private readonly options: ReplicationMonitorOptions) {
    this.#timer = pollContexts(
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
      // Nodes outside `_admin` follow its log as well, but are not shown to operators as members.
      const desired = new Set(metadata.groupOf(context).members.map(({ node }) => node))
      const followers = this.followers(status).filter(
        ({ node }) => context.group !== ADMIN_GROUP || desired.has(node)
      )
      return [{ context: context.name, state: role, term, committed: commit, applied, failure, followers }]
    })
  }

  #corruptAdmin(): ReplicaStatus[] {
    const failure = this.options.adminCorruption()
    const nothing = { term: 0, committed: 0, applied: 0, followers: [] }
    return failure === undefined ? [] : [{ context: ADMIN_CONTEXT, state: 'fatal', failure, ...nothing }]
  }

  stop(): void {
    this.#timer.cancel()
  }

  /** The other members of a group, if this node leads it. */
  followers(status: GroupStatus): FollowerStatus[] {
    const history = this.#histories.get(status.group) ?? new LagHistory()
    const length = this.#length(status)
    return status.peers.flatMap(({ id, match, isActive }) => {
      const member = status.membership.members.find(member => member.id === id)
      if (member === undefined) return []
      // A new leader does not know which entries a member has that has not answered since the election.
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

  #length({ last, writtenBytes }: GroupStatus): LogLength {
    return { atMs: this.options.clock.monotonicMs(), last, bytes: writtenBytes }
  }
}
