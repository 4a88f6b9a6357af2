import {
  AdmissionControl,
  type Clock,
  type Logger,
  type Scheduler,
  type SharedResource,
  type Timer,
  token
} from '../kernel/index.js'
import type { NodeCalls } from '../peers/index.js'
import { ClusterActivity } from './activity/cluster-activity.js'
import { ClientRegistry, type ConnectedClient } from './clients/client-registry.js'
import type { Prefetch } from './command/command-context-router.js'
import { CommandRouter } from './command/command-router.js'
import { contextMovedReason, contextRemovedReason } from './context-close-reason.js'
import type { RouterOptions } from './handlers/router-state.js'
import { drainNode } from './node-drain.js'
import { PeerMessaging } from './peers/peer-messaging.js'
import type { PeerOptions } from './peers/peer-options.js'
import { ServedContexts, type ServingNodesProvider } from './peers/served-contexts.js'
import { ClientBalancer } from './placement/client-balancer.js'
import { ClientMover } from './placement/client-mover.js'
import { ClientPlacement } from './placement/client-placement.js'
import { CutOffMonitor } from './placement/cut-off-monitor.js'
import type { HeartbeatOptions } from './platform/heartbeat-monitor.js'
import { type InstructionOptions, InstructionTracker } from './platform/instruction-tracker.js'
import { Platform } from './platform/platform.js'
import { TopologyPublisher } from './platform/topology-publisher.js'
import { EventProcessors } from './processor/event-processors.js'
import { type AutoBalancedProcessors, ProcessorBalancer } from './processor/processor-balancer.js'
import { ProcessorReports } from './processor/processor-reports.js'
import { AbsentProcessors, type KnownProcessors } from './progress/absent-processors.js'
import type { EventLogs } from './progress/event-logs.js'
import { ProgressMonitor } from './progress/progress-monitor.js'
import { ProgressSources } from './progress/progress-sources.js'
import { ProgressWaits } from './progress/progress-waits.js'
import { ConsistencyGate } from './query/consistency-gate.js'
import { QueryRouter } from './query/query-router.js'
import type { QueryOptions } from './query/query-router-state.js'
import { RuleMonitor } from './rule-monitor.js'
import { ShutdownGate } from './shutdown-gate.js'

/** The name and addresses of this node. Port numbers may not be known until the listeners have started. */
export interface MessagingNode {
  readonly name: string
  readonly hostName: string
  readonly grpcPort: number
  readonly httpPort: number
  readonly internalHostName: string
  readonly grpcInternalPort: number
}

export interface MessagingOptions {
  readonly commands: RouterOptions
  readonly queries: QueryOptions
  readonly instructions: InstructionOptions
  readonly heartbeat: HeartbeatOptions
  readonly peers: PeerOptions
  /** Length of the sliding window for latency percentiles and maxima. */
  readonly metricsWindowMs: number
  /** Maximum length of each list of a context; see `EntryQuota`. */
  readonly entriesPerContextMax: number
  /** Age at which an event processor report is discarded. */
  readonly processorInfoTimeoutMs: number
}

/** What messaging needs from the cluster. */
export interface MessagingCluster {
  readonly servingNodes: ServingNodesProvider
  readonly eventLogs: EventLogs
  readonly autoBalanced: AutoBalancedProcessors
  readonly knownProcessors: KnownProcessors
  readonly prefetch?: Prefetch
}

export const MessagingCluster = token<MessagingCluster>('messaging/MessagingCluster@1')

export interface MessagingDeps {
  readonly clock: Clock
  readonly scheduler: Scheduler
  readonly log: Logger
  readonly randomId: () => string
  /** Returns a number in [0, 1). */
  readonly random: () => number
  /** The memory that messages in progress are charged to. */
  readonly memory?: SharedResource
  readonly node: MessagingNode
  /** The peer transport. Absent on a standalone node. */
  readonly calls?: NodeCalls | undefined
  /** A function, because the cluster is created with messaging. Without a cluster, this node serves every context, and has no events. */
  readonly getCluster?: () => MessagingCluster | undefined
  /** See `GrpcEndpoint.idleTimesMs`. A client whose connection is not listed counts as idle. */
  readonly idleTimesMs?: () => ReadonlyMap<string, number> | undefined
}

