import type { ClusterMetadata } from '../../../../src/cluster/metadata/cluster-metadata.js'
import type { ContextRecord } from '../../../../src/cluster/metadata/records.js'
import { demand } from '../../world/violation.js'
import type { ClusterWorld } from '../cluster-world.js'
import { EventRecord, History } from './history.js'

/** Everything that clients were told, and that the operator has ordered. */
export class Ledger {
  /** By id. */
  readonly events: EventRecord[] = []
  /** By context id. */
  readonly histories = new Map<number, History>()
  /** By name: histories that the next context of that name must continue. */
  readonly preserved = new Map<string, History>()
  /** An order to delete or purge this context is under way. It may be carried out more than once. */
  erasing: string | undefined
  /** The cluster that has acknowledged the first write, or its successor after a quorum-loss recovery. */
  #cluster: string | undefined

  constructor(private readonly world: ClusterWorld) {}

  historyOf({ contextId, name, dcb = false }: ContextRecord): History {
    let history = this.histories.get(contextId)
    if (history === undefined) {
      history = this.preserved.get(name) ?? new History(name, dcb, this.world.clock)
      history.isErasureOrdered ||= this.erasing === name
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

  /** A node with this metadata has acknowledged a write. */
  acknowledgedBy(node: string, metadata: ClusterMetadata): void {
    if (this.world.isForked) return
    demand(
      this.isOwnCluster(metadata),
      'one cluster',
      () => `${node} has acknowledged a write in cluster ${metadata.cluster}, beside cluster ${this.#cluster}`
    )
    this.#cluster = metadata.cluster
  }
}
