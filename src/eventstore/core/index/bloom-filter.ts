/** With 16 bits and 8 probes per id, a full layer has a false positive rate of 0.06%. */
const BYTES_PER_ID = 2
const PROBES = 8
const FNV_OFFSET = 0x811c9dc5 | 0
const FIRST_MULTIPLIER = 0x01000193
const STEP_MULTIPLIER = 0x5bd1e995
const LAYER_BYTES_MIN = 1024
/** A bit index must fit in 31 bits. */
const LAYER_BYTES_MAX = 128 * 1024 * 1024

/**
 * A scalable Bloom filter of ids: it can return false positives, but never false negatives. Whenever it is full, it doubles in size by
 * adding a layer, so it uses 2 to 4 bytes per id (Almeida et al., Scalable Bloom Filters, 2007).
 */
export class BloomFilter {
  readonly #layers: Uint8Array[] = []
  #bytes = 0
  /** Number of ids that still fit in the newest layer. */
  #freeCapacity = 0

  constructor(private readonly firstLayerBytes = LAYER_BYTES_MIN) {}

  get bytes(): number {
    return this.#bytes
  }

  mayContain(id: Hashes): boolean {
    // The newest layers have the most ids.
    for (let i = this.#layers.length - 1; i >= 0; i--) if (hasAllBits(this.#layers[i]!, id)) return true
    return false
  }

  /** Adds an id, growing the filter by at most `freeBytes`. Returns false, without adding the id, if more memory would be needed. */
  add(id: Hashes, freeBytes: number): boolean {
    if (this.mayContain(id)) return true
    if (this.#freeCapacity === 0 && !this.#grow(freeBytes)) return false
    setBits(this.#layers.at(-1)!, id)
    this.#freeCapacity--
    return true
  }

  #grow(freeBytes: number): boolean {
    if (freeBytes < LAYER_BYTES_MIN) return false
    const bytes = Math.min(Math.max(this.#bytes, this.firstLayerBytes), LAYER_BYTES_MAX, freeBytes)
    this.#layers.push(new Uint8Array(bytes))
    this.#bytes += bytes
    this.#freeCapacity = Math.floor(bytes / BYTES_PER_ID)
    return true
  }
}

/** All probes are derived from two hashes (Kirsch and Mitzenmacher, Less Hashing, Same Performance, 2006). */
export interface Hashes {
  readonly first: number
  readonly step: number
}

export function setBits(layer: Uint8Array, hashes: Hashes): void {
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = probeBit(layer, hashes, probe)
    layer[bit >>> 3]! |= 1 << (bit & 7)
  }
}

export function hasAllBits(layer: Uint8Array, hashes: Hashes): boolean {
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = probeBit(layer, hashes, probe)
    if ((layer[bit >>> 3]! & (1 << (bit & 7))) === 0) return false
  }
  return true
}

function probeBit(layer: Uint8Array, { first, step }: Hashes, probe: number): number {
  return ((first + Math.imul(probe, step)) >>> 1) % (layer.length * 8)
}

/**
 * Hashes an id with FNV-1a, using two different multipliers. Tag tables persist the resulting bits, so changing the hashes or the probes
 * requires a new table `FORMAT`.
 */
export function bloomHashes(id: string): Hashes {
  let first = FNV_OFFSET
  let step = first
  for (let i = 0; i < id.length; i++) {
    const code = id.charCodeAt(i)
    first = Math.imul(first ^ code, FIRST_MULTIPLIER)
    step = Math.imul(step ^ code, STEP_MULTIPLIER)
  }
  return { first: mix(first), step: mix(step) }
}

/** Like `bloomHashes`, for the latin1 string in `bytes[start, end)`. */
export function bloomHashesOfBytes(bytes: Uint8Array, start: number, end: number): Hashes {
  let first = FNV_OFFSET
  let step = first
  for (let i = start; i < end; i++) {
    first = Math.imul(first ^ bytes[i]!, FIRST_MULTIPLIER)
    step = Math.imul(step ^ bytes[i]!, STEP_MULTIPLIER)
  }
  return { first: mix(first), step: mix(step) }
}

/** The MurmurHash3 finalizer. It ensures that ids get unrelated hashes even if only their last characters differ. */
function mix(hash: number): number {
  const once = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35)
  return twice ^ (twice >>> 16)
}
