import { BOOTSTRAP_TERM, type GroupStatus, type PinnedLeader } from '../../consensus/index.js'
import { DelayedTask, type Timer } from '../../kernel/index.js'
import { REJOIN_ADVICE } from '../../storage/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { scheduleContextScan } from '../metadata/context-scan.js'
import type { FirstElectionState } from '../metadata/first-quorum.js'
import { PEER_FEATURE_VERSION_MIN } from '../metadata/schema.js'
import {
  type Blocker,
  ClusterRpc,
  type ContextFailure,
  type GroupReport,
  type HttpEndpoint,
  type IntegrityReport,
  type NodeReport,
  type NodeReportResponse,
  type ProblemReport,
  type RetentionReport,
  type SplitBrainReport,
  type UnverifiedStore
} from '../rpc/protocol.js'
import { PluginReports } from './plugin-reports.js'

/** A follower's replication lag, as seen by its leader. */
interface FollowerLag {
  readonly node: string
  readonly isAnswering: boolean
  readonly behindMs: number
}

export interface NodeReportsOptions extends ClusterDeps {
  /** Returns what a group's pending membership change is waiting for, if this node is its leader. */
  readonly waitsFor: (group: number) => string | undefined
  /** Returns the lag of the other members of a group that this node leads. */
  readonly followers: (status: GroupStatus) => readonly FollowerLag[]
  readonly nodesBehind: (status: GroupStatus) => readonly string[]
  readonly blockers: (status: GroupStatus) => readonly Blocker[] | undefined
  /** Returns the retention state to report, by group. */
  readonly retention: () => ReadonlyMap<number, RetentionReport>
  readonly integrity: () => IntegrityReport | undefined
  readonly pendingStores: () => readonly UnverifiedStore[]
  readonly failing: () => readonly ContextFailure[]
  /** Returns the split brain that this node has detected, if any. */
  readonly split: () => SplitBrainReport | undefined
  readonly problems?: (() => readonly ProblemReport[]) | undefined
  readonly http?: HttpEndpoint | undefined
}

/** Changes within this window are batched into one report. */
const BATCH_MS = 10
/** A report lists every group, so the batching window grows with the number of groups. */
const BATCH_MS_PER_GROUP = 0.5
/** How often to resend lost reports, and to poll for changes that raise no event, such as a new `waitsFor`. */
const REPEAT_MS = 1000
/** A member this far behind is reported as lagging, because it could not take over promptly if the leader failed. */
export const LAG_THRESHOLD_MS = 10_000

/**
 * Exchanges status reports with the other nodes, to track which node leads and stores each group. The members of a group learn its leader
 * from Raft; all other nodes rely on these reports to display the leader and forward calls to it.
 */
export class NodeReports {
  readonly plugins = new PluginReports()
  readonly #reports = new Map<string, ReadonlyMap<number, GroupReport>>()
  /** The latest report of each connected node. `#reports` holds the same reports, indexed by group. */
  readonly #latest = new Map<string, NodeReport>()
  /** Connected nodes that are not in a cluster, with the responses in which they said so. */
  readonly #empty = new Map<string, NodeReportResponse>()
  /** The connected nodes that have accepted a report from this one. */
  readonly #listening = new Set<string>()
  readonly #waiting = new Set<() => void>()
  readonly #sent = new Map<string, string>()
  #ownText = ''
  readonly #timer: Timer
  readonly #nextReport: DelayedTask

