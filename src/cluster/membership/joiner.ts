import { type Clock, formatAddress, isSameHost, type Logger, reasonOf, sleep } from '../../kernel/index.js'
import type { PeerAddress, RpcClient } from '../../peers/index.js'
import { ServerError } from '../../wire/index.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import type { NodeDescription } from '../metadata/records.js'
import { CLUSTER_PROTOCOL, ClusterRpc, type JoinAnswer } from '../rpc/protocol.js'

export interface JoinRequest {
  /** Address of a node that is in the cluster. */
  readonly first: PeerAddress
  /** `all` includes `_admin`. With an empty list, the node joins the cluster and no context. */
  readonly contexts: 'all' | readonly string[]
  /** No operator has ordered it, so nobody has looked at why the node is empty. */
  readonly isAutomatic?: boolean
}

export interface JoinerOptions {
  readonly admin: AdminGroup
  readonly rpc: RpcClient
  readonly clock: Clock
  readonly log: Logger
  readonly describe: () => NodeDescription
  /** Why other nodes cannot reach this one. */
  readonly problem: () => string | undefined
  /** Rejects where the name of the host cannot be resolved. */
  readonly resolve: (host: string) => Promise<unknown>
  /** Called when this node belongs to a cluster, with the nodes of that cluster. */
  readonly admitted: (cluster: string, nodes: Readonly<Record<string, PeerAddress>>) => void
}

/** A removed node learns of its removal within this time, if the cluster works. */
const LEAVING_MS_MAX = 10_000
const RETRY_MS = 100

/** Lets this node join a cluster. After a crash at any point, it can ask again: a second registration changes nothing. */
export class Joiner {
  constructor(private readonly options: JoinerOptions) {}

  /** A node that was removed a moment ago has to finish leaving first, so this asks again for a while. */
  async join(request: JoinRequest): Promise<void> {
    const { clock } = this.options
    const untilMs = clock.monotonicMs() + LEAVING_MS_MAX
    for (;;) {
      try {
        return await this.#ask(request)
      } catch (error) {
        const isLeaving = error instanceof ServerError && error.code === 'AXONIQ-2307'
        if (!isLeaving || clock.monotonicMs() >= untilMs) throw error
      }
      await sleep(clock, RETRY_MS)
    }
  }

  async #ask({ first, contexts, isAutomatic }: JoinRequest): Promise<void> {
    const { admin, rpc, describe, log, admitted } = this.options
    const node = describe()
    const address = formatAddress(first.host, first.port)
    if (isSameHost(first.host, node.internalHost) && first.port === node.internalPort)
      throw new ServerError('AXONIQ-2502', `${address} is this node itself: name a node that is in a cluster`)
    const problem = this.options.problem()
    if (problem !== undefined)
      throw new ServerError('AXONIQ-2502', `The cluster could not reach this node. ${problem}`)
    const { cluster, initialised } = admin.metadata
    const own = admin.membershipState?.kind === 'joining' ? admin.membershipState.cluster : cluster
    await this.#checkHost(first.host)
    const answer = await rpc
      .call(first, ClusterRpc.join, {
        protocol: CLUSTER_PROTOCOL,
        rulesMax: admin.featureVersionMax,
        node,
        contexts,
        cluster: own,
        isAutomatic
      })
      .catch((error: unknown) => {
        throw own === undefined && !initialised ? notAdmitted(address, error) : hasCluster(error)
      })
    if (answer.cluster === own) return
    if (own !== undefined || initialised) throw hasCluster(undefined)
    await this.#enter(answer)
    admitted(answer.cluster, answer.nodes)
    log.info({ through: address, member: answer.member }, 'this node has joined a cluster')
  }

  #enter({ cluster, member, nodes }: JoinAnswer): Promise<void> {
    return this.options.admin.join({ kind: 'joining', cluster, member, nodes })
  }

  async #checkHost(host: string): Promise<void> {
    try {
      await this.options.resolve(host)
    } catch (error) {
      throw new ServerError(
        'AXONIQ-2501',
        `The host name ${host} cannot be resolved on this node (${reasonOf(error)}): correct it, or the name service`
      )
    }
  }
}

/** Keeps the errors of the other node. If nothing answers, there may be no node at this address. */
function notAdmitted(address: string, error: unknown): unknown {
  if (!(error instanceof ServerError) || error.code !== 'AXONIQ-1500') return error
  return new ServerError(
    'AXONIQ-2502',
    `No node of a cluster answers at ${address} (${error.message}). Give the internal port of a node that is there, by default 8224; ports for clients and HTTP do not take nodes`
  )
}

function hasCluster(cause: unknown): ServerError {
  if (cause instanceof ServerError && (cause.code === 'AXONIQ-2306' || cause.code === 'AXONIQ-2307'))
    return cause
  return new ServerError(
    'AXONIQ-2306',
    'This node has contexts of its own, so it is a cluster already, and event stores are never merged. Let the other node join this one, or start this node with new, empty directories. Keep the old ones, which may hold the only copy of its events'
  )
}
