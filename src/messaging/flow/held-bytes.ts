const SMALL_BYTES = 16 * 1024
/** The part of the limit that large messages may fill. The rest is kept for small ones, which most applications depend on. */
const LARGE_SHARE = 0.75

/** Limits the bytes of the messages of one kind that are in progress on this node. A limit on their number does not bound memory. */
export class HeldBytes {
  readonly #byHolder = new Map<object, number>()
  #bytes = 0

  constructor(private readonly bytesMax: number) {}

  get bytes(): number {
    return this.#bytes
  }

  /** If nothing is held, a message of any size has room. */
  hasRoom(bytes: number): boolean {
    return this.#bytes === 0 || this.#bytes + bytes <= this.bytesMax * (bytes > SMALL_BYTES ? LARGE_SHARE : 1)
  }

  /** Counts these bytes, beside those that `holder` has already, until `release`. */
  hold(holder: object, bytes: number): void {
    this.#byHolder.set(holder, (this.#byHolder.get(holder) ?? 0) + bytes)
    this.#bytes += bytes
  }

  release(holder: object): void {
    this.#bytes -= this.#byHolder.get(holder) ?? 0
    this.#byHolder.delete(holder)
  }

  /** The text for the sender of a message that has no room. */
  refusal(name: string): string {
    return `Messages in progress take ${this.#bytes} bytes on this server, and there is no room for more (myelin.messaging.held-bytes-max). Send ${name} again later.`
  }
}
