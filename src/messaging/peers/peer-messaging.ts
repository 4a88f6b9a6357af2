import type { Clock } from '../../kernel/index.js'
import type { NodeCalls, NodeService } from '../../peers/index.js'
import { activityMethods } from '../activity/cluster-activity.js'
import type { Admission } from '../admission.js'
import type { ClientRegistry } from '../clients/client-registry.js'
import type { CommandRouter } from '../command/command-router.js'
import { countClients, LOAD_PATH, type NodeLoad, NodeLoads } from '../placement/node-loads.js'
import type { Platform } from '../platform/platform.js'
import type { ProcessorInfos } from '../processor/processor-infos.js'
import type { Queries } from '../query/queries.js'
import { HandlerLinks } from './handler-links.js'
import type { PeerOptions } from './peer-options.js'
import { PeerQuestions, questionMethod } from './peer-questions.js'
import { RemoteClients } from './remote-clients.js'
import { USE_HANDLERS } from './remote-handlers.js'
import type { ServedContexts } from './served-contexts.js'

export interface PeerMessagingPorts {
  readonly clock: Clock
  readonly calls: NodeCalls
  readonly served: ServedContexts
  readonly admission: Admission
  readonly clients: ClientRegistry
  readonly commands: CommandRouter
  readonly queries: Queries
  readonly platform: Platform
  readonly processors: ProcessorInfos
  /** Longer than a client may take to carry out an instruction. */
  readonly instructMs: number
}

/** The part of messaging that works with other nodes, and the methods that they call. */
export class PeerMessaging implements NodeService {
  readonly questions: PeerQuestions
  readonly links: HandlerLinks
  readonly loads: NodeLoads
  readonly clients: RemoteClients

  constructor(
    options: PeerOptions,
    private readonly ports: PeerMessagingPorts
  ) {
    const questions = new PeerQuestions(ports.calls, ports.clock)
    this.questions = questions
    this.links = new HandlerLinks({ ...ports, options, leaves: node => this.loads.leaves(node) })
    this.loads = new NodeLoads({ ...ports, questions }, options.loadIntervalMs, options.loadDelayMs)
    this.clients = new RemoteClients({ ...ports, questions })
  }

  get methods(): NodeService['methods'] {
    const { admission, clients } = this.ports
    const load = (): NodeLoad => ({ counts: countClients(clients), isLeaving: admission.isLeaving })
    return [
      { path: USE_HANDLERS, kind: 'bidiStream', anyContext: true, open: call => this.links.offer(call) },
      questionMethod(LOAD_PATH, load),
      ...activityMethods(this.ports),
      ...this.clients.methods()
    ]
  }

  stop(): void {
    this.loads.stop()
    this.links.stop()
  }
}