/** Creates and connects all messaging components of a node. Nothing is persisted: after a restart, clients register again. */
export class Messaging {
  readonly node: MessagingNode
  /** Tracks which nodes serve the clients of each context. */
  readonly served: ServedContexts
  readonly admission: ShutdownGate
  readonly clients: ClientRegistry
  readonly scheduler: Scheduler
  readonly topology: TopologyPublisher
  readonly commands: CommandRouter
  readonly queries: QueryRouter
  readonly instructions: InstructionTracker
  readonly platform: Platform
  readonly processors: EventProcessors
  readonly processorBalancer: ProcessorBalancer
  /** The components that talk to other nodes, or undefined if this node has no peer transport. */
  readonly peers: PeerMessaging | undefined
  readonly activity: ClusterActivity
  readonly progressSources: ProgressSources
  readonly progress: ProgressMonitor
  readonly absent: AbsentProcessors
  readonly waits: ProgressWaits
  readonly ruleMonitor: RuleMonitor
  readonly cutOff: CutOffMonitor
  readonly placement: ClientPlacement
  readonly balancer: ClientBalancer
  readonly #moves: ClientMover
  readonly #segmentHistory: ProcessorReports['history']
  /** Advances the sliding latency windows; see `DurationWindow`. */
  readonly #windows: Timer
  /** Known from `start` on. */
  #cluster: MessagingCluster | undefined

