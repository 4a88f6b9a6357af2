import { createHash } from 'node:crypto'
import { formatAddress, reasonOf } from '../../kernel/index.js'
import type { PeerAddress, PeerHandshake } from '../../peers/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import { ClusterRpc, type SplitBrainReport } from '../rpc/protocol.js'

export interface BootstrapGuardOptions extends ClusterDeps {
  /** Discards the cluster that this node bootstrapped, returning the node to the uninitialised state. */
  readonly discard: () => Promise<void>
}

/** The settings that decide whether an empty first node may bootstrap a cluster. */
export interface BootstrapPolicy {
  /** The nodes in `myelin.autocluster.peers`, excluding this one. */
  readonly peers: readonly PeerAddress[]
  /** Whether a peer whose host name does not exist prevents the bootstrap too (`myelin.autocluster.require-all-peers`). */
  readonly requiresAllPeers?: boolean
  /** Whether the cluster must come from a backup, and never starts empty (`myelin.autocluster.require-restore`). */
  readonly requiresRestore?: boolean
  /** Whether to bootstrap despite event files from an earlier cluster (`myelin.event.take-over-unknown`). */
  readonly mayTakeOver: boolean
}

/** Peers redial a disconnected member at least once a second, so a peer that is silent for this long has stopped. */
const CALLER_VALID_MS = 10_000

/**
 * Prevents an empty `autocluster.first` node from bootstrapping a second cluster, and limits the impact of a split brain (ADR 26). The node
 * cannot tell whether it has no peers or they are merely unreachable, so every bootstrap is provisional. If its original cluster connects
 * later and the node has stored nothing yet, it discards the new cluster. If it has stored data, it rejects appends until an operator
 * intervenes.
 */
export class BootstrapGuard {
  /** Called after a provisional cluster has been discarded, so that the node can join the existing one. */
  onDiscarded: () => void = () => {}
  #caller: (PeerHandshake & { readonly atMs: number }) | undefined
  #isChecking = false
  /** The id of the cluster in which appends are suspended. */
  #suspended: string | undefined

