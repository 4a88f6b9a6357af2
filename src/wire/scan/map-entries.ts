import { FieldReader } from './field-reader.js'

/** Tags of a map entry (protobuf encoding guide, "Maps"). A `Tag` of dcb.proto uses the same ones. */
export const ENTRY_TAGS = { key: 10, value: 18 } as const

/**
 * Iterates over the entries of a map field, and gives the offsets of each key and value in the message. It allocates nothing per entry,
 * because earlier releases stored events with millions of entries.
 */
export class MapEntries {
  keyStart = 0
  keyEnd = 0
  valueStart = 0
  valueEnd = 0
  readonly #fields: FieldReader
  readonly #entry: FieldReader
  #entryStart = 0
  #entryEnd = -1

  constructor(
    private readonly message: Buffer,
    private readonly tag: number
  ) {
    this.#fields = new FieldReader(message)
    this.#entry = new FieldReader(message)
  }

  /** Advances to the next entry, and returns false if there is none. Skips an exact copy of the previous entry, which has no effect. */
  next(): boolean {
    const fields = this.#fields
    while (fields.find(this.tag)) {
      const start = fields.bytes()
      if (this.#isCopyOfCurrent(start, fields.position)) continue
      this.#read(start, fields.position)
      return true
    }
    return false
  }

  /** Skips the remaining entries, and returns their number. */
  skipRest(): number {
    let count = 0
    for (; this.#fields.find(this.tag); count++) this.#fields.bytes()
    return count
  }

  #isCopyOfCurrent(start: number, end: number): boolean {
    const { message } = this
    const distance = start - this.#entryStart
    if (end - this.#entryEnd !== distance) return false
    for (let at = start; at < end; at++) if (message[at] !== message[at - distance]) return false
    return true
  }

  #read(start: number, end: number): void {
    const entry = this.#entry
    this.#entryStart = start
    this.#entryEnd = end
    this.keyStart = this.keyEnd = this.valueStart = this.valueEnd = start
    entry.moveTo(start, end)
    for (let tag = entry.next(); tag !== 0; tag = entry.next()) {
      if (tag === ENTRY_TAGS.key) {
        this.keyStart = entry.bytes()
        this.keyEnd = entry.position
      } else if (tag === ENTRY_TAGS.value) {
        this.valueStart = entry.bytes()
        this.valueEnd = entry.position
      } else entry.skip(tag)
    }
  }
}