  constructor(private readonly options: NodeReportsOptions) {
    this.#nextReport = new DelayedTask(options.clock, () => this.#sendReports())
    options.consensus.subscribe({ leaderChanged: () => this.notify() })
    this.plugins.onChange(() => this.notify())
    this.#timer = scheduleContextScan(
      options.clock,
      REPEAT_MS,
      () => options.consensus.groups().length,
      () => this.#sendReports()
    )
  }

  /** Returns the name of the node that leads a group, or undefined if no leader is known. */
  leaderOf(group: number): string | undefined {
    return this.options.consensus.leaderOf(group) ?? this.#reportedLeader(group)
  }

  /** Returns whether another node's latest report says that it leads a group. */
  claimsToLead(node: string, group: number): boolean {
    return this.#reports.get(node)?.get(group)?.leads !== undefined
  }

  /**
   * Returns whether a group's leader says that a node's replica has to catch up. The replica itself cannot tell, because Raft does not
   * advance its commit index beyond its own log.
   */
  isBehind(node: string, group: number): boolean {
    const { consensus, nodesBehind } = this.options
    const leader = this.leaderOf(group)
    if (leader === undefined || leader === node) return false
    const status = leader === this.options.node ? consensus.status(group) : undefined
    const report = this.#reports.get(leader)?.get(group)
    return (status ? nodesBehind(status) : report?.behind)?.includes(node) === true
  }

  /** Returns whether this node leads a group, or the leader has reported that this node responds and is not behind. */
  hasCaughtUp(group: number): boolean {
    const { node } = this.options
    const leader = this.leaderOf(group)
    if (leader === node) return true
    const report = this.#reports.get(leader ?? '')?.get(group)
    return report?.leads !== undefined && !report.silent?.includes(node) && !this.isBehind(node, group)
  }

  /** Returns the node to which a group's leadership is pinned, according to the local replica or else the leader. */
  pinnedLeaderOf(group: number): PinnedLeader | undefined {
    const reported = () => this.#reports.get(this.leaderOf(group) ?? '')?.get(group)?.pinnedLeader
    return this.options.consensus.pinnedLeaderOf(group) ?? reported()
  }

  /** Returns the other nodes that report being primaries of a group. */
  primariesOf(group: number): { readonly node: string; readonly isStuck: boolean }[] {
    return [...this.#reports].flatMap(([node, groups]) => {
      const report = groups.get(group)
      return report?.role === 'PRIMARY' ? [{ node, isStuck: report.isStuck === true }] : []
    })
  }

  /** Returns the nodes on which a group is running, and whether the group has ever had a leader. Based on the connected nodes' reports. */
  firstElectionFacts(group: number): FirstElectionState {
    const { node, consensus } = this.options
    const own = consensus.status(group) && createGroupReport(group, this.options)
    const members = [
      [node, own] as const,
      ...[...this.#reports].map(([other, groups]) => [other, groups.get(group)] as const)
    ].filter(([, report]) => report?.role !== undefined)
    return {
      hasHadLeader: members.some(([, report]) => !report!.isNew),
      running: members.map(([name]) => name)
    }
  }

  /**
   * Returns whether a node may be a voter in a group. Returns false only if one of these rules it out: the local Raft membership, the
   * node's own report, or the reports of all primaries.
   */
  mayVote(node: string, group: number): boolean {
    const members = this.options.consensus.status(group)?.membership.members ?? []
    if (members.length > 0) return members.some(member => member.node === node && member.role === 'PRIMARY')
    if (this.#reports.has(node)) return this.reportOf(node)!.get(group)?.role === 'PRIMARY'
    const reports = [...this.#reports.values()].flatMap(groups => groups.get(group) ?? [])
    const reporting = reports.filter(({ role }) => role === 'PRIMARY').length
    return reporting === 0 || reports.some(({ primaries = 0 }) => primaries > reporting)
  }

  /** Describes what a group's pending membership change is waiting for, according to any node. */
  waitsFor(group: number): string | undefined {
    const holder = [this.options.node, ...this.#latest.keys()].find(
      node => this.pendingStore(node, group)?.remedy
    )
    if (holder !== undefined) return `${holder}, whose preserved event store was rejected`
    const reported = [...this.#reports.values()].flatMap(groups => groups.get(group)?.waitsFor ?? [])
    return this.options.waitsFor(group) ?? reported[0]
  }

  /** Returns a node's latest report, by group. Undefined if the node has not reported since it connected. */
  reportOf(node: string): ReadonlyMap<number, GroupReport> | undefined {
    return this.#reports.get(node)
  }

  /** Returns this node's own report, by group. */
  ownReport(): ReadonlyMap<number, GroupReport> {
    return new Map(this.#own().map(report => [report.group, report]))
  }

  pendingStore(node: string, group: number): UnverifiedStore | undefined {
    const held = node === this.options.node ? this.options.pendingStores() : this.#latest.get(node)?.held
    return held?.find(store => store.group === group)
  }

  /** Returns the work that is failing on a node. */
  failingOn(node: string): readonly ContextFailure[] {
    return node === this.options.node ? this.options.failing() : (this.#latest.get(node)?.failing ?? [])
  }

  /** Returns the problems of a node's health components. */
  problemsOn(node: string): readonly ProblemReport[] {
    return (node === this.options.node ? this.options.problems?.() : this.#latest.get(node)?.problems) ?? []
  }

  /** Returns the release of this node, and of each node that has reported. */
  versions(): { readonly node: string; readonly version: string | undefined }[] {
    const others = [...this.#latest].map(([node, { version }]) => ({ node, version }))
    return [{ node: this.options.node, version: this.options.version }, ...others]
  }

  /** Returns a node's `min-active-backups`, or undefined if it has not reported that. */
  minActiveBackupsOn(node: string): number | undefined {
    return (node === this.options.node ? this.options.consensus : this.#latest.get(node))?.minActiveBackups
  }

  /** Returns whether a node has a backup schedule, or undefined if it has not reported that. */
  hasBackupSchedule(node: string): boolean | undefined {
    return node === this.options.node
      ? this.options.hasBackupSchedule?.()
      : this.#latest.get(node)?.hasBackupSchedule
  }

  /** Returns the ways in which any other connected node restricts its callers. */
  restrictionsElsewhere(): Set<string> {
    return new Set([...this.#latest.values()].flatMap(({ restrictions = [] }) => restrictions))
  }

  httpOf(node: string): HttpEndpoint | undefined {
    return node === this.options.node
      ? this.options.http
      : (this.#empty.get(node) ?? this.#latest.get(node))?.http
  }

  /** Returns why a member that has lost its data or its journal has not joined again, if it is trying to. */
  whyNotJoined(node: string): string | undefined {
    return this.#empty.get(node)?.notJoined
  }

  /** Returns the split brain that this node has detected, or else one that another node reports. */
  splitBrain(): (SplitBrainReport & { readonly detectedBy: string }) | undefined {
    const own = this.options.split()
    if (own !== undefined) return { ...own, detectedBy: this.options.node }
    for (const [detectedBy, { split }] of this.#latest)
      if (split !== undefined) return { ...split, detectedBy }
    return undefined
  }

  integrityOf(node: string): IntegrityReport | undefined {
    return node === this.options.node ? this.options.integrity() : this.#latest.get(node)?.integrity
  }

  /** Returns whether a node's replica of a group makes no progress. See `Consensus.isStuck`. */
  isStuck(node: string, group: number): boolean {
    if (node === this.options.node) return this.options.consensus.isStuck(group)
    return this.#reports.get(node)?.get(group)?.isStuck === true
  }

  /** Returns whether a node accepts this node's reports, but sends none. If that lasts, it cannot connect to this node. */
  isUnheard(node: string): boolean {
    return this.#listening.has(node) && !this.#latest.has(node)
  }

  /** Returns whether a node rejects writes because its disk is full or nearly full. */
  isFull(node: string): boolean {
    if (node === this.options.node) return this.options.eventStore.lowDiskSpaceReason !== undefined
    return this.#latest.get(node)?.isFull === true
  }

  /** Returns whether a node is connected but reports that it is not in a cluster, which means that it has lost its data. */
  isEmpty(node: string): boolean {
    return this.#empty.has(node)
  }

  /** Returns whether an empty node still has the disk with which it was registered. It has then lost nothing but the response. */
  hasMissedRegistration(node: string): boolean {
    const { disk } = this.#empty.get(node) ?? {}
    return this.options.metadata().nodes.some(record => record.name === node && record.disk === disk)
  }

  /** Returns whether a connected node supports only older feature versions of `_admin` than `version`, by default this node's. */
  isOlder(node: string, version = this.options.admin.featureVersionMax): boolean {
    const report = this.#latest.get(node)
    return report !== undefined && (report.rulesMax ?? 1) < version
  }

  receive(node: string, report: NodeReport): void {
    if (countCorruptEvents(report.integrity) < countCorruptEvents(this.#latest.get(node)?.integrity))
      this.options.eventStore.integrity.repairer.retryNow()
    if (report.lacksReport) this.#sent.delete(node)
    this.#latest.set(node, report)
    this.#reports.set(node, new Map(report.groups.map(one => [one.group, one])))
    this.plugins.set(node, report.plugins)
    this.#wake()
  }

  /** Discards the last report of a node that has disconnected. */
  forget(node: string): void {
    this.#sent.delete(node)
    this.#latest.delete(node)
    this.#listening.delete(node)
    this.#empty.delete(node)
    this.plugins.set(node, undefined)
    if (this.#reports.delete(node)) this.#wake()
  }

  /** Wakes all waiters and schedules a report. Call this whenever the state of this node may have changed. */
  notify(): void {
    this.#wake()
    if (!this.#nextReport.isScheduled) this.#nextReport.schedule(this.#batchMs())
  }

  /** Resolves on the next local or remote change, or after `timeoutMs`. */
  waitForChange(timeoutMs: number): Promise<void> {
    return new Promise(resolve => {
      const end = () => {
        this.#waiting.delete(end)
        timer.cancel()
        resolve()
      }
      const timer = this.options.clock.after(timeoutMs, end)
      this.#waiting.add(end)
    })
  }

  stop(): void {
    this.#timer.cancel()
    this.#nextReport.stop()
    this.#wake()
  }

  #batchMs(): number {
    return Math.max(BATCH_MS, this.options.consensus.groups().length * BATCH_MS_PER_GROUP)
  }

  /** Returns the node that claims leadership in the highest term. */
  #reportedLeader(group: number): string | undefined {
    let leader: string | undefined
    let newestTerm = 0
    for (const [node, groups] of this.#reports) {
      const term = groups.get(group)?.leads ?? 0
      if (term <= newestTerm) continue
      newestTerm = term
      leader = node
    }
    return leader
  }

  #sendReports(): void {
    if (this.#nextReport.isStopped) return
    this.#exitIfPeerIsOutdated()
    const { connected, admin } = this.options
    const report: NodeReport = {
      groups: this.#own(),
      rulesMax: admin.featureVersionMax,
      held: this.options.pendingStores(),
      failing: this.options.failing(),
      integrity: this.options.integrity(),
      problems: this.options.problems?.(),
      http: this.options.http,
      version: this.options.version,
      split: this.options.split(),
      plugins: this.plugins.on(this.options.node),
      minActiveBackups: this.options.consensus.minActiveBackups,
      restrictions: this.options.restrictions,
      hasBackupSchedule: this.options.hasBackupSchedule?.(),
      ...(this.isFull(this.options.node) && { isFull: true })
    }
    const text = JSON.stringify(report)
    if (text !== this.#ownText) this.#wake()
    this.#ownText = text
    for (const node of connected()) {
      if (this.#sent.get(node) === text) continue
      this.#sent.set(node, text)
      void this.#send(node, this.#reports.has(node) ? report : { ...report, lacksReport: true })
    }
  }

  /**
   * Ends this node if it was upgraded before all others ran the previous release. It is the one to give way, because the others can work
   * together. Once `_admin` has the previous release's feature version, an outdated node stops by itself instead.
   */
  #exitIfPeerIsOutdated(): void {
    const { admin, exit } = this.options
    if (!admin.isOpen || admin.featureVersion >= PEER_FEATURE_VERSION_MIN) return
    const outdated = admin.metadata.nodes.find(({ name }) => this.isOlder(name, PEER_FEATURE_VERSION_MIN))
    if (outdated === undefined) return
    this.stop()
    exit(
      'a member of the cluster runs an unsupported release',
      new Error(
        `${outdated.name} runs a release before Myelin 0.5, which cannot share a cluster with this one. Start this node with 0.5 again, and upgrade all nodes to 0.5 first (see docs/how-to/upgrade.md)`
      )
    )
  }

  #own(): GroupReport[] {
    const retention = this.options.retention()
    return this.options.consensus.groups().map(group => {
      const report = createGroupReport(group, this.options)
      return retention.has(group) ? { ...report, ...retention.get(group) } : report
    })
  }

  async #send(node: string, report: NodeReport): Promise<void> {
    try {
      const response = await this.options.rpc.call(node, ClusterRpc.report, report)
      this.#listening.add(node)
      if (response.isMember !== false) this.#empty.delete(node)
      else {
        this.#empty.set(node, response)
        // Keep resending the report, to find out when the node has joined.
        this.#sent.delete(node)
      }
    } catch {
      this.#sent.delete(node)
    }
  }

  #wake(): void {
    for (const end of [...this.#waiting]) end()
  }
}

function countCorruptEvents(report: IntegrityReport | undefined): number {
  const ranges = report?.corrupt.flatMap(({ ranges }) => ranges) ?? []
  return ranges.reduce((sum, [from, to]) => sum + to - from, 0)
}

function createGroupReport(
  group: number,
  { consensus, waitsFor, followers, nodesBehind, blockers }: NodeReportsOptions
): GroupReport {
  const status = consensus.status(group)!
  const { role, term, self, membership, gateRequired, fork, stateDiffersAt } = status
  const namesOf = (some: readonly FollowerLag[]) =>
    some.length === 0 ? undefined : some.map(({ node }) => node)
  const others = role === 'leader' ? followers(status) : []
  return {
    group,
    member: self,
    term,
    ...(role === 'leader' && { leads: term }),
    follows: role === 'follower' && consensus.isInContact(group) ? status.leader : undefined,
    role: membership.members.find(({ id }) => id === self)?.role,
    ...(status.lastTerm <= BOOTSTRAP_TERM && { isNew: true }),
    ...(consensus.isStuck(group) && { isStuck: true }),
    ...(status.failure?.includes(REJOIN_ADVICE) && { hasStaleJournal: true }),
    fork,
    stateDiffersAt,
    waitsFor: waitsFor(group),
    primaries: membership.members.filter(member => member.role === 'PRIMARY').length,
    silent: namesOf(others.filter(({ isAnswering }) => !isAnswering)),
    late: namesOf(others.filter(({ isAnswering, behindMs }) => isAnswering && behindMs >= LAG_THRESHOLD_MS)),
    behind: role === 'leader' ? nodesBehind(status) : undefined,
    blockedBy: blockers(status),
    backupsNeeded: role === 'leader' && gateRequired > 0 ? gateRequired : undefined,
    gate:
      role === 'leader'
        ? membership.members.filter(({ id }) => membership.gate?.includes(id)).map(({ node }) => node)
        : undefined,
    pinnedLeader: role === 'leader' ? consensus.pinnedLeaderOf(group) : undefined
  }
}
