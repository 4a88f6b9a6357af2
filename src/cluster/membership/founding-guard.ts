import { createHash } from 'node:crypto'
import type { Consensus } from '../../consensus/index.js'
import type { EventStore } from '../../eventstore/index.js'
import { type Clock, formatAddress, type Logger, reasonOf } from '../../kernel/index.js'
import type { PeerAddress, PeerHandshake, PeerLink, RpcClient } from '../../peers/index.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import type { Markers } from '../metadata/markers.js'
import { ADMIN_GROUP } from '../metadata/names.js'
import { ClusterRpc } from '../rpc/protocol.js'

export interface FoundingGuardOptions {
  /** Name of this node. */
  readonly node: string
  readonly admin: AdminGroup
  readonly eventStore: EventStore
  readonly consensus: Pick<Consensus, 'status' | 'halt'>
  readonly link: Pick<PeerLink, 'onHandshake'>
  readonly rpc: RpcClient
  readonly markers: Markers
  /** Rejects if the host name cannot be resolved. */
  readonly resolve: (host: string) => Promise<unknown>
  /** Gives up the cluster that this node has founded, so that the node is as new. */
  readonly discard: () => Promise<void>
  readonly clock: Clock
  readonly log: Logger
}

export interface FoundingPolicy {
  /** myelin.autocluster.peers, without this node. */
  readonly peers: readonly PeerAddress[]
  /** myelin.event.take-over-unknown: the operator wants a new cluster on the event files of an earlier one. */
  readonly mayTakeOver: boolean
}

/** Nodes call a member that they have lost at least once a second, so a longer silence means that they have stopped. */
const CALLER_VALID_MS = 10_000

/**
 * Keeps an empty `autocluster.first` from founding a second cluster, and limits the harm if it does (ADR 26). Silent peers cannot be told
 * from none, so a founding is provisional: if a cluster that lists this node calls before anything is stored, the node gives its own up.
 * If it calls later, the node refuses appends until an operator has chosen.
 */
export class FoundingGuard {
  /** Called after a provisional cluster has been given up, so that the node joins the one that has called. */
  onDiscarded: () => void = () => {}
  #caller: (PeerHandshake & { readonly atMs: number }) | undefined
  #isChecking = false
  /** The id of the cluster whose appends are refused. */
  #suspended: string | undefined

