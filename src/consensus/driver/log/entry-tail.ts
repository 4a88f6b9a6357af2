import type { Entry, Index } from '../../core/index.js'

/** Estimated memory overhead of an entry, excluding its data. */
const ENTRY_OVERHEAD_BYTES = 96
const COMPACTION_THRESHOLD = 1024

/** The in-memory tail of one group's log: a contiguous range that ends at the last entry. */
export class EntryTail {
  bytes = 0
  /** Total payload bytes of all entries ever added. */
  writtenBytes = 0
  #entries: Entry[] = []
  #head = 0
  #first: Index

  constructor(first: Index) {
    this.#first = first
  }

  /** Index of the oldest entry in memory, or the next index if the tail is empty. */
  get first(): Index {
    return this.#first
  }

  get next(): Index {
    return this.#first + this.#entries.length - this.#head
  }

  get(index: Index): Entry | undefined {
    return index < this.#first ? undefined : this.#entries[this.#head + index - this.#first]
  }

  /** Returns the entries in [from, to). `from` must be in memory. */
  slice(from: Index, to: Index): Entry[] {
    const at = this.#head - this.#first
    return this.#entries.slice(at + from, at + to)
  }

  /** Appends entries, overwriting any existing ones from the first new index onward. */
  put(entries: readonly Entry[]): void {
    const first = entries[0]
    if (first === undefined) return
    this.truncate(first.index)
    for (const entry of entries) {
      this.#entries.push(entry)
      this.bytes += entryMemoryBytes(entry)
      this.writtenBytes += entry.data.length
    }
  }

  /** Discards the entries from `index` onward. */
  truncate(index: Index): void {
    if (index < this.#first) {
      this.reset(index)
      return
    }
    while (this.next > index) this.bytes -= entryMemoryBytes(this.#entries.pop()!)
  }

  /** Discards the entries up to and including `index`. */
  dropThrough(index: Index): void {
    const last = Math.min(index, this.next - 1)
    while (this.#first <= last) {
      this.bytes -= entryMemoryBytes(this.#entries[this.#head]!)
      this.#entries[this.#head++] = RELEASED
      this.#first++
    }
    if (this.#head === this.#entries.length) {
      this.#entries = []
      this.#head = 0
    } else if (this.#head >= COMPACTION_THRESHOLD && this.#head * 2 >= this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head)
      this.#head = 0
    }
  }

  /** Discards all entries. `next` is the index of the next entry to be appended. */
  reset(next: Index): void {
    this.#entries = []
    this.#head = 0
    this.bytes = 0
    this.#first = next
  }
}

const RELEASED: Entry = { index: 0, term: 0, kind: 0, data: Buffer.alloc(0) }

/** Returns the estimated memory footprint of an entry, in bytes. */
export function entryMemoryBytes({ data }: Entry): number {
  return data.length + ENTRY_OVERHEAD_BYTES
}
