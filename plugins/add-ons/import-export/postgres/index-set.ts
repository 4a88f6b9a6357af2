const PAGE_INDEXES = 4096
const ALL_SET = 0xffffffff

/** The indexes `first` ≤ index ≤ `last`. */
export type IndexRange = readonly [first: number, last: number]

/** A set of global indexes, which takes one bit for each index near a member. They may be negative, as Hibernate's sometimes are. */
export class IndexSet {
  max = Number.MIN_SAFE_INTEGER
  readonly #pages = new Map<number, Uint32Array>()

  add(index: number): void {
    const number = Math.floor(index / PAGE_INDEXES)
    const page = this.#pages.get(number) ?? new Uint32Array(PAGE_INDEXES / 32)
    const bit = index - number * PAGE_INDEXES
    page[bit >>> 5]! |= 1 << bit
    this.#pages.set(number, page)
    this.max = Math.max(this.max, index)
  }

  has(index: number): boolean {
    const number = Math.floor(index / PAGE_INDEXES)
    const bit = index - number * PAGE_INDEXES
    return ((this.#pages.get(number)?.[bit >>> 5] ?? 0) & (1 << bit)) !== 0
  }

  /** Returns the first `countMax` ranges from `start` on that have no member. The last of all is the one above `max`. */
  holes(start: number, countMax: number): IndexRange[] {
    if (start > this.max) return [[start, Number.MAX_SAFE_INTEGER]]
    const holes: IndexRange[] = []
    const numbers = [...this.#pages.keys()].filter(number => (number + 1) * PAGE_INDEXES > start)
    let next = start
    for (const number of Float64Array.from(numbers).sort()) {
      const page = this.#pages.get(number)!
      for (let word = 0; word < page.length; word++) {
        const first = number * PAGE_INDEXES + 32 * word
        const bits = page[word]!
        if (bits === ALL_SET && first === next) next += 32
        else
          for (let index = Math.max(first, next); bits !== 0 && index < first + 32; index++) {
            if ((bits & (1 << (index - first))) === 0) continue
            if (index > next && holes.push([next, index - 1]) === countMax) return holes
            next = index + 1
          }
      }
    }
    return [...holes, [next, Number.MAX_SAFE_INTEGER]]
  }
}
