/** The high 8 of a hash's 31 bits select the shard, and the others the place in it. */
const PLACE_BITS = 23
const PLACES = 2 ** PLACE_BITS
const SHARDS = 256
/** A shard is rebuilt, half full, when its load leaves this range. */
const LOAD = { min: 0.25, max: 0.75 }
const SLOTS_MIN = 4

/**
 * Finds the pages that may hold a key, by its `Claim.keyHash`. It takes about 13 bytes per key. Each shard is a hash table with linear probing,
 * so a lookup touches one place in memory, and growing pauses for only a small share of the keys.
 */
export class PageIndex {
  /** A slot has two elements: a hash, and its page number plus 1. That is 0 in a free slot. */
  readonly #shards = new Array<Uint32Array | undefined>(SHARDS).fill(undefined)
  readonly #counts = new Uint32Array(SHARDS)

  add(hash: number, page: number): void {
    const shard = hash >>> PLACE_BITS
    if (2 * ++this.#counts[shard]! > LOAD.max * (this.#shards[shard]?.length ?? 0)) this.#rebuild(shard)
    insert(this.#shards[shard]!, hash, page + 1)
  }

  /** Removes a pair that has been added. */
  remove(hash: number, page: number): void {
    const shard = hash >>> PLACE_BITS
    const slots = this.#shards[shard]!
    let at = homeOf(slots, hash)
    while (slots[at] !== hash || slots[at + 1] !== page + 1) at = after(slots, at)
    slots[at + 1] = 0
    // A lookup ends at a free slot, so the entries behind this one have to find their places again.
    for (at = after(slots, at); slots[at + 1] !== 0; at = after(slots, at)) {
      const value = slots[at + 1]!
      slots[at + 1] = 0
      insert(slots, slots[at]!, value)
    }
    if (2 * --this.#counts[shard]! < LOAD.min * slots.length) this.#rebuild(shard)
  }

  /** Returns undefined if there are none. */
  pagesOf(hash: number): number[] | undefined {
    const slots = this.#shards[hash >>> PLACE_BITS]
    if (slots === undefined) return undefined
    let pages: number[] | undefined
    for (let at = homeOf(slots, hash); slots[at + 1] !== 0; at = after(slots, at))
      if (slots[at] === hash) pages = [...(pages ?? []), slots[at + 1]! - 1]
    return pages
  }

  #rebuild(shard: number): void {
    const count = this.#counts[shard]!
    const old = this.#shards[shard] ?? []
    const slots = new Uint32Array(2 * Math.max(SLOTS_MIN, 2 * count))
    for (let at = 0; at < old.length; at += 2) if (old[at + 1] !== 0) insert(slots, old[at]!, old[at + 1]!)
    this.#shards[shard] = count === 0 ? undefined : slots
  }
}

function insert(slots: Uint32Array, hash: number, value: number): void {
  let at = homeOf(slots, hash)
  while (slots[at + 1] !== 0) at = after(slots, at)
  slots[at] = hash
  slots[at + 1] = value
}

/** Returns the offset of the slot at which the search for a hash starts. */
function homeOf(slots: Uint32Array, hash: number): number {
  return (((hash & (PLACES - 1)) / PLACES) * slots.length) & ~1
}

function after(slots: Uint32Array, at: number): number {
  return at + 2 === slots.length ? 0 : at + 2
}
