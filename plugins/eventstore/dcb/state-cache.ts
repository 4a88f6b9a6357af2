import { randomUUID } from 'node:crypto'
import { LRUCache } from 'lru-cache'
import { type ContextStore, dcbFeature } from '../../../src/eventstore/index.js'
import type { Clock, Timer } from '../../../src/kernel/index.js'
import type { Interception } from '../../../src/wire/index.js'

/** A client's fold of the matching events below `marker`. */
export interface StateSnapshot {
  readonly marker: number
  readonly data: Buffer
}

type Snapshots = LRUCache<string, StateSnapshot>

/** A period in which the same read of a context returns the same events, and the snapshots that were built in it. */
interface Generation {
  readonly id: string
  /** The generation ends when one of these values changes. */
  readonly inputs: readonly unknown[]
  readonly expiresAtMs: number
  /** Only the callers that have a snapshot. */
  readonly byCaller: Map<string, Snapshots>
  bytes: number
  readonly sweeper: Timer
}

/** Estimated memory of an entry, apart from its data. */
const ENTRY_BYTES = 512
/** How long the snapshots of an ended generation stay in memory at most. They are never served in that time. */
const SWEEP_MS = 1000
/** A read hook may depend on something that the node cannot see, such as an external key store. */
const INTERCEPTED_AGE_MS_MAX = 3_600_000

/** The snapshots of the states that this node has served (ADR 64). They may hold decrypted data, so they exist only in memory. */
export class StateCache {
  readonly #generations = new Map<ContextStore, Generation>()

  constructor(
    readonly bytesMax: number,
    private readonly deps: { readonly interception: Interception; readonly clock: Clock }
  ) {}

  get bytes(): number {
    return [...this.#generations.values()].reduce((sum, generation) => sum + generation.bytes, 0)
  }

  /** Returns the id of the context's current generation, and a caller's snapshots in it. Do not hold them across an `await`. */
  open(store: ContextStore, caller: string): { id: string; snapshots: Snapshots | undefined } {
    const { id, byCaller } = this.#validated(store) ?? this.#begin(store)
    return { id, snapshots: byCaller.get(caller) }
  }

  /** Keeps a snapshot, unless the generation of its load has ended or there is a newer one. */
  save(
    store: ContextStore,
    generationId: string,
    { caller, key }: { caller: string; key: string },
    { marker, data }: StateSnapshot
  ): void {
    const generation = this.#validated(store)
    if (generation?.id !== generationId) return
    const create = (): Snapshots => new LRUCache({ maxSize: Math.max(1, this.bytesMax) })
    const snapshots = generation.byCaller.getOrInsertComputed(caller, create)
    if (marker < (snapshots.peek(key)?.marker ?? 0)) return
    // A slice would retain the buffer that it was received in.
    const copy = Buffer.alloc(data.length, data)
    generation.bytes -= snapshots.calculatedSize
    snapshots.set(key, { marker, data: copy }, { size: ENTRY_BYTES + data.length })
    generation.bytes += snapshots.calculatedSize
    while (this.bytes > this.bytesMax) this.#makeRoom()
  }

  /** The largest caller of the largest context makes room, so that neither a tenant nor an application can displace the others. */
  #makeRoom(): void {
    const generation = [...this.#generations.values()].reduce((a, b) => (b.bytes > a.bytes ? b : a))
    const [caller, snapshots] = [...generation.byCaller].reduce((a, b) =>
      b[1].calculatedSize > a[1].calculatedSize ? b : a
    )
    const targetBytes = Math.max(0, snapshots.calculatedSize - (this.bytes - this.bytesMax))
    generation.bytes -= snapshots.calculatedSize
    while (snapshots.calculatedSize > targetBytes) snapshots.pop()
    generation.bytes += snapshots.calculatedSize
    if (snapshots.size === 0) generation.byCaller.delete(caller)
  }

  #begin(store: ContextStore): Generation {
    const { clock, interception } = this.deps
    const ageMsMax = interception.applies(store.name, 'read') ? INTERCEPTED_AGE_MS_MAX : Infinity
    const generation: Generation = {
      id: randomUUID(),
      inputs: this.#inputsOf(store),
      expiresAtMs: clock.monotonicMs() + ageMsMax,
      byCaller: new Map(),
      bytes: 0,
      sweeper: clock.every(SWEEP_MS, () => this.#validated(store))
    }
    this.#generations.set(store, generation)
    return generation
  }

  /** Returns the context's generation, or drops it if it has ended. */
  #validated(store: ContextStore): Generation | undefined {
    const generation = this.#generations.get(store)
    if (generation === undefined) return undefined
    const isOpen = !store.streamsEnded.aborted && this.deps.clock.monotonicMs() < generation.expiresAtMs
    if (isOpen && this.#inputsOf(store).every((input, i) => input === generation.inputs[i])) return generation
    generation.sweeper.cancel()
    this.#generations.delete(store)
    return undefined
  }

  #inputsOf(store: ContextStore): unknown[] {
    return [...store.feature(dcbFeature).reads.inputs, this.deps.interception.chainIdentity(store.name)]
  }
}
