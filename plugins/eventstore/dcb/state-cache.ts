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

/** A period in which the same read of a context returns the same events, and the snapshots that were built in it. */
interface Generation {
  readonly id: string
  /** The generation ends when one of these values changes. */
  readonly inputs: readonly unknown[]
  readonly expiresAtMs: number
  readonly snapshots: LRUCache<string, StateSnapshot>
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
    return [...this.#generations.values()].reduce((sum, generation) => sum + sizeOf(generation), 0)
  }

  /** Returns the context's current generation. Do not hold it across an `await`. */
  open(store: ContextStore): Pick<Generation, 'id' | 'snapshots'> {
    return this.#validated(store) ?? this.#begin(store)
  }

  /** Keeps a snapshot, unless the generation of its load has ended or there is a newer one. */
  save(store: ContextStore, generationId: string, key: string, { marker, data }: StateSnapshot): void {
    const generation = this.#validated(store)
    if (generation?.id !== generationId || marker < (generation.snapshots.peek(key)?.marker ?? 0)) return
    // A slice would retain the buffer that it was received in.
    const copy = Buffer.alloc(data.length, data)
    generation.snapshots.set(key, { marker, data: copy }, { size: ENTRY_BYTES + data.length })
    const excess = this.bytes - this.bytesMax
    if (excess <= 0) return
    // The largest context makes room, so that one tenant cannot displace the others.
    const largest = [...this.#generations.values()].reduce((a, b) => (sizeOf(b) > sizeOf(a) ? b : a))
    const target = sizeOf(largest) - excess
    while (sizeOf(largest) > target) largest.snapshots.pop()
  }

  #begin(store: ContextStore): Generation {
    const { clock, interception } = this.deps
    const ageMsMax = interception.applies(store.name, 'read') ? INTERCEPTED_AGE_MS_MAX : Infinity
    const generation: Generation = {
      id: randomUUID(),
      inputs: this.#inputsOf(store),
      expiresAtMs: clock.monotonicMs() + ageMsMax,
      snapshots: new LRUCache({ maxSize: Math.max(1, this.bytesMax) }),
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

const sizeOf = ({ snapshots }: Generation) => snapshots.calculatedSize
