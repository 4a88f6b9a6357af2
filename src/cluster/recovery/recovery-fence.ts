import { ServerError } from '../../wire/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { type ContextRecovery, type NodeRecord, peerAddress } from '../metadata/records.js'
import { isExcludedByRecovery } from '../metadata/recovery-changes.js'
import {
  ClusterRpc,
  type RecoveryStatusRequest,
  type RecoveryStatusResponse,
  type SplitBrainReport
} from '../rpc/protocol.js'

const POLLS_PER_QUERY = 3

/**
 * Fences off the nodes that were removed by a quorum-loss recovery, so that they never serve their old state. It is not enough for the
 * survivor to ignore them, because they may form a quorum among themselves. Each node therefore asks its peers about recoveries before it
 * opens its contexts. It also keeps polling any peer that is disconnected.
 */
export class RecoveryFence {
  /** Context recoveries reported by peers, by group. This node may not have applied them yet. */
  readonly #reported = new Map<number, ContextRecovery>()
  #polls = 0
  /** The members that reported being in a different cluster when they were last polled. */
  #otherClusterNodes: readonly string[] = []

  constructor(private readonly options: ClusterDeps) {}

  /** Describes the split brain, if members of this cluster belong to another one. */
  get splitBrain(): SplitBrainReport | undefined {
    const nodes = this.#otherClusterNodes
    if (nodes.length === 0) return undefined
    return { otherClusterNodes: nodes, disputedNodes: nodes, suspendedCluster: undefined }
  }

  /** Throws AXONIQ-2307 if the cluster was recovered without this node. Waits at most 2 s for unresponsive peers. */
  async open(): Promise<void> {
    const { admin, eventStore, markers } = this.options
    const { cluster, nodes } = admin.metadata
    if (cluster === undefined) return
    try {
      if (await markers.has('superseded', cluster)) throw this.#fencedError(cluster, 'Another node')
      await this.#query(nodes)
    } catch (error) {
      // Checkpoint the cluster id. Only `myelin.cluster.continue-alone` can start a fenced node, and it needs the id in a checkpoint.
      await eventStore.checkpointer.run()
      throw error
    }
  }

  /** Polls the disconnected nodes, and terminates the process if this node has been fenced. Call this once a second. */
  poll(): void {
    if (++this.#polls % POLLS_PER_QUERY !== 0) return
    const { admin, connected, exit } = this.options
    const missing = admin.metadata.nodes.filter(({ name }) => !connected().includes(name))
    this.#query(missing).catch((error: unknown) =>
      exit('shutting down, because the cluster was recovered without this node', error)
    )
  }

  /** Returns whether the replica with this member id is fenced, and must never run again. */
  excludes(
    { group, continued }: { readonly group: number; readonly continued?: ContextRecovery | undefined },
    id: number | undefined
  ): boolean {
    return isExcludedByRecovery(continued, id) || isExcludedByRecovery(this.#reported.get(group), id)
  }

  async #query(nodes: readonly NodeRecord[]): Promise<void> {
    const { admin, rpc, markers, log } = this.options
    const { cluster } = admin.metadata
    if (cluster === undefined) return
    const others = nodes.filter(({ member }) => member !== admin.ownId)
    const responses = await Promise.all(
      others.map(node =>
        rpc.call(peerAddress(node), ClusterRpc.clusterIdentity, { cluster }).catch(() => undefined)
      )
    )
    if (admin.metadata.cluster !== cluster) return
    const isRival = ({ name }: NodeRecord, i: number) => {
      const { self, survivor } = responses[i] ?? {}
      return (
        self?.node === name && self.cluster !== null && self.cluster !== cluster && survivor === undefined
      )
    }
    this.#otherClusterNodes = others.filter(isRival).map(({ name }) => name)
    for (const [group, continued] of responses.flatMap(response => response?.continued ?? []))
      if (continued.firstNewId >= (this.#reported.get(group)?.firstNewId ?? 0))
        this.#reported.set(group, continued)
    const survivor = responses.find(response => response?.survivor !== undefined)?.survivor
    if (survivor === undefined) return
    await markers
      .set('superseded', cluster)
      .catch((error: unknown) =>
        log.error(
          { error },
          'failed to record that this node is fenced; after a restart, it will not know until a peer tells it'
        )
      )
    throw this.#fencedError(cluster, survivor)
  }

  /** Discards what peers have reported. Call this when the node leaves its cluster, because the next cluster reuses group numbers. */
  forget(): void {
    this.#reported.clear()
    this.#otherClusterNodes = []
  }

  #fencedError(cluster: string, survivor: string): ServerError {
    return new ServerError(
      'AXONIQ-2307',
      `${survivor} has recovered this cluster from quorum loss without this node, so this node is fenced and must not run with its old state (${this.options.markers.pathOf('superseded', cluster)}). Nothing was deleted. Move this node's directories aside, start it with empty directories, and register it again. Keep the old directories, because they may hold events that the survivor lacks (see docs/how-to/recover-from-quorum-loss.md)`
    )
  }
}

/** Returns what this node knows about quorum-loss recoveries in the requesting node's cluster. */
export function describeRecoveries(
  { cluster }: RecoveryStatusRequest,
  metadata: ClusterMetadata
): RecoveryStatusResponse {
  if (cluster !== metadata.cluster)
    return { survivor: metadata.recoveries.find(({ lostCluster }) => lostCluster === cluster)?.node }
  return {
    continued: metadata.contexts.flatMap(({ group, continued }) =>
      continued ? [[group, continued] as const] : []
    )
  }
}
