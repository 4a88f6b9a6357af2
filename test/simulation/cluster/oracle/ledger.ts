import type { ClusterMetadata } from '../../../../src/cluster/metadata/cluster-metadata.js'
import type { ContextRecord } from '../../../../src/cluster/metadata/records.js'
import { demand } from '../../world/violation.js'
import type { ClusterWorld } from '../cluster-world.js'
import { EventRecord, History } from './history.js'

/** Records every result that the clients have received and every command that the operator has issued. */
export class Ledger {
  /** All events, indexed by id. */
  readonly events: EventRecord[] = []
  /** The history of each context, by context id. */
  readonly histories = new Map<number, History>()
  /** Preserved histories by context name. The next context with that name must continue the history. */
  readonly preserved = new Map<string, History>()
  /** The context that is currently being deleted or purged. The command may be executed more than once. */
  erasing: string | undefined
  /** The latest purge of each context. If it was repeated, it has also erased the ids in between, which a lagging node may serve later. */
  readonly purges = new Map<string, { readonly beforeId: number; readonly afterId: number }>()
  /** The cluster that acknowledged the first write, or its successor after quorum-loss recovery. */
  #cluster: string | undefined

  constructor(private readonly world: ClusterWorld) {}

  historyOf({ contextId, name, dcb = false }: ContextRecord): History {
    let history = this.histories.get(contextId)
    if (history === undefined) {
      history = this.preserved.get(name) ?? new History(name, dcb, this.world.clock)
      const { beforeId = 0, afterId = 0 } = this.purges.get(name) ?? {}
      history.isErasureOrdered ||= this.erasing === name || (beforeId < contextId && contextId < afterId)
      this.preserved.delete(name)
      this.histories.set(contextId, history)
    }
    return history
  }

  newEvent(history: History, entity: string, sequence: number): EventRecord {
    const event = new EventRecord(this.events.length, history, entity, sequence, this.world.clock.now)
    event.isAbandoned = this.world.isForked
    this.events.push(event)
    history.add(event)
    return event
  }

  isOwnCluster({ cluster, recoveries }: ClusterMetadata): boolean {
    if (this.world.isForked) return false
    if (recoveries.some(({ lostCluster }) => lostCluster !== undefined && lostCluster === this.#cluster))
      this.#cluster = cluster
    return this.#cluster === undefined || this.#cluster === cluster
  }

  /** Checks that a node that has acknowledged a write belongs to the same cluster as all earlier ones. */
  acknowledgedBy(node: string, metadata: ClusterMetadata): void {
    if (this.world.isForked) return
    demand(
      this.isOwnCluster(metadata),
      'no split brain',
      () =>
        `${node} acknowledged a write in cluster ${metadata.cluster}, but cluster ${this.#cluster} has acknowledged writes too`
    )
    this.#cluster = metadata.cluster
  }
}