  constructor(
    options: MessagingOptions,
    private readonly deps: MessagingDeps
  ) {
    const { clock, log, randomId, node, memory = new AdmissionControl().memory } = deps
    this.node = node
    this.served = new ServedContexts(node.name)
    this.admission = new ShutdownGate(this.served)
    this.clients = new ClientRegistry(randomId, clock, options.entriesPerContextMax)
    this.scheduler = deps.scheduler
    this.topology = new TopologyPublisher(clock, this.scheduler)
    const { served, admission, clients, topology, scheduler } = this
    const routerDeps = {
      random: deps.random,
      clock,
      log,
      randomId,
      clients,
      handlers: topology,
      admission,
      memory,
      scheduler
    }
    this.commands = new CommandRouter(options.commands, routerDeps, (context, routingKey) =>
      this.#cluster?.prefetch?.(context, routingKey)
    )
    this.queries = new QueryRouter(options.queries, routerDeps, new ConsistencyGate(served, () => this.waits))
    this.topology.addDirectory(this.commands)
    this.topology.addDirectory(this.queries)
    this.clients.addListener({ clientDisconnected: client => this.#removeTimers(client) })
    this.instructions = new InstructionTracker(options.instructions, clock, randomId)
    const processors = new ProcessorReports(
      clock,
      options.processorInfoTimeoutMs,
      clients.quota,
      async processor => (await this.progressSources.history(processor)).nodes
    )
    this.#segmentHistory = processors.history
    this.platform = new Platform(options.heartbeat, {
      clock,
      clients,
      topology,
      admission,
      processors,
      scheduler,
      instructions: this.instructions,
      closeHandlers: (client, reason, error) => {
        this.commands.closeClient(client, reason, error)
        this.queries.closeClient(client, reason, error)
      }
    })
    const instructMs = options.instructions.timeoutMs + options.instructions.scanIntervalMs + 1000
    const { commands, queries, platform } = this
    const components = { served, admission, clients, commands, queries, platform, clock, scheduler }
    const { calls } = deps
    const leaderless = () => [...this.cutOff.leaderlessOn(node.name)!.values()]
    if (calls !== undefined)
      this.peers = new PeerMessaging(options.peers, {
        ...components,
        calls,
        processors,
        instructMs,
        leaderless
      })
    this.processors = new EventProcessors(processors, platform, scheduler, this.peers?.clients)
    this.processorBalancer = new ProcessorBalancer(this.processors, {
      clock,
      log,
      getPlan: () => this.#cluster?.autoBalanced
    })
    this.activity = new ClusterActivity({ ...components, node: node.name, peers: this.peers })
    const sources = new ProgressSources({
      ...components,
      node: node.name,
      processors,
      rpc: this.peers?.rpc,
      getLogs: () => this.#cluster?.eventLogs
    })
    this.progressSources = sources
    this.waits = new ProgressWaits(sources, components)
    this.absent = new AbsentProcessors({
      served,
      clock,
      log,
      sources,
      getKnown: () => this.#cluster?.knownProcessors
    })
    this.progress = new ProgressMonitor({
      ...components,
      processors: this.processors,
      sources,
      absent: this.absent
    })
    this.ruleMonitor = new RuleMonitor({ ...components, waits: this.waits })
    const placementDeps = { ...components, node: node.name, loads: this.peers?.loads }
    this.cutOff = new CutOffMonitor(options.peers.electionGraceMs, placementDeps)
    this.placement = new ClientPlacement({ ...placementDeps, cutOff: this.cutOff })
    this.#moves = new ClientMover(components)
    this.balancer = new ClientBalancer(options.peers.balancing, {
      ...components,
      moves: this.#moves,
      node: node.name,
      placement: this.placement,
      idleTimesMs: () => deps.idleTimesMs?.()
    })
    this.#windows = clock.every(Math.max(1, options.metricsWindowMs / 3), () => this.#advanceTimers())
  }

  /** Starts the work that needs the cluster, if there is one. Call it once, when the cluster has opened its replicas. */
  start(): void {
    this.#cluster = this.deps.getCluster?.()
    if (this.#cluster === undefined) return
    const { servingNodes } = this.#cluster
    this.processorBalancer.start()
    this.progress.start()
    this.ruleMonitor.start()
    this.served.onChange(() => this.#moveUnservedClients())
    this.served.follow(servingNodes)
    this.cutOff.start(() => servingNodes.leaderless(this.peers?.loads.unheard ?? []))
  }

  /** Asks a client to reconnect, in one context or in all. Searches every node, and returns false if no responding node has the client. */
  async requestReconnect(clientId: string, reason: string, context?: string): Promise<boolean> {
    const isLocal = this.platform.requestReconnect(clientId, reason, context)
    const isRemote = (await this.peers?.clients.requestReconnect(clientId, reason, context)) === true
    return isLocal || isRemote
  }

  /**
   * Removes the handlers of a context, fails its messages in progress, and ends its streams. `isElsewhere` means that the context still
   * exists but is now served only by other nodes.
   */
  closeContext(context: string, isElsewhere = false): void {
    const end = isElsewhere ? contextMovedReason(context) : contextRemovedReason(context)
    this.peers?.links.closeContext(context, end)
    this.commands.closeContext(context, end)
    this.queries.closeContext(context, end)
    this.platform.closeContext(context, end)
    this.#segmentHistory.forget(context)
    this.absent.forget(context)
  }

  /** Completes the work in progress and moves clients to other nodes, within `timeoutMs`. Call before `stop`; see `drainNode`. */
  drain(timeoutMs: number): Promise<void> {
    return drainNode(this, this.deps, timeoutMs)
  }

  /** Ends all streams and cancels all timers. */
  stop(): void {
    this.#windows.cancel()
    this.commands.stop()
    this.queries.stop()
    this.platform.stop()
    this.processorBalancer.stop()
    this.progress.stop()
    this.ruleMonitor.stop()
    this.balancer.stop()
    this.cutOff.stop()
    this.#moves.stop()
    // The closed streams must hand their undelivered messages back to the other nodes before the links close.
    this.scheduler.flush()
    this.peers?.stop()
  }

  /** Moves clients to other nodes if this node no longer serves their context. */
  #moveUnservedClients(): void {
    const unserved = [...this.clients.all()].filter(({ context }) => !this.served.keeps(context))
    void this.scheduler.forEach('<moves>', unserved, ({ clientId, context }) => {
      if (this.served.keeps(context) || this.clients.isMoving(clientId, context)) return
      this.#moves.move(clientId, `this node no longer serves clients of context ${context}`, context)
    })
  }

  #advanceTimers(): void {
    this.commands.stats.timers.advance()
    this.queries.stats.timers.advance()
  }

  /** Removes the latency timers of a client when its last stream has closed. */
  #removeTimers(client: ConnectedClient): void {
    if (this.clients.streams(client).size > 0) return
    const { context, clientId } = client
    this.commands.stats.timers.removeClient(context, clientId)
    this.queries.stats.timers.removeClient(context, clientId)
  }
}

export const MessagingToken = token<Messaging>('messaging/Messaging@1')
