import { batched, Mutex } from '../../kernel/index.js'
import { defineRpc, type NodeCalls, type NodeService, RpcClient, rpcHandler } from '../../peers/index.js'
import type { UnaryMethod } from '../../wire/grpc/index.js'
import { activityMethods } from '../activity/cluster-activity.js'
import type { MessagingComponents } from '../components.js'
import { countClients, type LeaderlessContext, NODE_LOAD_RPC, NodeLoads } from '../placement/node-loads.js'
import type { InstructionOutcome, InstructionRequest } from '../platform/instruction-tracker.js'
import type { RemoteProcessors, RemoteReports } from '../processor/event-processors.js'
import {
  fromReportJson,
  type ProcessorReports,
  type ReportJson,
  toReportJson
} from '../processor/processor-reports.js'
import { HandlerLinks } from './handler-links.js'
import { HANDLER_LINK_PATH } from './outbound-link.js'
import type { PeerOptions } from './peer-options.js'

export interface PeerMessagingDeps extends MessagingComponents {
  readonly calls: NodeCalls
  readonly processors: ProcessorReports
  /** Timeout for an instruction sent through another node. Must exceed the time that a client is given to execute the instruction. */
  readonly instructMs: number
  /** Returns the contexts whose leader this node cannot reach. */
  readonly leaderless: () => readonly LeaderlessContext[]
}

const BROADCAST = { timeoutMs: 500 }
const ClientsRpc = {
  processors: defineRpc<object, readonly ReportJson[]>('/myelin.Clients/Processors', BROADCAST),
  instruct: defineRpc<InstructRequest, InstructionOutcome>('/myelin.Clients/Instruct'),
  reconnect: defineRpc<ReconnectRequest, boolean>('/myelin.Clients/Reconnect', BROADCAST)
}

interface InstructRequest {
  /** Ids of the target platform streams. */
  readonly streams: readonly string[]
  readonly request: InstructionRequest
}

interface ReconnectRequest {
  readonly clientId: string
  readonly reason: string
  readonly context?: string | undefined
}

/** Assembles the messaging components that talk to other nodes, and provides the rpc methods that those nodes call. */
export class PeerMessaging implements NodeService {
  readonly rpc: RpcClient
  readonly links: HandlerLinks
  readonly loads: NodeLoads
  readonly clients: RemoteClients

  constructor(
    options: PeerOptions,
    private readonly deps: PeerMessagingDeps
  ) {
    const rpc = new RpcClient(deps.calls, deps.clock)
    this.rpc = rpc
    this.links = new HandlerLinks({ ...deps, options, nodeLeaving: node => this.loads.markLeaving(node) })
    this.loads = new NodeLoads({ ...deps, rpc }, options.loadIntervalMs, options.loadDelayMs)
    this.clients = new RemoteClients({ ...deps, rpc })
  }

  get methods(): NodeService['methods'] {
    const { admission, clients, leaderless, served } = this.deps
    return [
      {
        path: HANDLER_LINK_PATH,
        kind: 'bidiStream',
        anyContext: true,
        open: call => this.links.accept(call)
      },
      rpcHandler(NODE_LOAD_RPC, (_, caller) => ({
        counts: countClients(clients),
        isLeaving: admission.isLeaving,
        leaderless: leaderless(),
        reachesCaller: !served.disconnectedNodes.includes(caller)
      })),
      ...activityMethods(this.deps),
      ...this.clients.methods()
    ]
  }

  stop(): void {
    this.loads.stop()
    this.links.stop()
  }
}

/** Collects event processor reports from clients on other nodes, and sends instructions to those clients. */
class RemoteClients implements RemoteProcessors {
  /** Callers share the next broadcast. Otherwise one tenant's requests could make the other nodes too slow to respond to anyone. */
  readonly reports = batched<void, RemoteReports>(new Mutex(), () => this.#collectReports())

  constructor(private readonly deps: PeerMessagingDeps & { readonly rpc: RpcClient }) {}

  async #collectReports(): Promise<RemoteReports> {
    const { responses, failed } = await this.deps.rpc.broadcast(
      this.deps.served.otherNodes,
      ClientsRpc.processors,
      {}
    )
    const reports = [...responses].flatMap(([node, nodeReports]) =>
      nodeReports.map(report => fromReportJson(report, node))
    )
    return { reports, silent: failed }
  }

  instruct(
    node: string,
    streams: readonly string[],
    request: InstructionRequest
  ): Promise<InstructionOutcome> {
    return this.deps.rpc.call(node, ClientsRpc.instruct, { streams, request }, this.deps.instructMs)
  }

  /** Asks the other nodes to make a client reconnect. Returns false if none of the responding nodes has the client. */
  async requestReconnect(clientId: string, reason: string, context?: string): Promise<boolean> {
    const { rpc, served } = this.deps
    const { responses } = await rpc.broadcast(served.otherNodes, ClientsRpc.reconnect, {
      clientId,
      reason,
      context
    })
    return [...responses.values()].includes(true)
  }

  /** Returns the rpc methods through which other nodes collect reports from this node's clients and send instructions to them. */
  methods(): readonly UnaryMethod[] {
    const { platform, processors, scheduler } = this.deps
    return [
      rpcHandler(ClientsRpc.processors, () => scheduler.call(() => [...processors.all()].map(toReportJson))),
      rpcHandler(ClientsRpc.reconnect, ({ clientId, reason, context }) =>
        platform.requestReconnect(clientId, reason, context)
      ),
      rpcHandler(ClientsRpc.instruct, ({ streams, request }) => platform.instruct(streams, request))
    ]
  }
}