  constructor(private readonly options: FoundingGuardOptions) {
    // From the moment the port opens, because a start may take longer than the callers' patience.
    options.link.onHandshake(greeting => {
      if (greeting.target !== options.node || !this.#isForeign(greeting)) return
      this.#caller = { ...greeting, atMs: options.clock.monotonicMs() }
      void this.check()
    })
  }

  /** A node of another cluster that counts this node as its member, and has called recently. */
  get rival(): string | undefined {
    const caller = this.#caller
    if (caller === undefined || this.options.admin.metadata.cluster === undefined) return undefined
    const isRecent = this.options.clock.monotonicMs() - caller.atMs < CALLER_VALID_MS
    return (isRecent || this.isSuspended) && this.#isForeign(caller) ? caller.node : undefined
  }

  get isSuspended(): boolean {
    return this.#suspended !== undefined
  }

  /**
   * Resolves with the address of a node whose cluster this empty node must join, or with undefined if it may found one. Rejects, with a text
   * for operators, while that is not known.
   */
  async findCluster({ peers, mayTakeOver }: FoundingPolicy): Promise<PeerAddress | undefined> {
    const answers = await Promise.all(peers.map(peer => this.#ask(peer)))
    const [label] = mayTakeOver ? [] : await this.options.eventStore.files.labels()
    const member = this.#caller?.address ?? peers.find((_, i) => answers[i] === 'member')
    if (member !== undefined) return member
    const silent = peers
      .filter((_, i) => answers[i] === 'unknown')
      .map(({ host, port }) => formatAddress(host, port))
    if (silent.length > 0)
      throw new Error(
        `This node founds no cluster until ${silent.join(', ')} of myelin.autocluster.peers have answered that they are in none. Start them, or run "myelin init-cluster" if you are sure that there is no cluster`
      )
    if (label !== undefined)
      throw new Error(
        `This node founds no cluster, because it has event files of context ${label.name} of the cluster ${label.cluster}. Start the other nodes, and it joins them again. If there are none, restore its state store and journal, or see docs/recovery.md`
      )
    return undefined
  }

  /** Runs `found`, and records that the cluster was founded without a command. After a crash in between, `open` records it. */
  async foundProvisionally(found: () => Promise<void>): Promise<void> {
    await this.options.markers.set('founding', '')
    try {
      await found()
    } finally {
      await this.#recordFounding()
    }
    await this.check()
  }

  /** Reacts to a rival, or to the mark that one has left. Call this at the start, and once a second. Never rejects. */
  async check(): Promise<void> {
    const { admin, eventStore, log } = this.options
    const { cluster, nodes } = admin.metadata
    if (this.isSuspended && (this.#suspended !== cluster || nodes.length > 1)) {
      this.#suspended = undefined
      eventStore.writesSuspended = undefined
    }
    if (this.#isChecking || this.isSuspended || this.rival === undefined || !admin.isOpen || nodes.length > 1)
      return
    this.#isChecking = true
    await this.#yield(cluster!).catch((error: unknown) =>
      log.error({ reason: reasonOf(error) }, 'this node could not give way to the cluster that calls it')
    )
    this.#isChecking = false
  }

  /** Suspends appends again if an earlier run of this node has. Must run before clients are served. */
  async open(): Promise<void> {
    if (await this.options.markers.has('founding', '')) await this.#recordFounding()
    const { cluster, nodes } = this.options.admin.metadata
    if (cluster !== undefined && nodes.length <= 1 && (await this.options.markers.has('split', cluster)))
      this.#suspend(cluster)
  }

  async #recordFounding(): Promise<void> {
    const { admin, markers } = this.options
    const { cluster } = admin.metadata
    if (cluster !== undefined && !(await markers.has('founded', cluster))) {
      await markers.set('provisional', fingerprintOf(admin.metadata))
      await markers.set('founded', cluster)
    }
    await markers.remove('founding', '')
  }

  async #yield(cluster: string): Promise<void> {
    const { markers, eventStore, discard, log } = this.options
    if (!eventStore.checkpointer.isStarted || !(await markers.has('founded', cluster))) return
    this.#suspend(cluster)
    if (await this.#haltIfUnused()) {
      log.warn(
        { through: this.#caller!.node },
        'this node has founded a cluster by mistake, and gives it up before it has stored anything'
      )
      await discard()
    } else {
      await markers.set('split', cluster)
      log.error(
        { rival: this.#caller!.node },
        'split cluster: this node refuses appends. See "myelin status"'
      )
    }
  }

  #suspend(cluster: string): void {
    this.#suspended = cluster
    this.options.eventStore.writesSuspended =
      'This node has founded a second cluster, and refuses writes until an operator has decided which one goes on: see "myelin status"'
  }

  /** Stops all groups, in the same turn in which it has made sure that none has accepted a write. */
  async #haltIfUnused(): Promise<boolean> {
    const { admin, eventStore, consensus, markers } = this.options
    const { metadata } = admin
    const before = fingerprintOf(metadata)
    if (!(await markers.has('provisional', before))) return false
    const { contexts } = metadata
    const unused = await Promise.all(contexts.map(record => eventStore.unusedUpTo(record)))
    const isQuiet = (group: number, index: number | undefined) => {
      const status = consensus.status(group)
      return status !== undefined && status.last === index
    }
    const isUnused =
      contexts.every(({ group }, i) => isQuiet(group, unused[i])) &&
      isQuiet(ADMIN_GROUP, admin.appliedIndex) &&
      fingerprintOf(admin.metadata) === before
    if (isUnused) for (const { group } of contexts) consensus.halt(group)
    return isUnused
  }

  /** The nodes that quorum-loss recovery has given up may call for ever. They are fenced, and no rivals. */
  #isForeign({ cluster }: PeerHandshake): boolean {
    const { metadata, membershipState } = this.options.admin
    const own =
      metadata.cluster ?? (membershipState?.kind === 'joining' ? membershipState.cluster : undefined)
    return (
      cluster !== undefined &&
      cluster !== own &&
      !metadata.recoveries.some(({ lostCluster }) => lostCluster === cluster)
    )
  }

  /** A name that does not exist counts as absent, so that the pods of a StatefulSet can start one after the other. A failing resolver proves nothing. */
  async #ask(peer: PeerAddress): Promise<'member' | 'empty' | 'unknown'> {
    const { resolve, rpc, node } = this.options
    try {
      await resolve(peer.host)
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'ENOTFOUND' ? 'empty' : 'unknown'
    }
    const { self } = await rpc
      .call(peer, ClusterRpc.clusterIdentity, { cluster: '' })
      .catch(() => ({ self: undefined }))
    return self === undefined ? 'unknown' : self.cluster === null || self.node === node ? 'empty' : 'member'
  }
}

/** Covers all that an operator can have changed, and leaves out what the node and its applications record by themselves. */
function fingerprintOf({ cluster, nodes, groups, contexts, access }: ClusterMetadata): string {
  const settings = contexts.map(({ contextId, metaData, dcb }) => [contextId, metaData, dcb])
  const text = JSON.stringify([cluster, nodes.length, groups.map(({ name }) => name), settings, access])
  return createHash('sha256').update(text).digest('hex').slice(0, 32)
}
