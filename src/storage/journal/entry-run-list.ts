import { lowerBound } from '../lower-bound.js'

/** The location of a record: the serial number of its file, and its offset and length in that file. */
export interface RecordAddress {
  readonly serial: number
  readonly position: number
  readonly length: number
}

/** Consecutive log entries that are stored in one record. */
export interface EntryRun extends RecordAddress {
  readonly firstIndex: number
  readonly count: number
}

const INITIAL_SLOTS = 16

/**
 * The runs that hold a group's entries, in index order. They are stored in typed arrays, because one object per record would put pressure
 * on the garbage collector.
 */
export class EntryRunList {
  #firstIndex = new Float64Array(INITIAL_SLOTS)
  #position = new Float64Array(INITIAL_SLOTS)
  #serial = new Uint32Array(INITIAL_SLOTS)
  #count = new Uint32Array(INITIAL_SLOTS)
  #length = new Uint32Array(INITIAL_SLOTS)
  #head = 0
  #end = 0
  #bytes = 0

  get size(): number {
    return this.#end - this.#head
  }

  /** Total size of the records. */
  get bytes(): number {
    return this.#bytes
  }

  /** The first run in the oldest file. Once entries have been carried forward, this is not necessarily the first run in the list. */
  get oldest(): EntryRun | undefined {
    if (this.size === 0) return undefined
    let oldest = this.#head
    for (let slot = oldest + 1; slot < this.#end; slot++)
      if (this.#serial[slot]! < this.#serial[oldest]!) oldest = slot
    return this.#runAt(oldest)
  }

  /** Returns the first range of indexes within `from` to `to` (inclusive) that no run covers. */
  firstGap(from: number, to: number): { readonly from: number; readonly to: number } | undefined {
    let next = from
    for (let slot = this.#head; slot < this.#end; slot++) {
      if (this.#firstIndex[slot]! > next) return { from: next, to: this.#firstIndex[slot]! - 1 }
      next = this.#lastIndex(slot) + 1
    }
    return next <= to ? { from: next, to } : undefined
  }

  push(firstIndex: number, count: number, address: RecordAddress): void {
    if (this.#end === this.#firstIndex.length) this.#compact()
    this.#set(this.#end++, firstIndex, count, address)
  }

  /** Inserts a run, which replaces any existing entries at its indexes. Entries at other indexes are unaffected. */
  replace(firstIndex: number, count: number, address: RecordAddress): void {
    const next = firstIndex + count
    const runs = [{ ...address, firstIndex, count }]
    const before = this.find(firstIndex)
    if (before !== undefined && before.firstIndex < firstIndex)
      runs.unshift({ ...before, count: firstIndex - before.firstIndex })
    const after = this.find(next)
    if (after !== undefined && after.firstIndex < next)
      runs.push({ ...after, firstIndex: next, count: after.firstIndex + after.count - next })
    if (this.#end + runs.length > this.#firstIndex.length) this.#compact()
    const from = this.#slotAfter(runs[0]!.firstIndex - 1)
    const to = this.#slotAfter(next - 1)
    for (let slot = from; slot < to; slot++) this.#bytes -= this.#length[slot]!
    for (const column of [this.#firstIndex, this.#position, this.#serial, this.#count, this.#length])
      column.copyWithin(from + runs.length, to, this.#end)
    this.#end += runs.length - (to - from)
    for (const [i, run] of runs.entries()) this.#set(from + i, run.firstIndex, run.count, run)
  }

  find(index: number): EntryRun | undefined {
    const slot = this.#slotAfter(index) - 1
    return slot < this.#head || index > this.#lastIndex(slot) ? undefined : this.#runAt(slot)
  }

  /** Drops all entries from `index` onward. */
  dropFrom(index: number): void {
    while (this.size > 0 && this.#firstIndex[this.#end - 1]! >= index)
      this.#bytes -= this.#length[--this.#end]!
    const last = this.#end - 1
    if (this.size > 0 && this.#lastIndex(last) >= index) this.#count[last] = index - this.#firstIndex[last]!
  }

  /** Drops the runs that end at or before `index`. */
  dropThrough(index: number): void {
    while (this.size > 0 && this.#lastIndex(this.#head) <= index) this.#bytes -= this.#length[this.#head++]!
    if (this.size === 0) this.clear()
  }

  clear(): void {
    this.#head = 0
    this.#end = 0
    this.#bytes = 0
  }

  /** Returns the slot of the first run that starts after `index`. */
  #slotAfter(index: number): number {
    return lowerBound(this.#firstIndex, index + 1, this.#head, this.#end)
  }

  #runAt(slot: number): EntryRun {
    return {
      firstIndex: this.#firstIndex[slot]!,
      count: this.#count[slot]!,
      serial: this.#serial[slot]!,
      position: this.#position[slot]!,
      length: this.#length[slot]!
    }
  }

  #set(slot: number, firstIndex: number, count: number, address: RecordAddress): void {
    this.#firstIndex[slot] = firstIndex
    this.#count[slot] = count
    this.#serial[slot] = address.serial
    this.#position[slot] = address.position
    this.#length[slot] = address.length
    this.#bytes += address.length
  }

  #lastIndex(slot: number): number {
    return this.#firstIndex[slot]! + this.#count[slot]! - 1
  }

  /** Moves the runs to the front of new arrays, doubling the capacity if more than half of it was in use. */
  #compact(): void {
    const { size } = this
    const slots = size > this.#firstIndex.length / 2 ? this.#firstIndex.length * 2 : this.#firstIndex.length
    this.#firstIndex = copyInto(this.#firstIndex, new Float64Array(slots), this.#head, this.#end)
    this.#position = copyInto(this.#position, new Float64Array(slots), this.#head, this.#end)
    this.#serial = copyInto(this.#serial, new Uint32Array(slots), this.#head, this.#end)
    this.#count = copyInto(this.#count, new Uint32Array(slots), this.#head, this.#end)
    this.#length = copyInto(this.#length, new Uint32Array(slots), this.#head, this.#end)
    this.#head = 0
    this.#end = size
  }
}

function copyInto<T extends Float64Array | Uint32Array>(from: T, to: T, head: number, end: number): T {
  to.set(from.subarray(head, end))
  return to
}
