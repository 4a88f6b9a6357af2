import type { ContextStore } from '../../../core/context-store.js'
import type { LeaderWork } from '../../../core/feature.js'
import { notServedHere, unknownStream } from '../stream-errors.js'
import type { Consumer, ConsumerSink } from './consumer.js'
import { Delivery } from './delivery.js'

/** The streams of a context that have clients. None of this is replicated: it ends with the leadership, and clients come again. */
export class Deliveries {
  readonly counts = { events: 0, opened: 0, overdue: 0, failedWrites: 0 }
  readonly #byId = new Map<string, Delivery>()
  /** When this node began to lead, and the newest generation at that time. */
  #leadership: { readonly sinceMs: number; readonly generation: number } | undefined

  constructor(private readonly store: ContextStore) {}

  get isLeader(): boolean {
    return this.#leadership !== undefined
  }

  of(id: string): Delivery | undefined {
    return this.#byId.get(id)
  }

  lead(): LeaderWork {
    const state = this.store.state.parts.streams
    this.#leadership = { sinceMs: this.store.options.clock.monotonicMs(), generation: state.save() ?? 0 }
    state.onChanged = id => {
      const delivery = this.of(id)
      if (state.records.has(id)) delivery?.settle()
      else delivery?.end()
    }
    return {
      stop: () => {
        this.#leadership = undefined
        this.#endAll()
      }
    }
  }

  /** Call `StreamCalls.ready` first. Throws if the stream is unknown or has too many clients, or if this node does not lead. */
  join(id: string, clientId: string, sink: ConsumerSink): Consumer {
    return (this.of(id) ?? this.#begin(id)).add(clientId, sink)
  }

  forget({ id }: Delivery): void {
    this.#byId.delete(id)
  }

  /** Stores the progress of all streams. Never rejects. */
  async flush(): Promise<void> {
    await Promise.all([...this.#byId.values()].map(({ progress }) => progress.flush()))
  }

  /** The node stops. Resolves when all clients have let go of their segments. */
  async withdraw(): Promise<void> {
    this.#leadership = undefined
    await Promise.all([...this.#byId.values()].map(delivery => delivery.withdraw()))
  }

  #begin(id: string): Delivery {
    const { store } = this
    if (this.#leadership === undefined || store.streamsEnded.aborted) throw notServedHere(store.name)
    const record = store.state.parts.streams.records.get(id)
    if (record === undefined) throw unknownStream(store.name, id)
    // The clients of the former leader count as lost since this one began.
    const { sinceMs, generation } = this.#leadership
    const waitMs = sinceMs + store.parts.streams.options.lostClientMs - store.options.clock.monotonicMs()
    const delivery = new Delivery(store, record, record.generation > generation ? 0 : waitMs)
    this.#byId.set(id, delivery)
    store.streamsEnded.addEventListener('abort', this.#endAll)
    return delivery
  }

  readonly #endAll = (): void => {
    for (const delivery of this.#byId.values()) delivery.end(notServedHere(this.store.name))
  }
}
