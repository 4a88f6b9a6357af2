import type { RequestHead } from './request-head.js'

/** Larger blocks are not cached. */
const BLOCK_BYTES_MAX = 256
/** A client typically alternates between only a few methods. */
const ENTRIES_MAX = 4

interface Entry {
  readonly block: Uint8Array
  readonly head: RequestHead
}

/**
 * Caches the decoded form of recent header blocks that did not modify the HPACK dynamic table. Repeated calls to a method send the same
 * short block. As long as the table is unchanged, that block decodes to the same fields. Comparing it is several times cheaper than
 * decoding it.
 */
export class HeaderBlockCache {
  readonly #entries: Entry[] = []
  #tableVersion = 0
  #next = 0

  find(bytes: Uint8Array, from: number, to: number, tableVersion: number): RequestHead | undefined {
    if (tableVersion !== this.#tableVersion) return undefined
    for (const { block, head } of this.#entries) if (isEqual(block, bytes, from, to)) return head
    return undefined
  }

  add(bytes: Uint8Array, from: number, to: number, tableVersion: number, head: RequestHead): void {
    if (to - from > BLOCK_BYTES_MAX) return
    if (tableVersion !== this.#tableVersion) {
      this.#entries.length = 0
      this.#next = 0
      this.#tableVersion = tableVersion
    }
    this.#entries[this.#next] = { block: Uint8Array.prototype.slice.call(bytes, from, to), head }
    this.#next = (this.#next + 1) % ENTRIES_MAX
  }
}

function isEqual(block: Uint8Array, bytes: Uint8Array, from: number, to: number): boolean {
  const { length } = block
  if (length !== to - from) return false
  for (let index = 0; index < length; index++) if (block[index] !== bytes[from + index]) return false
  return true
}
