export const SHREDDED = 'shredded'

/** An unwrapped key, or its tombstone. */
export type FoundKey = Buffer | typeof SHREDDED

/** The cached keys of one context, by id. */
export interface CachedKeys {
  get(id: string): FoundKey | undefined
  set(id: string, key: FoundKey): void
}

/** An id and a key as strings, and their slot in a map. */
export const ENTRY_BYTES = 160
/** Room for 100,000 subjects. */
const BYTES_MAX = 16 * 1024 * 1024

/** Keeps unwrapped keys for all contexts of a node. When it is full, the context with the most keys loses them all. */
export class KeyCache {
  /** The keys are latin1 strings, because a buffer takes several times the memory, and slows down every garbage collection. */
  readonly #sections = new Set<Map<string, string>>()
  #bytes = 0

  constructor(private readonly bytesMax = BYTES_MAX) {}

  get bytes(): number {
    return this.#bytes
  }

  /** Returns an empty section of the cache. Once `signal` is aborted, it is empty for good. */
  open(signal: AbortSignal): CachedKeys {
    const section = new Map<string, string>()
    if (!signal.aborted) this.#sections.add(section)
    signal.addEventListener('abort', () => {
      this.#clear(section)
      this.#sections.delete(section)
    })
    return {
      get(id) {
        const key = section.get(id)
        return key === undefined || key === SHREDDED ? key : Buffer.from(key, 'latin1')
      },
      set: (id, key) => {
        if (!this.#sections.has(section) || section.has(id)) return
        if (this.#bytes + ENTRY_BYTES > this.bytesMax)
          this.#clear(this.#sections.values().reduce((a, b) => (a.size >= b.size ? a : b)))
        // The id is copied, because it may be a slice that keeps a whole payload in memory.
        section.set(Buffer.from(id).toString(), key === SHREDDED ? key : key.toString('latin1'))
        this.#bytes += ENTRY_BYTES
      }
    }
  }

  #clear(section: Map<string, string>): void {
    this.#bytes -= ENTRY_BYTES * section.size
    section.clear()
  }
}
