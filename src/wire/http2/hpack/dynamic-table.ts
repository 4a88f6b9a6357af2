import type { HeaderField } from './header-field.js'

/** The HPACK dynamic table for decoding request headers (RFC 7541 §2.3.2). */
export class DynamicTable {
  /** The entries, oldest first. Those before `#first` have been evicted. */
  #fields: HeaderField[] = []
  #first = 0
  #size = 0
  #sizeMax: number
  /** Incremented whenever the meaning of an index may have changed. */
  version = 0

  constructor(
    /** The maximum size that the client may select: our SETTINGS_HEADER_TABLE_SIZE. */
    readonly sizeLimit: number
  ) {
    this.#sizeMax = sizeLimit
  }

  get size(): number {
    return this.#size
  }

  get length(): number {
    return this.#fields.length - this.#first
  }

  /** Returns the entry at `age`, where 0 is the newest. */
  at(age: number): HeaderField | undefined {
    return age < this.length ? this.#fields[this.#fields.length - 1 - age] : undefined
  }

  /** Inserts a field, evicting old entries as needed. A field larger than the table empties it (RFC 7541 §4.4). */
  add(field: HeaderField): void {
    const { size } = field
    this.version++
    this.#evictTo(this.#sizeMax - size)
    if (size > this.#sizeMax) return
    this.#fields.push(field)
    this.#size += size
  }

  resize(sizeMax: number): void {
    this.version++
    this.#sizeMax = sizeMax
    this.#evictTo(sizeMax)
  }

  #evictTo(size: number): void {
    while (this.#size > size && this.length > 0) this.#size -= this.#fields[this.#first++]!.size
    // Compact only once at least half of the array is evicted, so that each entry is moved about once.
    if (this.#first < 16 || this.#first < this.length) return
    this.#fields = this.#fields.slice(this.#first)
    this.#first = 0
  }
}
