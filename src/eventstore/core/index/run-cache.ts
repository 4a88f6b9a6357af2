import type { AggregateRun } from './segment-index.js'

/** What the key-value store has about one aggregate in the parts before `beforePart`. These parts never change. */
export interface FoundRuns {
  readonly beforePart: number
  /** Every run with a sequence number of at least `from` is included. */
  readonly from: number
  readonly runs: readonly AggregateRun[]
}

/** Estimates of the memory that V8 needs. */
const ENTRY_BYTES = 220
const RUN_BYTES = 200
const POSITION_BYTES = 8

/**
 * The runs that reads have found, for all contexts of a node. Entries that are set or used go to the young half. When that is full, the old
 * half is dropped and the young one takes its place. So a hit usually changes nothing, unlike in a list ordered by use.
 */
export class RunCache {
  #young = new Map<string, FoundRuns>()
  #old = new Map<string, FoundRuns>()
  #youngBytes = 0
  #oldBytes = 0
  #lastOwner = 0

  constructor(private readonly bytesMax: number) {}

  get bytes(): number {
    return this.#youngBytes + this.#oldBytes
  }

  /** Each opened index needs a prefix of its own. A key space would not do: a later state of the context uses it again. */
  newKeyPrefix(): string {
    return `${++this.#lastOwner}:`
  }

  get(key: string): FoundRuns | undefined {
    const young = this.#young.get(key)
    if (young !== undefined) return young
    const old = this.#old.get(key)
    if (old !== undefined) this.set(key, old)
    return old
  }

  /** Does not keep an entry that is larger than half of the cache. */
  set(key: string, found: FoundRuns): void {
    this.#youngBytes -= remove(this.#young, key)
    this.#oldBytes -= remove(this.#old, key)
    const bytes = bytesOf(key, found)
    if (bytes > this.bytesMax / 2) return
    if (this.#youngBytes + bytes > this.bytesMax / 2) this.#age()
    this.#young.set(key, found)
    this.#youngBytes += bytes
  }

  #age(): void {
    this.#old = this.#young
    this.#oldBytes = this.#youngBytes
    this.#young = new Map()
    this.#youngBytes = 0
  }
}

/** Returns the bytes that become free. */
function remove(entries: Map<string, FoundRuns>, key: string): number {
  const found = entries.get(key)
  entries.delete(key)
  return found === undefined ? 0 : bytesOf(key, found)
}

function bytesOf(key: string, { runs }: FoundRuns): number {
  let bytes = ENTRY_BYTES + 2 * key.length
  for (const { positions } of runs) bytes += RUN_BYTES + POSITION_BYTES * positions.length
  return bytes
}