  constructor(private readonly options: BootstrapGuardOptions) {
    // Listen as soon as the port opens, because peers may stop dialling before startup has finished.
    options.link.onHandshake(handshake => {
      if (handshake.target !== options.node || !this.#isForeign(handshake)) return
      this.#caller = { ...handshake, atMs: options.clock.monotonicMs() }
      void this.check()
    })
  }

  /** The name of a recently connected node from another cluster, if that cluster still lists this node as a member. */
  get otherClusterNode(): string | undefined {
    const caller = this.#caller
    if (caller === undefined || this.options.admin.metadata.cluster === undefined) return undefined
    const isRecent = this.options.clock.monotonicMs() - caller.atMs < CALLER_VALID_MS
    return (isRecent || this.isSuspended) && this.#isForeign(caller) ? caller.node : undefined
  }

  /** Whether this node rejects appends because of a split brain. */
  get isSuspended(): boolean {
    return this.#suspended !== undefined
  }

  /** The reason that rejected writes are given, while `isSuspended`. */
  get writeSuspension(): string | undefined {
    return this.isSuspended
      ? 'This node has bootstrapped a second cluster (split brain), and rejects writes until an operator decides which cluster to keep. Run "myelin status" for details'
      : undefined
  }

  /** Describes the split brain, if another cluster lists this node as a member. */
  get splitBrain(): SplitBrainReport | undefined {
    const { otherClusterNode, isSuspended } = this
    if (otherClusterNode === undefined && !isSuspended) return undefined
    return {
      otherClusterNodes: otherClusterNode === undefined ? [] : [otherClusterNode],
      disputedNodes: [this.options.node],
      suspendedCluster: isSuspended ? this.options.admin.metadata.cluster : undefined
    }
  }

  /**
   * Looks for an existing cluster that this empty node must join. Resolves with the address of a member, or with undefined if the node may
   * bootstrap a new cluster. Rejects with an explanation for operators if it cannot tell whether a cluster exists.
   */
  async findCluster(policy: BootstrapPolicy): Promise<PeerAddress | undefined> {
    const { peers, requiresAllPeers, mayTakeOver } = policy
    const states = await Promise.all(peers.map(peer => probePeer(this.options, peer)))
    const [label] = mayTakeOver ? [] : await this.options.eventStore.directories.readLabels()
    const member = this.#caller?.address ?? peers.find((_, i) => states[i] === 'member')
    if (member !== undefined) return member
    if (policy.requiresRestore)
      throw new Error(
        'This node has found no cluster, and will not bootstrap an empty one (myelin.autocluster.require-restore). Start the other nodes. If they have no data either, restore a backup on this node, into empty directories'
      )
    const unconfirmed = peers
      .filter((_, i) => states[i] === 'unknown' || (states[i] === 'absent' && requiresAllPeers))
      .map(({ host, port }) => formatAddress(host, port))
    if (unconfirmed.length > 0)
      throw new Error(
        `This node will not bootstrap a cluster until it has confirmed that the peers ${unconfirmed.join(', ')} (myelin.autocluster.peers) are not in one. Start them, or run "myelin init-cluster" if you are sure that no cluster exists`
      )
    if (label !== undefined)
      throw new Error(
        `This node will not bootstrap a cluster, because it has event files of context ${label.name} from cluster ${label.cluster}. Start the other nodes so that this node can rejoin them. If there are no other nodes, restore this node's state store and journal, or see docs/how-to/recover-a-data-directory.md`
      )
    return undefined
  }

  /** Resolves with the first of the peers that is in a cluster, if any. */
  async findMember(peers: readonly PeerAddress[]): Promise<PeerAddress | undefined> {
    const states = await Promise.all(peers.map(peer => probePeer(this.options, peer)))
    return peers.find((_, i) => states[i] === 'member')
  }

  /**
   * Runs `bootstrap`, and records that the cluster was bootstrapped automatically and may yet turn out to be a duplicate. The `founding`
   * marker is written first, so that `open` can complete the record after a crash.
   */
  async bootstrapProvisionally(bootstrap: () => Promise<void>): Promise<void> {
    await this.options.markers.set('founding', '')
    try {
      await bootstrap()
    } finally {
      await this.#recordBootstrap()
    }
    await this.check()
  }

  /** Handles a detected split brain, and resumes appends once it is resolved. Call this once a second. Never rejects. */
  async check(): Promise<void> {
    const { admin, log } = this.options
    const { cluster, nodes } = admin.metadata
    if (this.isSuspended && (this.#suspended !== cluster || nodes.length > 1)) this.#suspended = undefined
    if (
      this.#isChecking ||
      this.isSuspended ||
      this.otherClusterNode === undefined ||
      !admin.isOpen ||
      nodes.length > 1
    )
      return
    this.#isChecking = true
    await this.#yield(cluster!).catch((error: unknown) =>
      log.error({ reason: reasonOf(error) }, 'failed to resolve a split brain with an existing cluster')
    )
    this.#isChecking = false
  }

  /** Suspends appends if they were suspended before the restart. Must be called before clients are served. */
  async open(): Promise<void> {
    if (await this.options.markers.has('founding', '')) await this.#recordBootstrap()
    const { cluster, nodes } = this.options.admin.metadata
    if (cluster !== undefined && nodes.length <= 1 && (await this.options.markers.has('split', cluster)))
      this.#suspended = cluster
  }

  async #recordBootstrap(): Promise<void> {
    const { admin, markers } = this.options
    const { cluster } = admin.metadata
    if (cluster !== undefined && !(await markers.has('founded', cluster))) {
      await markers.set('provisional', metadataFingerprint(admin.metadata))
      await markers.set('founded', cluster)
    }
    await markers.remove('founding', '')
  }

  async #yield(cluster: string): Promise<void> {
    const { markers, eventStore, discard, log } = this.options
    if (!eventStore.checkpointer.isStarted || !(await markers.has('founded', cluster))) return
    this.#suspended = cluster
    if (await this.#haltIfUnused()) {
      log.warn(
        { through: this.#caller!.node },
        'this node bootstrapped a second cluster by mistake; discarding that cluster, which holds no data'
      )
      await discard()
    } else {
      await markers.set('split', cluster)
      log.error(
        { rival: this.#caller!.node },
        'split brain: this node is rejecting appends; run "myelin status" for details'
      )
    }
  }

  /** Halts all groups if none has accepted a write. The check and the halt run in the same tick, so no write can slip in between. */
  async #haltIfUnused(): Promise<boolean> {
    const { admin, eventStore, consensus, markers } = this.options
    const { metadata } = admin
    const before = metadataFingerprint(metadata)
    if (!(await markers.has('provisional', before))) return false
    const { contexts } = metadata
    const unused = await Promise.all(contexts.map(record => eventStore.checkpointIndexIfEmpty(record)))
    const isQuiet = (group: number, index: number | undefined) => {
      const status = consensus.status(group)
      return status !== undefined && status.last === index
    }
    const isUnused =
      contexts.every(({ group }, i) => isQuiet(group, unused[i])) &&
      isQuiet(ADMIN_GROUP, admin.appliedIndex) &&
      metadataFingerprint(admin.metadata) === before
    if (isUnused) for (const { group } of contexts) consensus.halt(group)
    return isUnused
  }

  /**
   * Returns whether a handshake comes from another cluster. Ignores nodes that were fenced off by a quorum-loss recovery, because they may
   * keep dialling forever.
   */
  #isForeign({ cluster }: PeerHandshake): boolean {
    const { metadata, clusterId } = this.options.admin
    const isFenced = metadata.recoveries.some(({ lostCluster }) => lostCluster === cluster)
    return cluster !== undefined && cluster !== clusterId && !isFenced
  }
}

/**
 * Asks a peer whether it is in a cluster. A peer whose host name does not exist is absent, like a pod that has not been created yet. Any
 * other DNS failure is inconclusive.
 */
export async function probePeer(
  { resolve, rpc, node }: Pick<ClusterDeps, 'resolve' | 'rpc' | 'node'>,
  peer: PeerAddress
): Promise<'member' | 'empty' | 'absent' | 'unknown'> {
  try {
    await resolve(peer.host)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOTFOUND' ? 'absent' : 'unknown'
  }
  const { self } = await rpc
    .call(peer, ClusterRpc.clusterIdentity, { cluster: '' })
    .catch(() => ({ self: undefined }))
  return self === undefined ? 'unknown' : self.cluster === null || self.node === node ? 'empty' : 'member'
}

/** Hashes the metadata that an operator can change. Fields that the node or its clients update automatically are excluded. */
function metadataFingerprint({ cluster, nodes, groups, contexts, access }: ClusterMetadata): string {
  const settings = contexts.map(({ contextId, metaData, dcb }) => [contextId, metaData, dcb])
  const text = JSON.stringify([cluster, nodes.length, groups.map(({ name }) => name), settings, access])
  return createHash('sha256').update(text).digest('hex').slice(0, 32)
}
