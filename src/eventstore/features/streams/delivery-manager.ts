import type { ApiServices, LeaderTask } from '../../core/feature.js'
import type { LiveState } from '../../core/state/replaceable-state.js'
import type { Consumer, ConsumerSink } from './consumer.js'
import { roomFor } from './parked-events.js'
import { ParkedQueue } from './parked-queue.js'
import type { TagChangeLog } from './retagged-events.js'
import { StreamDelivery, type StreamDeliveryDeps } from './stream-delivery.js'
import { streamsNoLongerServedError, unknownStreamError } from './stream-errors.js'
import type { StreamOptions } from './stream-options.js'
import type { StreamRecord } from './stream-record.js'
import type { StreamChange, StreamState } from './stream-state.js'
import type { ParkedEvent } from './stream-summary.js'

/**
 * Tracks which of a context's streams have clients. This state is not replicated. When the node loses leadership, the state is discarded
 * and the clients reconnect.
 */
export class DeliveryManager implements StreamDeliveryDeps {
  /** Counters since the context was opened on this node. */
  readonly counts = { failedWrites: 0 }
  readonly #byId = new Map<string, StreamDelivery>()
  /** The monotonic time at which this node became the leader, and the newest stream generation at that time. */
  #leadership: { readonly sinceMs: number; readonly generation: number } | undefined

  constructor(
    readonly store: Pick<
      ApiServices,
      | 'name'
      | 'options'
      | 'streamsEnded'
      | 'firstToken'
      | 'lastToken'
      | 'contentGeneration'
      | 'featureVersion'
    >,
    readonly state: LiveState<StreamState>,
    readonly options: StreamOptions,
    readonly tagChanges: TagChangeLog,
    readonly propose: (change: StreamChange) => Promise<unknown>
  ) {}

  get isLeader(): boolean {
    return this.#leadership !== undefined
  }

  get(id: string): StreamDelivery | undefined {
    return this.#byId.get(id)
  }

  /** `onChanged` is called after any change of a stream other than progress. */
  lead(onChanged: () => void): LeaderTask {
    const state = this.state.current
    this.#leadership = { sinceMs: this.store.options.clock.monotonicMs(), generation: state.save() ?? 0 }
    state.onChanged = id => {
      const delivery = this.get(id)
      if (state.records.has(id)) delivery?.reconcile()
      else delivery?.end()
      onChanged()
    }
    state.onErased = () => {
      for (const delivery of this.#byId.values()) delivery.contentErased()
    }
    return {
      stop: () => {
        this.#leadership = undefined
        this.#endAll()
      }
    }
  }

  /** Adds a client to a stream. Call `StreamApi.ready` first. Throws if the stream is unknown or full, or this node is not the leader. */
  join(id: string, clientId: string, sink: ConsumerSink): Consumer {
    return (this.get(id) ?? this.#start(id)).add(clientId, sink)
  }

  /** Returns for each segment the token up to which it has handled or passed over all events, whether or not that is stored yet. */
  positionsOf(record: StreamRecord): readonly number[] {
    return this.get(record.id)?.livePositions(record) ?? record.positions
  }

  /**
   * Returns for each selected stream the position after the events that all its segments have handled or given up on, and the ids of its clients. The
   * position of a projection with a database is -1 unless its present clients have stated it, because they may have another database.
   */
  positions(isSelected: (id: string) => boolean) {
    return [...this.state.current.records.values()]
      .filter(({ id }) => isSelected(id))
      .map(record => {
        const delivery = this.get(record.id)
        const hasDatabase = record.definition.isProjection === true
        const tokens = hasDatabase ? delivery?.statedPositions(record) : this.positionsOf(record)
        const parked = this.parkedOf(record)
        const queue = new ParkedQueue({ ...record, parked })
        const waiting = parked.find(event => queue.isWaiting(event))?.token ?? Number.POSITIVE_INFINITY
        const position = tokens === undefined ? -1 : Math.min(Math.min(...tokens) + 1, waiting)
        return { id: record.id, position, hasDatabase, clientIds: delivery?.clientIds ?? [] }
      })
  }

  /** Returns a stream's parked events, including the changes that are not stored yet. */
  parkedOf(record: StreamRecord): readonly ParkedEvent[] {
    return this.get(record.id)?.retries.parked ?? record.parked ?? []
  }

  roomOf(id: string): number {
    const { records } = this.state.current
    const { owner } = records.get(id)?.definition ?? {}
    const counts = { stream: 0, owner: 0, context: 0 }
    for (const record of records.values()) {
      const { length } = this.parkedOf(record)
      counts.context += length
      if (record.id === id) counts.stream = length
      if (record.definition.owner === owner) counts.owner += length
    }
    return roomFor(
      { ...counts, owner: owner === undefined ? undefined : counts.owner },
      this.options.parkedMax
    )
  }

  /**
   * Makes the streams of the TypeScript client's definitions notice that their clock has jumped. Returns the id of one that is busy, if there
   * is one, and when the next retry is due.
   */
  wake(): { busyId: string | undefined; nextDueMs: number } {
    const deliveries = [...this.#byId.values()].flatMap(delivery => {
      const record = this.state.current.records.get(delivery.id)
      if (!record?.definition.keepsOrder || delivery.clients === 0 || record.isPaused) return []
      delivery.checkRetries()
      return { isBusy: delivery.isBusy(record), delivery }
    })
    return {
      busyId: deliveries.find(({ isBusy }) => isBusy)?.delivery.id,
      nextDueMs: Math.min(...deliveries.map(({ delivery }) => delivery.retries.nextDueMs))
    }
  }

  forget(id: string): void {
    this.#byId.delete(id)
  }

  /** Stores the progress that clients have reported on all streams. Never rejects. */
  async flush(): Promise<void> {
    await Promise.all([...this.#byId.values()].map(({ progress }) => progress.flush()))
  }

  /** Revokes all leases before the node shuts down. Resolves once they have been released. */
  async revokeAll(): Promise<void> {
    this.#leadership = undefined
    await Promise.all([...this.#byId.values()].map(delivery => delivery.revokeAll()))
  }

  #start(id: string): StreamDelivery {
    const { store } = this
    if (this.#leadership === undefined || store.streamsEnded.aborted)
      throw streamsNoLongerServedError(store.name)
    const record = this.state.current.records.get(id)
    if (record === undefined) throw unknownStreamError(store.name, id)
    // Treat the previous leader's clients as having disconnected when this node became the leader.
    const { sinceMs, generation } = this.#leadership
    const waitMs = sinceMs + this.options.lostClientMs - store.options.clock.monotonicMs()
    const delivery = new StreamDelivery(this, record, record.generation > generation ? 0 : waitMs)
    this.#byId.set(id, delivery)
    store.streamsEnded.addEventListener('abort', this.#endAll)
    return delivery
  }

  readonly #endAll = (): void => {
    for (const delivery of this.#byId.values()) delivery.end(streamsNoLongerServedError(this.store.name))
  }
}
