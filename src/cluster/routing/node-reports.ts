import { BOOTSTRAP_TERM, type Consensus, type GroupStatus } from '../../consensus/index.js'
import { type Clock, DelayedTask, type Timer } from '../../kernel/index.js'
import type { FoundingFacts } from '../metadata/first-quorum.js'
import { pollContexts } from '../metadata/poll-contexts.js'
import type {
  FailingChange,
  GroupReport,
  HeldStore,
  IntegrityReport,
  NodeReport,
  ReportAnswer,
  RetentionReport
} from '../rpc/protocol.js'

/** How a follower keeps up, as its leader sees it. */
interface FollowerLag {
  readonly node: string
  readonly isAnswering: boolean
  readonly behindMs: number
}

export interface NodeReportsOptions {
  /** Name of this node. */
  readonly node: string
  readonly consensus: Pick<Consensus, 'status' | 'groups' | 'leaderOf' | 'isStuck' | 'subscribe'>
  readonly clock: Clock
  /** The newest feature version of `_admin` that this node knows. */
  readonly rulesMax: number
  /** What a change of the members of this group waits for, where this node leads it. */
  readonly waitsFor: (group: number) => string | undefined
  /** How far the other members are behind, where this node leads. */
  readonly followers: (status: GroupStatus) => readonly FollowerLag[]
  /** This node stores nothing more, because its disk is full or nearly full. */
  readonly isFull: () => boolean
  /** What retention has to report, by group. */
  readonly retention: () => ReadonlyMap<number, RetentionReport>
  /** Another node has fewer corrupt events than before. */
  readonly peerHealed: () => void
  readonly integrity: () => IntegrityReport | undefined
  readonly held: () => readonly HeldStore[]
  readonly failing: () => readonly FailingChange[]
  readonly connected: () => readonly string[]
  readonly send: (node: string, report: NodeReport) => Promise<ReportAnswer>
}

/** Changes within this time are sent in one report. */
const GATHER_MS = 10
/** A report names all groups, so a node with many of them gathers longer. */
const GATHER_MS_PER_GROUP = 0.5
/** Sends lost reports again, and changes that no event announces, such as the texts of `waitsFor`. */
const REPEAT_MS = 1000
/** A member that is this far behind could not replace the leader if it failed now. */
export const LATE_MS = 10_000

/**
 * Which nodes lead and store which group, as the nodes report to each other. A member of a group knows its leader itself. All other
 * nodes need the reports, to show the leader and to send calls to it.
 */
export class NodeReports {
  readonly #reports = new Map<string, ReadonlyMap<number, GroupReport>>()
  readonly #older = new Set<string>()
  readonly #held = new Map<string, readonly HeldStore[]>()
  readonly #failing = new Map<string, readonly FailingChange[]>()
  readonly #integrity = new Map<string, IntegrityReport | undefined>()
  readonly #full = new Set<string>()
  /** Connected nodes that are in no cluster. */
  readonly #empty = new Set<string>()
  readonly #waiting = new Set<() => void>()
  readonly #sent = new Map<string, string>()
  #ownText = ''
  readonly #timer: Timer
  readonly #nextReport: DelayedTask

