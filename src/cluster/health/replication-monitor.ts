import type { GroupStatus } from '../../consensus/index.js'
import type { Timer } from '../../kernel/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { scheduleContextScan } from '../metadata/context-scan.js'
import { ADMIN_CONTEXT, ADMIN_GROUP } from '../metadata/names.js'
import type { Blocker } from '../rpc/protocol.js'
import { findBlockers, needsTransfer } from './blockers.js'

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
  /** Set if the member cannot store new entries until it has received the leader's state. */
  readonly needsTransfer?: true
  readonly behindEntries: number
  readonly behindBytes: number
  readonly behindMs: number
}

const SAMPLE_MS = 1000
/** Sampling and reporting add up to two seconds to this, and a read waits for five. */
const BEHIND_MS = 2000

/** A leader is blocked once this many samples in a row have found it waiting, with nothing applied in between. */
const BLOCKED_SAMPLES = 3

/** How long a leader has been waiting at the same applied index. */
interface Wait extends Pick<GroupStatus, 'term' | 'applied'> {
  readonly samples: number
}

export interface ReplicationMonitorOptions extends ClusterDeps {
  /** Returns whether a node says that its replica of a group makes no progress. */
  readonly isStuck: (node: string, group: number) => boolean
}

/** The size of a log at one point in time. */
interface LogSizeSample {
  readonly atMs: number
  /** The index of the last entry. */
  readonly last: number
  /** The total number of bytes written so far. */
  readonly bytes: number
}

/** How far a member is behind its leader, in entries, bytes and milliseconds. */
interface ReplicationLag {
  readonly entries: number
  readonly bytes: number
  readonly ms: number
}

const SAMPLES_MAX = 256

/** Reports the status of the local replicas, and the replication lag in the groups that this node leads. */
export class ReplicationMonitor {
  /** The log history by group. Also recorded for groups led by other nodes, because this node may become their leader. */
  readonly #histories = new Map<number, LagHistory>()
  #waits: ReadonlyMap<number, Wait> = new Map()
  readonly #timer: Timer

  constructor(private readonly options: ReplicationMonitorOptions) {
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
    return status.peers.flatMap(peer => {
      const { id, match, isActive } = peer
      const member = status.membership.members.find(member => member.id === id)
      if (member === undefined) return []
      // A new leader does not know the match index of a member that has not responded since the election.
      const isKnown = isActive || match > 0
      const { entries, bytes, ms } = history.lag(isKnown ? match : length.last, length)
      const behind = { behindEntries: entries, behindBytes: bytes, behindMs: ms }
      const transfer = needsTransfer(peer, status) && ({ needsTransfer: true } as const)
      return [{ node: member.node, role: member.role, isAnswering: isActive, ...transfer, ...behind }]
    })
  }

  /**
   * Returns the nodes whose replicas need a state transfer, or have lacked a committed entry for `BEHIND_MS`. That includes nodes that are
   * down, so that they are known to be behind from the moment they return. Empty if this node is not the leader.
   */
  nodesBehind(status: GroupStatus): string[] {
    const history = this.#histories.get(status.group) ?? new LagHistory()
    return status.peers.flatMap(peer => {
      const { node, match, next } = peer
      // Until a member has accepted an entry from this leader, its log is assumed to end where the leader probes it.
      const last = match > 0 ? match : next - 1
      const isLate = last < status.commit && history.lag(last, this.#length(status)).ms >= BEHIND_MS
      return node !== undefined && (isLate || needsTransfer(peer, status)) ? node : []
    })
  }

  /** Returns the members because of which a group that this node leads commits nothing, or undefined if it is not blocked. */
  blockers(status: GroupStatus): Blocker[] | undefined {
    const blockers = this.#findBlockers(status)
    // A state transfer takes a while, so a new leader that depends on one does not wait to say so.
    const causes = new Set(blockers.map(({ cause }) => cause))
    const awaitsTransfer = causes.has('transfer') && !causes.has('slow') && !causes.has('stuck')
    const isLasting = awaitsTransfer || this.#samplesAt(status) >= BLOCKED_SAMPLES
    return isLasting && blockers.length > 0 ? blockers : undefined
  }

  #findBlockers(status: GroupStatus): Blocker[] {
    return status.role === 'leader'
      ? findBlockers(status, node => this.options.isStuck(node, status.group))
      : []
  }

  #samplesAt({ group, term, applied }: GroupStatus): number {
    const wait = this.#waits.get(group)
    return wait?.term === term && wait.applied === applied ? wait.samples : 0
  }

  #sample(): void {
    const { consensus } = this.options
    const groups = new Set(consensus.groups())
    for (const group of this.#histories.keys()) if (!groups.has(group)) this.#histories.delete(group)
    const waits = new Map<number, Wait>()
    for (const group of groups) {
      const status = consensus.status(group)!
      const history = this.#histories.get(group) ?? new LagHistory()
      this.#histories.set(group, history)
      history.record(this.#length(status))
      if (this.#findBlockers(status).length > 0)
        waits.set(group, { term: status.term, applied: status.applied, samples: this.#samplesAt(status) + 1 })
    }
    this.#waits = waits
  }

  #length({ last, writtenBytes }: GroupStatus): LogSizeSample {
    return { atMs: this.options.clock.monotonicMs(), last, bytes: writtenBytes }
  }
}

/** Samples a log's growth, to convert a member's match index into a lag in bytes and time. Older samples are further apart. */
export class LagHistory {
  readonly #samples: LogSizeSample[] = []

  record(sample: LogSizeSample): void {
    const samples = this.#samples
    // For a period without writes, only the first and last samples matter.
    if (samples.at(-1)?.last === sample.last && samples.at(-2)?.last === sample.last) samples.pop()
    samples.push(sample)
    if (samples.length > SAMPLES_MAX) samples.splice(this.#indexToEvict(sample.atMs), 1)
  }

  /** Returns the index of the sample to evict. Picks the one whose removal leaves the smallest time gap, relative to the sample's age. */
  #indexToEvict(nowMs: number): number {
    const samples = this.#samples
    let index = 1
    let least = Number.POSITIVE_INFINITY
    for (let i = 1; i < samples.length - 1; i++) {
      const gap = (samples[i + 1]!.atMs - samples[i - 1]!.atMs) / (nowMs - samples[i]!.atMs)
      if (gap >= least) continue
      least = gap
      index = i
    }
    return index
  }

  /** Estimates the lag of a member whose log ends at index `match`. `now` is the current size of the leader's log. */
  lag(match: number, now: LogSizeSample): ReplicationLag {
    if (match >= now.last) return { entries: 0, bytes: 0, ms: 0 }
    const samples = [...this.#samples, now]
    const next = samples.findIndex(({ last }) => last > match)
    const after = samples[next]!
    const before = samples[next - 1] ?? after
    const share = after === before ? 1 : (match - before.last) / (after.last - before.last)
    return {
      entries: now.last - match,
      bytes: Math.round(now.bytes - before.bytes - share * (after.bytes - before.bytes)),
      ms: now.atMs - after.atMs
    }
  }
}
