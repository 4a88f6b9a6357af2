import type { Clock } from '../../kernel/index.js'
import { type NodeCalls, type NodeService, RpcClient, rpcHandler } from '../../peers/index.js'
import { activityMethods } from '../activity/cluster-activity.js'
import type { Admission } from '../admission.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import type { CommandRouter } from '../command/command-router.js'
import { countClients, LOAD_RPC, NodeLoads } from '../placement/node-loads.js'
import type { Platform } from '../platform/platform.js'
import type { ProcessorReports } from '../processor/processor-reports.js'
import type { QueryRouter } from '../query/query-router.js'
import { HandlerLinks } from './handler-links.js'
import { HANDLER_LINK_PATH } from './outbound-link.js'
import type { PeerOptions } from './peer-options.js'
import { RemoteClients } from './remote-clients.js'
import type { ServedContexts } from './served-contexts.js'

export interface PeerMessagingDeps {
  readonly clock: Clock
  readonly calls: NodeCalls
  readonly served: ServedContexts
  readonly admission: Admission
  readonly clients: ClientRegistry
  readonly commands: CommandRouter
  readonly queries: QueryRouter
  readonly platform: Platform
  readonly processors: ProcessorReports
  /** Timeout for an instruction sent through another node. Must exceed the time that a client has to execute the instruction. */
  readonly instructMs: number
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
    const { admission, clients } = this.deps
    return [
      {
        path: HANDLER_LINK_PATH,
        kind: 'bidiStream',
        anyContext: true,
        open: call => this.links.accept(call)
      },
      rpcHandler(LOAD_RPC, () => ({ counts: countClients(clients), isLeaving: admission.isLeaving })),
      ...activityMethods(this.deps),
      ...this.clients.methods()
    ]
  }

  stop(): void {
    this.loads.stop()
    this.links.stop()
  }
}
