import { formatAddress, isSameHost, reasonOf, sleep } from '../../kernel/index.js'
import type { PeerAddress } from '../../peers/index.js'
import { ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { CLUSTER_PROTOCOL_VERSION, ClusterRpc } from '../rpc/protocol.js'

export interface JoinOptions {
  /** The internal address of any node that is already in the cluster. */
  readonly first: PeerAddress
  /** The contexts to join. `all` includes `_admin`. With an empty list, the node joins the cluster but no context. */
  readonly contexts: 'all' | readonly string[]
  /** The node's role (ADR 49). Any role but PRIMARY applies to all contexts, whatever `contexts` says. A known node keeps its role. */
  readonly role?: string | undefined
  /** Whether autocluster initiated the join. If so, no operator has checked why the node is empty. */
  readonly isAutomatic?: boolean
}

export interface JoinerOptions extends ClusterDeps {
  /** Called with the cluster id and the other nodes once this node has been admitted. */
  readonly admitted: (cluster: string, nodes: Readonly<Record<string, PeerAddress>>) => void
}

/** In a healthy cluster, a removed node learns of its removal within this time. */
const LEAVING_MS_MAX = 10_000
const RETRY_MS = 100

/** Joins this node to a cluster. Registration is idempotent, so it is safe to retry after a crash at any point. */
export class Joiner {
  constructor(private readonly options: JoinerOptions) {}

  /** Joins the cluster. Retries for up to 10 s if this node was just removed and has not finished leaving. */
  async join(request: JoinOptions): Promise<void> {
    const { clock } = this.options
    const deadlineMs = clock.monotonicMs() + LEAVING_MS_MAX
    for (;;) {
      try {
        return await this.#register(request)
      } catch (error) {
        const isLeaving = error instanceof ServerError && error.code === 'AXONIQ-2307'
        if (!isLeaving || clock.monotonicMs() >= deadlineMs) throw error
      }
      await sleep(clock, RETRY_MS)
    }
  }

  async #register({ first, contexts, role, isAutomatic }: JoinOptions): Promise<void> {
    const { admin, rpc, describe, log, admitted } = this.options
    const node = describe()
    const address = formatAddress(first.host, first.port)
    if (isSameHost(first.host, node.internalHost) && first.port === node.internalPort)
      throw new ServerError(
        'AXONIQ-2502',
        `${address} is this node's own address. Specify a node that is already in a cluster`
      )
    const { problem } = this.options.link
    if (problem !== undefined)
      throw new ServerError('AXONIQ-2502', `The cluster would not be able to reach this node. ${problem}`)
    const { cluster, initialised } = admin.metadata
    const own = admin.membershipState?.kind === 'joining' ? admin.membershipState.cluster : cluster
    await this.#checkHost(first.host)
    const response = await rpc
      .call(first, ClusterRpc.join, {
        protocol: CLUSTER_PROTOCOL_VERSION,
        rulesMax: admin.featureVersionMax,
        node,
        contexts,
        role,
        cluster: own,
        isAutomatic
      })
      .catch((error: unknown) => {
        throw own === undefined && !initialised
          ? explainJoinFailure(address, error)
          : alreadyInClusterError(error)
      })
    if (response.cluster === own) return
    if (own !== undefined || initialised) throw alreadyInClusterError(undefined)
    const { member, nodes } = response
    await admin.join({ kind: 'joining', cluster: response.cluster, member, nodes })
    admitted(response.cluster, nodes)
    log.info({ through: address, member }, 'joined a cluster')
  }

  async #checkHost(host: string): Promise<void> {
    try {
      await this.options.resolve(host)
    } catch (error) {
      throw new ServerError(
        'AXONIQ-2501',
        `The host name ${host} cannot be resolved on this node (${reasonOf(error)}). Check the name and the DNS configuration`
      )
    }
  }
}

/** Adds a hint to a connection failure, since the address may be wrong. Errors returned by the remote node pass through unchanged. */
function explainJoinFailure(address: string, error: unknown): unknown {
  if (!(error instanceof ServerError) || error.code !== 'AXONIQ-1500') return error
  // A handshake that failed for one of these reasons shows that the address is right, and its message has its own remedy.
  if (/certificate|internal.token|access control/i.test(error.message))
    return new ServerError(
      'AXONIQ-2502',
      `The handshake with the node at ${address} failed. ${error.message.replace(/^.*? is not connected: /, '')}`
    )
  return new ServerError(
    'AXONIQ-2502',
    `No cluster node responds at ${address} (${error.message}). Specify the internal port of a running node (8224 by default), not its gRPC or HTTP port`
  )
}

function alreadyInClusterError(cause: unknown): ServerError {
  if (cause instanceof ServerError && ['AXONIQ-2306', 'AXONIQ-2307', 'AXONIQ-2311'].includes(cause.code))
    return cause
  return new ServerError(
    'AXONIQ-2306',
    'This node already has its own cluster and contexts, and event stores are never merged. Join the other node to this one instead, or start this node with new, empty directories and without the properties standalone and standalone-dcb. Keep the old ones, because they may hold the only copy of its events'
  )
}
