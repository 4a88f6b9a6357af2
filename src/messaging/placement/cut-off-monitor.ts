import type { Timer } from '../../kernel/index.js'
import { checkName } from '../client-text.js'
import type { MessagingComponents } from '../components.js'
import { findLeaderElsewhere, type LeaderElsewhere, LeaderlessPeriod } from './cut-off-policy.js'
import type { LeaderlessContext, NodeLoads } from './node-loads.js'

const CHECK_MS = 250
/** Observers are sent away and refused together, under this client id, so that the ids they claim cannot affect any client. */
export const OBSERVERS = '<observers>'

export interface CutOffMonitorDeps
  extends Pick<MessagingComponents, 'clock' | 'scheduler' | 'served' | 'clients' | 'platform'> {
  /** The name of this node. */
  readonly node: string
  readonly loads: NodeLoads | undefined
}

/** Tracks which nodes are cut off from the leader of a context, and sends this node's clients away when it is. */
export class CutOffMonitor {
  /** Includes the contexts that this node does not serve, because their clients may still ask it for a node. */
  #periods: ReadonlyMap<string, LeaderlessPeriod> = new Map()
  #own: ReadonlyMap<string, LeaderlessContext> = new Map()
  #summary = ''
  #timer: Timer | undefined
  readonly #listeners = new Set<() => void>()

  /** `graceMs` is the time that an election may take. */
  constructor(
    private readonly graceMs: number,
    private readonly deps: CutOffMonitorDeps
  ) {}

  /** Starts the checks. `findLeaderless` returns the contexts whose leader this node cannot reach at that moment. */
  start(findLeaderless: () => readonly string[]): void {
    this.#timer = this.deps.clock.every(CHECK_MS, () => this.#check(findLeaderless()))
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Registers a listener that is called when any node becomes cut off, or is no longer. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  /** Returns the contexts that a node serves but has no leader of. Undefined if the node has not said. */
  leaderlessOn(node: string): ReadonlyMap<string, LeaderlessContext> | undefined {
    return node === this.deps.node ? this.#own : this.deps.loads?.leaderlessOn(node)
  }

  isCutOff(context: string): boolean {
    return this.#periods.get(context)?.isCutOff === true
  }

  /** Returns whether to refuse a client that asks for a node, and counts the refusal. Throws AXONIQ-2001 if a name is too long. */
  refuses(context: string, clientId: string, component: string): boolean {
    if (!this.isCutOff(context)) return false
    checkName('client id', clientId)
    checkName('component name', component)
    return this.#periods.get(context)!.refuses(clientId, this.deps.clock.monotonicMs(), component)
  }

  /**
   * Whether this node is cut off in all its contexts, has evidence that other nodes are not, and knows of no client that has found nothing
   * better. So it never holds on all nodes, even if the clients of different contexts have only swapped nodes.
   */
  get isIsolated(): boolean {
    const { served, clock } = this.deps
    const periods = [...served.knownPeers.keys()].map(context => this.#periods.get(context))
    return (
      periods.every(period => period?.isCutOff) &&
      periods.some(period => period?.isServedElsewhere(clock.monotonicMs())) &&
      !this.#cutOffs().some(({ isCertain, clients }) => !isCertain && clients > 0)
    )
  }

  #check(leaderless: readonly string[]): void {
    const { served, clients, clock, scheduler, platform } = this.deps
    const nowMs = clock.monotonicMs()
    this.#periods = new Map(
      leaderless.map(context => [context, this.#periods.get(context) ?? new LeaderlessPeriod(this.graceMs)])
    )
    const connected = Map.groupBy(leaderless.length === 0 ? [] : clients.all(), client => client.context)
    const own = new Map<string, LeaderlessContext>()
    for (const [context, period] of this.#periods) {
      // Checks are counted instead of time, so that a pause of this process does not use up the grace period.
      period.observe(this.#findLeader(context), CHECK_MS, nowMs)
      if (!served.serves(context)) continue
      const local = connected.get(context) ?? []
      const cutOff = { isCertain: period.isCertain, clients: local.length }
      own.set(context, period.isCutOff ? { context, cutOff } : { context })
      if (platform.hasObservers(context) && period.dismisses(OBSERVERS, nowMs))
        platform.dismissObservers(context)
      // Unlike `ClientMover`, this does not wait for running commands, which could not append their events here anyway.
      const dismissed = local.filter(({ clientId }) => period.dismisses(clientId, nowMs))
      if (dismissed.length === 0) continue
      void scheduler.forEach('<moves>', dismissed, ({ clientId }) => {
        platform.requestReconnect(clientId, 'this node cannot reach the leader', context)
      })
    }
    this.#own = own
    this.#notifyOfChanges()
  }

  #findLeader(context: string): LeaderElsewhere {
    const { node, served } = this.deps
    const nodes = served.allNodesOf(context)
    const others = nodes
      .filter(({ name }) => name !== node)
      .map(({ name, isPrimary, connected }) => {
        const leaderless = connected ? this.leaderlessOn(name) : undefined
        return { isPrimary, hasLeader: leaderless && !leaderless.has(context) }
      })
    return findLeaderElsewhere(nodes.find(({ name }) => name === node)?.isPrimary === true, others)
  }

  /** Returns the contexts in which this node, or one that it reaches, is cut off. */
  #cutOffs() {
    const { node: self, loads } = this.deps
    return [self, ...(loads?.nodes ?? [])].flatMap(node =>
      [...(this.leaderlessOn(node)?.values() ?? [])].flatMap(({ context, cutOff }) =>
        cutOff === undefined ? [] : { node, context, ...cutOff }
      )
    )
  }

  #notifyOfChanges(): void {
    const summary = this.#cutOffs()
      .map(({ node, context, isCertain }) => `${node} ${context} ${isCertain}`)
      .join()
    if (summary === this.#summary) return
    this.#summary = summary
    for (const listener of this.#listeners) listener()
  }
}
