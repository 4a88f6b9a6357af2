import { type NodeCalls, type NodeService, RpcClient, rpcHandler } from '../../peers/index.js'
import { activityMethods } from '../activity/cluster-activity.js'
import type { MessagingComponents } from '../components.js'
import { countClients, NODE_LOAD_RPC, NodeLoads } from '../placement/node-loads.js'
import type { ProcessorReports } from '../processor/processor-reports.js'
import { HandlerLinks } from './handler-links.js'
import { HANDLER_LINK_PATH } from './outbound-link.js'
import type { PeerOptions } from './peer-options.js'
import { RemoteClients } from './remote-clients.js'

export interface PeerMessagingDeps extends MessagingComponents {
  readonly calls: NodeCalls
  readonly processors: ProcessorReports
  /** Timeout for an instruction sent through another node. Must exceed the time that a client is given to execute the instruction. */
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
      rpcHandler(NODE_LOAD_RPC, () => ({ counts: countClients(clients), isLeaving: admission.isLeaving })),
      ...activityMethods(this.deps),
      ...this.clients.methods()
    ]
  }

  stop(): void {
    this.loads.stop()
    this.links.stop()
  }
}
