import { randomFillSync } from 'node:crypto'
import { KEY_BYTES } from './claim.js'

const SHARDS = 2 ** 14
/** An entry is the part of a hash that does not select the shard, times this, plus a page number. That fits the 53 bits of a double. */
const PAGES_MAX = 2 ** 35
/** For tabulation hashing. It is secret, so that a client cannot choose keys that share a shard. No result depends on it. */
const HASH_TABLE = randomFillSync(new Uint32Array(256 * KEY_BYTES))

/** Finds the pages that may hold a key, by a 32-bit hash. It takes about 12 bytes per key, and never pauses to grow. */
export class PageIndex {
  /** Sparse while there are few keys. Once it is dense, a lookup has fewer cache misses than in a `Map`. */
  readonly #shards: number[][] = []

  /** Returns the key's shard, which `remove` needs. It is below 2^16. */
  add(key: string, page: number): number {
    const hash = hashOf(key)
    const shard = hash % SHARDS
    const entries = this.#shards[shard]
    if (entries === undefined) this.#shards[shard] = [entryOf(hash, page)]
    else entries.push(entryOf(hash, page))
    return shard
  }

  /** Removes one of the page's keys from a shard. */
  remove(shard: number, page: number): void {
    const entries = this.#shards[shard]!
    // Unlike `%`, this stays fast for numbers beyond 32 bits.
    const at = entries.findIndex(entry => Number.isInteger((entry - page) / PAGES_MAX))
    entries[at] = entries.at(-1)!
    entries.pop()
    if (entries.length === 0) delete this.#shards[shard]
  }

  pagesOf(key: string): number[] {
    const hash = hashOf(key)
    const entries = this.#shards[hash % SHARDS]
    if (entries === undefined) return []
    const first = entryOf(hash, 0)
    const pages: number[] = []
    // An iterator would allocate a number for each entry.
    for (let i = 0; i < entries.length; i++)
      if (Math.floor((entries[i]! - first) / PAGES_MAX) === 0) pages.push(entries[i]! - first)
    return pages
  }
}

function entryOf(hash: number, page: number): number {
  return Math.floor(hash / SHARDS) * PAGES_MAX + page
}

function hashOf(key: string): number {
  let hash = 0
  for (let i = 0; i < KEY_BYTES; i++) hash ^= HASH_TABLE[256 * i + key.charCodeAt(i)]!
  return hash >>> 0
}
