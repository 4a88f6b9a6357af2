import { compare } from '../values/value.js'
import type { Row, RowId, RowSink } from './row.js'

/** Retains only the `count` rows with the highest ids. */
export class Limit implements RowSink {
  /** The ids from index `#first` onward are live and in ascending order. Earlier ids have been evicted, and are trimmed periodically. */
  #ids: RowId[] = []
  #first = 0
  readonly #keys = new Set<RowId['key']>()

  constructor(
    private readonly count: number,
    private readonly next: RowSink
  ) {}

  put(row: Row): void {
    const { id } = row
    if (!this.#keys.has(id.key)) {
      const index = this.#insertionIndex(id)
      if (this.#keys.size >= this.count && index === this.#first) return
      this.#ids.splice(index, 0, id)
      this.#keys.add(id.key)
      if (this.#keys.size > this.count) this.#evictLowest()
    }
    this.next.put(row)
  }

  remove(id: RowId): void {
    if (!this.#keys.delete(id.key)) return
    this.#ids.splice(
      this.#ids.findLastIndex(({ key }) => key === id.key),
      1
    )
    this.next.remove(id)
  }

  #evictLowest(): void {
    const lowest = this.#ids[this.#first++]!
    this.#keys.delete(lowest.key)
    this.next.remove(lowest)
    if (this.#first < this.count) return
    this.#ids = this.#ids.slice(this.#first)
    this.#first = 0
  }

  #insertionIndex({ values }: RowId): number {
    let low = this.#first
    let high = this.#ids.length
    // The binary search probes the end first, because events arrive in id order.
    for (let probe = high - 1; low < high; probe = (low + high) >>> 1) {
      if (compare(this.#ids[probe]!.values, values) < 0) low = probe + 1
      else high = probe
    }
    return low
  }
}
