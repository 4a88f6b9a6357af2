const SURE_BYTES_MAX = 64 * 1024

/**
 * Limits the bytes that all callers hold together. Each caller may hold a few bytes even at the limit, so that one client that never
 * ends its calls cannot block the others.
 */
export class SharedBytes {
  #usedBytes = 0
  readonly #held = new Map<string, number>()
  readonly #sureBytes: number

  constructor(readonly bytesMax: number) {
    this.#sureBytes = Math.min(SURE_BYTES_MAX, bytesMax / 16)
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  /** False: the limit is reached, and nothing is taken. If nothing is held, any size is accepted. */
  take(caller: string, bytes: number): boolean {
    const isFull = this.#usedBytes > 0 && this.#usedBytes + bytes > this.bytesMax
    if (isFull && (this.#held.get(caller) ?? 0) + bytes > this.#sureBytes) return false
    this.#change(caller, bytes)
    return true
  }

  give(caller: string, bytes: number): void {
    if (bytes > 0) this.#change(caller, -bytes)
  }

  #change(caller: string, bytes: number): void {
    this.#usedBytes += bytes
    const held = (this.#held.get(caller) ?? 0) + bytes
    if (held > 0) this.#held.set(caller, held)
    else this.#held.delete(caller)
  }
}
