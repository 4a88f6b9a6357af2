import type { EventStore } from '../../eventstore/index.js'
import type { Logger } from '../../kernel/index.js'
import type { RpcClient } from '../../peers/index.js'
import { ServerError } from '../../wire/index.js'
import type { AdminGroup } from '../metadata/admin-group.js'
import type { ClusterMetadata } from '../metadata/cluster-metadata.js'
import type { Markers } from '../metadata/markers.js'
import type { Continuation, NodeRecord } from '../metadata/records.js'
import { isSuperseded } from '../metadata/recovery-changes.js'
import { type ClusterIdentityAnswer, type ClusterIdentityCall, ClusterRpc } from '../rpc/protocol.js'

export interface FenceOptions {
  readonly eventStore: EventStore
  readonly markers: Markers
  /** Ends the process. */
  readonly end: (reason: string, error: unknown) => void
  readonly log: Logger
  readonly admin: AdminGroup
  readonly rpc: RpcClient
  readonly connected: () => readonly string[]
}

const POLLS_PER_QUERY = 3

/**
 * Keeps nodes that were given up from working with their old state. Two of them may be a majority among themselves, so it is not enough
 * that the survivor ignores them: each node asks the others before it opens its contexts, and keeps asking those it has no connection to.
 */
export class Fence {
  /** By group: what other nodes know, and this one may not have applied yet. */
  readonly #heard = new Map<number, Continuation>()
  #polls = 0
  /** Members that answered, when they were last asked, that they are in another cluster. */
  rivals: readonly string[] = []

  constructor(private readonly options: FenceOptions) {}

  /** Throws if the cluster has continued without this node. Waits at most 2 s for nodes that hang. */
  async open(): Promise<void> {
    const { admin, eventStore, markers } = this.options
    const { cluster, nodes } = admin.metadata
    if (cluster === undefined) return
    try {
      if (await markers.has('superseded', cluster)) throw this.#refusal(cluster, 'Another node')
      await this.#ask(nodes)
    } catch (error) {
      // `myelin.cluster.continue-alone`, the only way left to this data, looks for the name of the cluster in the checkpoint.
      await eventStore.checkpointer.run()
      throw error
    }
  }

  /** Call this once a second. */
  poll(): void {
    if (++this.#polls % POLLS_PER_QUERY !== 0) return
    const { admin, connected, end } = this.options
    const missing = admin.metadata.nodes.filter(({ name }) => !connected().includes(name))
    this.#ask(missing).catch((error: unknown) =>
      end('this node ends, because its cluster was given up', error)
    )
  }

  /** The replica of this member must never run again. */
  excludes(
    { group, continued }: { readonly group: number; readonly continued?: Continuation | undefined },
    id: number | undefined
  ): boolean {
    return isSuperseded(continued, id) || isSuperseded(this.#heard.get(group), id)
  }

  async #ask(nodes: readonly NodeRecord[]): Promise<void> {
    const { admin, rpc, markers, log } = this.options
    const { cluster } = admin.metadata
    if (cluster === undefined) return
    const others = nodes.filter(({ member }) => member !== admin.ownId)
    const answers = await Promise.all(
      others.map(({ internalHost: host, internalPort: port }) =>
        rpc.call({ host, port }, ClusterRpc.clusterIdentity, { cluster }).catch(() => undefined)
      )
    )
    if (admin.metadata.cluster !== cluster) return
    const isRival = ({ name }: NodeRecord, i: number) => {
      const { self, survivor } = answers[i] ?? {}
      return (
        self?.node === name && self.cluster !== null && self.cluster !== cluster && survivor === undefined
      )
    }
    this.rivals = others.filter(isRival).map(({ name }) => name)
    for (const [group, continued] of answers.flatMap(answer => answer?.continued ?? []))
      if (continued.firstNewId >= (this.#heard.get(group)?.firstNewId ?? 0)) this.#heard.set(group, continued)
    const survivor = answers.find(answer => answer?.survivor !== undefined)?.survivor
    if (survivor === undefined) return
    await markers
      .set('superseded', cluster)
      .catch((error: unknown) =>
        log.error({ error }, 'the next start will not know that the cluster was given up')
      )
    throw this.#refusal(cluster, survivor)
  }

  /** This node leaves its cluster, and the groups of the next one have other members. */
  forget(): void {
    this.#heard.clear()
    this.rivals = []
  }

  #refusal(cluster: string, survivor: string): ServerError {
    return new ServerError(
      'AXONIQ-2307',
      `${survivor} has continued this cluster alone, so this node must not work with its old state (${this.options.markers.pathOf('superseded', cluster)}). Nothing was deleted. Move its directories aside, start it empty, and register it. Keep the old directories, which may have events that the survivor lacks: see "A majority lost for good" in docs/operations.md`
    )
  }
}

/** What this node knows of recoveries in the cluster of the asking node. */
export function identityOf(
  { cluster }: ClusterIdentityCall,
  metadata: ClusterMetadata
): ClusterIdentityAnswer {
  if (cluster !== metadata.cluster)
    return { survivor: metadata.recoveries.find(({ lostCluster }) => lostCluster === cluster)?.node }
  return {
    continued: metadata.contexts.flatMap(({ group, continued }) =>
      continued ? [[group, continued] as const] : []
    )
  }
}
