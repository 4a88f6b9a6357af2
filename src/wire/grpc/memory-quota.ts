const GUARANTEED_BYTES_MAX = 64 * 1024

/**
 * A memory limit shared by all callers. Each caller is guaranteed a small allowance even when the limit is reached. A client that never
 * ends its calls therefore cannot starve the others.
 */
export class MemoryQuota {
  #usedBytes = 0
  readonly #held = new Map<string, number>()
  readonly #guaranteedBytes: number

  constructor(readonly bytesMax: number) {
    this.#guaranteedBytes = Math.min(GUARANTEED_BYTES_MAX, bytesMax / 16)
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  /** Reserves bytes for a caller, or returns false if that would exceed the limit. If nothing is reserved yet, any size is accepted. */
  tryAcquire(caller: string, bytes: number): boolean {
    const isFull = this.#usedBytes > 0 && this.#usedBytes + bytes > this.bytesMax
    if (isFull && (this.#held.get(caller) ?? 0) + bytes > this.#guaranteedBytes) return false
    this.#change(caller, bytes)
    return true
  }

  release(caller: string, bytes: number): void {
    if (bytes > 0) this.#change(caller, -bytes)
  }

  #change(caller: string, bytes: number): void {
    this.#usedBytes += bytes
    const held = (this.#held.get(caller) ?? 0) + bytes
    if (held > 0) this.#held.set(caller, held)
    else this.#held.delete(caller)
  }
}
