import { randomInt } from 'node:crypto'
import { type TimeSlicer, WorkCost } from '../../../core/pacing/time-slicer.js'
import { compareTerms, type TermBytes } from '../../../core/tags/terms.js'

/** Clients choose the terms, so they must not be able to predict which of them collide. No result depends on the seed. */
const HASH_SEED = randomInt(2 ** 31)
const SLOTS_MIN = 16

/**
 * A hash set of terms that numbers them in the order in which they were added. It keeps their bytes in one buffer. A `Map` would need a
 * string for each lookup, and the garbage collector would have to move and trace hundreds of thousands of them.
 */
export class TermTable {
  size = 0
  #bytes = Buffer.alloc(0)
  #words = new DataView(this.#bytes.buffer)
  /** Term `id` is `#bytes[#offsets[id], #offsets[id + 1])`. */
  #offsets = new Uint32Array(SLOTS_MIN)
  /** Open addressing with linear probing. Each slot has two numbers: `id + 1`, or 0 if it is empty, and the hash. At most half are in use. */
  #slots = new Int32Array(SLOTS_MIN)
  readonly #term = { bytes: this.#bytes, start: 0, end: 0 }

  /** Returns the id of a term, or -1 if it is absent. */
  find(term: TermBytes): number {
    return this.#slots[this.#slotOf(term, hashOf(term))]! - 1
  }

  /** Returns the id of a term. A new term gets the next id. */
  add(term: TermBytes): number {
    const hash = hashOf(term)
    const slot = this.#slotOf(term, hash)
    if (this.#slots[slot] !== 0) return this.#slots[slot]! - 1
    this.#append(term)
    this.#slots[slot] = this.size
    this.#slots[slot + 1] = hash
    if (4 * this.size > this.#slots.length) this.#growSlots()
    return this.size - 1
  }

  /** Returns the term with this id. The object is reused by the next call of any method. */
  get(id: number): TermBytes {
    const term = this.#term
    term.bytes = this.#bytes
    term.start = this.#offsets[id]!
    term.end = this.#offsets[id + 1]!
    return term
  }

  /** Returns all ids in the order of their terms. It is a merge sort in time slices, because 100,000 terms take tens of milliseconds. */
  async sortedIds(slicer: TimeSlicer): Promise<Uint32Array> {
    const { size } = this
    let source = new Uint32Array(size).map((_, id) => id)
    let target = new Uint32Array(size)
    for (let width = 1; width < size; width *= 2) {
      for (let start = 0; start < size; start += 2 * width) {
        const middle = Math.min(start + width, size)
        const merge = { left: start, middle, right: middle, end: Math.min(middle + width, size) }
        while (!this.#merge(source, target, merge, slicer)) await slicer.pause()
      }
      ;[source, target] = [target, source]
    }
    return source
  }

  /** Continues to merge `source[left, middle)` with `source[right, end)`. Returns false if the time slice has ended first. */
  #merge(
    source: Uint32Array,
    target: Uint32Array,
    merge: { left: number; readonly middle: number; right: number; readonly end: number },
    slicer: TimeSlicer
  ): boolean {
    const { middle, end } = merge
    let { left, right } = merge
    for (let at = left + right - middle; at < end; at++) {
      if (slicer.spend(WorkCost.posting / 2)) {
        merge.left = left
        merge.right = right
        return false
      }
      const isLeft = right === end || (left < middle && this.#precedes(source[left]!, source[right]!))
      target[at] = isLeft ? source[left++]! : source[right++]!
    }
    return true
  }

  /** Compares two distinct terms four bytes at a time, because most share a long prefix with their neighbours. */
  #precedes(a: number, b: number): boolean {
    const words = this.#words
    let left = this.#offsets[a]!
    let right = this.#offsets[b]!
    const leftEnd = this.#offsets[a + 1]!
    const rightEnd = this.#offsets[b + 1]!
    while (left + 4 <= leftEnd && right + 4 <= rightEnd && words.getInt32(left) === words.getInt32(right)) {
      left += 4
      right += 4
    }
    for (const bytes = this.#bytes; left < leftEnd && right < rightEnd; left++, right++)
      if (bytes[left] !== bytes[right]) return bytes[left]! < bytes[right]!
    return left === leftEnd
  }

  /** Returns the slot that holds the term, or else the empty slot in which it belongs. */
  #slotOf(term: TermBytes, hash: number): number {
    const slots = this.#slots
    const mask = slots.length - 2
    for (let slot = (hash << 1) & mask; ; slot = (slot + 2) & mask) {
      if (slots[slot] === 0) return slot
      if (slots[slot + 1] === hash && compareTerms(this.get(slots[slot]! - 1), term) === 0) return slot
    }
  }

  #append({ bytes, start, end }: TermBytes): void {
    let at = this.#offsets[this.size]!
    if (at + end - start > this.#bytes.length) {
      const larger = Buffer.allocUnsafeSlow(2 * (at + end - start))
      larger.set(this.#bytes)
      this.#bytes = larger
      this.#words = new DataView(larger.buffer)
    }
    for (let i = start; i < end; i++) this.#bytes[at++] = bytes[i]!
    this.#offsets = withCapacity(this.#offsets, ++this.size + 1)
    this.#offsets[this.size] = at
  }

  #growSlots(): void {
    const old = this.#slots
    const slots = new Int32Array(2 * old.length)
    const mask = slots.length - 2
    for (let from = 0; from < old.length; from += 2) {
      if (old[from] === 0) continue
      let slot = (old[from + 1]! << 1) & mask
      while (slots[slot] !== 0) slot = (slot + 2) & mask
      slots[slot] = old[from]!
      slots[slot + 1] = old[from + 1]!
    }
    this.#slots = slots
  }
}

/** Returns the array if it has at least this length, and otherwise a larger copy. */
export function withCapacity(array: Uint32Array<ArrayBuffer>, length: number): Uint32Array<ArrayBuffer> {
  if (length <= array.length) return array
  const larger = new Uint32Array(Math.max(length, 2 * array.length))
  larger.set(array)
  return larger
}

/** Jenkins's one-at-a-time hash with a random seed, as V8 uses for strings. */
function hashOf({ bytes, start, end }: TermBytes): number {
  let hash = HASH_SEED | 0
  for (let i = start; i < end; i++) {
    hash = (hash + bytes[i]!) | 0
    hash = (hash + (hash << 10)) | 0
    hash ^= hash >>> 6
  }
  hash = (hash + (hash << 3)) | 0
  hash ^= hash >>> 11
  return (hash + (hash << 15)) | 0
}
