import { type MapKey, mapKey, retainedLength } from './map-key.js'

/** An entry counts once more for each this many characters of its id, so that a limit on `weight` also bounds memory. */
const ID_LENGTH_PER_ENTRY = 64

/** The highest sequence numbers that an `AggregateIndex` has read from the state store, oldest first. */
export class SequenceCache {
  /** The size of the cache, in entries with an id of ordinary length. */
  weight = 0
  readonly #entries = new Map<MapKey, number>()

  get(aggregateId: string): number | undefined {
    return this.#entries.get(mapKey(aggregateId))
  }

  set(aggregateId: string, sequenceNumber: number): void {
    const key = mapKey(aggregateId)
    if (!this.#entries.has(key)) this.weight += weightOf(key)
    this.#entries.set(key, sequenceNumber)
  }

  delete(aggregateId: string): void {
    this.#delete(mapKey(aggregateId))
  }

  readonly clear = (): void => {
    this.#entries.clear()
    this.weight = 0
  }

  /** Evicts the oldest entries if the cache is over `weightMax`. */
  trim(weightMax: number): void {
    if (this.weight <= weightMax) return
    // Evict in bulk, because each new Map iterator has to skip over previously deleted entries.
    const keep = weightMax - Math.floor(weightMax / 16)
    for (const key of this.#entries.keys()) {
      if (this.weight <= keep) return
      this.#delete(key)
    }
  }

  #delete(key: MapKey): void {
    if (this.#entries.delete(key)) this.weight -= weightOf(key)
  }
}

function weightOf(key: MapKey): number {
  return 1 + Math.floor(retainedLength(key) / ID_LENGTH_PER_ENTRY)
}