  constructor(private readonly options: NodeReportsOptions) {
    this.#nextReport = new DelayedTask(options.clock, () => this.#sendReports())
    options.consensus.subscribe({ leaderChanged: () => this.notify() })
    this.#timer = pollContexts(
      options.clock,
      REPEAT_MS,
      () => options.consensus.groups().length,
      () => this.#sendReports()
    )
  }

  /** Name of the node that leads a group, as far as it is known here. */
  leaderOf(group: number): string | undefined {
    return this.options.consensus.leaderOf(group) ?? this.#newest(group)
  }

  /** Other nodes that report that they are primaries of the group. */
  primariesOf(group: number): { readonly node: string; readonly isStuck: boolean }[] {
    return [...this.#reports].flatMap(([node, groups]) => {
      const report = groups.get(group)
      return report?.role === 'PRIMARY' ? [{ node, isStuck: report.isStuck === true }] : []
    })
  }

  /** Tells which nodes run a group, and whether it has ever had a leader, as far as the connected nodes know. */
  foundingOf(group: number): FoundingFacts {
    const { node, consensus } = this.options
    const own = consensus.status(group) && reportOf(group, this.options)
    const members = [
      [node, own] as const,
      ...[...this.#reports].map(([other, groups]) => [other, groups.get(group)] as const)
    ].filter(([, report]) => report?.role !== undefined)
    return {
      hasHadLeader: members.some(([, report]) => !report!.isNew),
      running: members.map(([name]) => name)
    }
  }

  /** False only if a node is known not to be a primary of a group: by the members in force here, by its report, or by those of all primaries. */
  mayVote(node: string, group: number): boolean {
    const members = this.options.consensus.status(group)?.membership.members ?? []
    if (members.length > 0) return members.some(member => member.node === node && member.role === 'PRIMARY')
    if (this.#reports.has(node)) return this.reportOf(node)!.get(group)?.role === 'PRIMARY'
    const reports = [...this.#reports.values()].flatMap(groups => groups.get(group) ?? [])
    const answering = reports.filter(({ role }) => role === 'PRIMARY').length
    return answering === 0 || reports.some(({ primaries = 0 }) => primaries > answering)
  }

  waitsFor(group: number): string | undefined {
    const holder = [this.options.node, ...this.#held.keys()].find(node => this.heldStore(node, group)?.remedy)
    if (holder !== undefined) return `${holder}, whose preserved event store is refused`
    const own = this.options.waitsFor(group)
    if (own !== undefined) return own
    for (const groups of this.#reports.values()) {
      const text = groups.get(group)?.waitsFor
      if (text !== undefined) return text
    }
    return undefined
  }

  /** What the node has reported of its groups; undefined: nothing since it was connected. */
  reportOf(node: string): ReadonlyMap<number, GroupReport> | undefined {
    return this.#reports.get(node)
  }

  /** What this node reports of its own groups. */
  ownReport(): ReadonlyMap<number, GroupReport> {
    return new Map(this.#own().map(report => [report.group, report]))
  }

  heldStore(node: string, group: number): HeldStore | undefined {
    const held = node === this.options.node ? this.options.held() : this.#held.get(node)
    return held?.find(store => store.group === group)
  }

  /** The changes that a node has not been able to carry out. */
  failingOn(node: string): readonly FailingChange[] {
    return node === this.options.node ? this.options.failing() : (this.#failing.get(node) ?? [])
  }

  integrityOf(node: string): IntegrityReport | undefined {
    return node === this.options.node ? this.options.integrity() : this.#integrity.get(node)
  }

  isFull(node: string): boolean {
    return node === this.options.node ? this.options.isFull() : this.#full.has(node)
  }

  /** The node is connected, and says that it is in no cluster: it has lost its data. */
  isEmpty(node: string): boolean {
    return this.#empty.has(node)
  }

  /** The node is connected, and knows only an earlier feature version of `_admin` than this one. */
  isOlder(node: string): boolean {
    return this.#older.has(node)
  }

  received(
    node: string,
    { groups, isFull, rulesMax = 1, held = [], failing = [], integrity, lacksReport }: NodeReport
  ): void {
    this.#failing.set(node, failing)
    if (corruptEvents(integrity) < corruptEvents(this.#integrity.get(node))) this.options.peerHealed()
    this.#integrity.set(node, integrity)
    if (lacksReport) this.#sent.delete(node)
    this.#held.set(node, held)
    if (rulesMax < this.options.rulesMax) this.#older.add(node)
    else this.#older.delete(node)
    this.#reports.set(node, new Map(groups.map(report => [report.group, report])))
    if (isFull) this.#full.add(node)
    else this.#full.delete(node)
    this.#wake()
  }

  /** The node is disconnected, so its last report is not valid any more. */
  lost(node: string): void {
    this.#sent.delete(node)
    this.#older.delete(node)
    this.#full.delete(node)
    this.#held.delete(node)
    this.#failing.delete(node)
    this.#integrity.delete(node)
    this.#empty.delete(node)
    if (this.#reports.delete(node)) this.#wake()
  }

  /** Call this when something may have changed on this node. */
  notify(): void {
    this.#wake()
    if (!this.#nextReport.isScheduled) this.#nextReport.schedule(this.#gatherMs())
  }

  /** Resolves when something has changed, at the latest after `timeoutMs`. */
  changed(timeoutMs: number): Promise<void> {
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

  #gatherMs(): number {
    return Math.max(GATHER_MS, this.options.consensus.groups().length * GATHER_MS_PER_GROUP)
  }

  /** If two nodes report that they lead, the one with the later term is right. */
  #newest(group: number): string | undefined {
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
    const { connected, isFull, rulesMax } = this.options
    const report: NodeReport = {
      groups: this.#own(),
      rulesMax,
      held: this.options.held(),
      failing: this.options.failing(),
      integrity: this.options.integrity(),
      ...(isFull() && { isFull: true })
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

  #own(): GroupReport[] {
    const retention = this.options.retention()
    return this.options.consensus.groups().map(group => {
      const report = reportOf(group, this.options)
      return retention.has(group) ? { ...report, ...retention.get(group) } : report
    })
  }

  async #send(node: string, report: NodeReport): Promise<void> {
    try {
      const { isMember } = await this.options.send(node, report)
      if (isMember !== false) this.#empty.delete(node)
      else {
        this.#empty.add(node)
        // Asks again until the node has joined.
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

function corruptEvents(report: IntegrityReport | undefined): number {
  const ranges = report?.corrupt.flatMap(({ ranges }) => ranges) ?? []
  return ranges.reduce((sum, [from, to]) => sum + to - from, 0)
}

function reportOf(group: number, { consensus, waitsFor, followers }: NodeReportsOptions): GroupReport {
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
    role: membership.members.find(({ id }) => id === self)?.role,
    ...(status.lastTerm <= BOOTSTRAP_TERM && { isNew: true }),
    ...(consensus.isStuck(group) && { isStuck: true }),
    fork,
    stateDiffersAt,
    waitsFor: waitsFor(group),
    primaries: membership.members.filter(member => member.role === 'PRIMARY').length,
    silent: namesOf(others.filter(({ isAnswering }) => !isAnswering)),
    late: namesOf(others.filter(({ isAnswering, behindMs }) => isAnswering && behindMs >= LATE_MS)),
    backupsNeeded: role === 'leader' && gateRequired > 0 ? gateRequired : undefined
  }
}
