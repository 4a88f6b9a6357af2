/** With 16 bits and 8 probes for each id, a full layer wrongly answers "maybe" for 0.06 % of other ids. */
const BYTES_PER_ID = 2
const PROBES = 8
const LAYER_BYTES_MIN = 1024
/** The number of a bit must fit in 31 bits. */
const LAYER_BYTES_MAX = 128 * 1024 * 1024

/**
 * A set of ids that may wrongly say that it has an id, but never that it lacks one. It doubles its size with a new layer whenever it is full,
 * so it takes 2 to 4 bytes for each id (Almeida et al., Scalable Bloom Filters, 2007).
 */
export class BloomFilter {
  readonly #layers: Uint8Array[] = []
  #bytes = 0
  /** Ids that still fit in the newest layer. */
  #room = 0

  get bytes(): number {
    return this.#bytes
  }

  mayHave(id: string): boolean {
    return this.#mayHave(hashesOf(id))
  }

  /** Grows by at most `freeBytes`. Returns false, and adds nothing, when that is not enough. */
  add(id: string, freeBytes: number): boolean {
    const hashes = hashesOf(id)
    if (this.#mayHave(hashes)) return true
    if (this.#room === 0 && !this.#grow(freeBytes)) return false
    setBits(this.#layers.at(-1)!, hashes)
    this.#room--
    return true
  }

  #mayHave(hashes: Hashes): boolean {
    return this.#layers.some(layer => hasAllBits(layer, hashes))
  }

  #grow(freeBytes: number): boolean {
    if (freeBytes < LAYER_BYTES_MIN) return false
    const bytes = Math.min(Math.max(this.#bytes, LAYER_BYTES_MIN), LAYER_BYTES_MAX, freeBytes)
    this.#layers.push(new Uint8Array(bytes))
    this.#bytes += bytes
    this.#room = Math.floor(bytes / BYTES_PER_ID)
    return true
  }
}

/** Two hashes give all probes (Kirsch and Mitzenmacher, Less Hashing, Same Performance, 2006). */
interface Hashes {
  readonly first: number
  readonly step: number
}

export function setBits(layer: Uint8Array, hashes: Hashes): void {
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = bitOf(layer, hashes, probe)
    layer[bit >>> 3]! |= 1 << (bit & 7)
  }
}

export function hasAllBits(layer: Uint8Array, hashes: Hashes): boolean {
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = bitOf(layer, hashes, probe)
    if ((layer[bit >>> 3]! & (1 << (bit & 7))) === 0) return false
  }
  return true
}

function bitOf(layer: Uint8Array, { first, step }: Hashes, probe: number): number {
  return ((first + Math.imul(probe, step)) >>> 1) % (layer.length * 8)
}

/** FNV-1a with two different multipliers. Tables of tags store these bits, so other hashes or probes need a new `FORMAT` of tables. */
export function hashesOf(id: string): Hashes {
  let first = 0x811c9dc5 | 0
  let step = first
  for (let i = 0; i < id.length; i++) {
    const code = id.charCodeAt(i)
    first = Math.imul(first ^ code, 0x01000193)
    step = Math.imul(step ^ code, 0x5bd1e995)
  }
  return { first: mix(first), step: mix(step) }
}

/** The last step of MurmurHash3: ids that differ only at their end get unrelated hashes. */
function mix(hash: number): number {
  const once = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35)
  return twice ^ (twice >>> 16)
}
