/** Length of the prefix of a gRPC message: a compression flag and a 32-bit length. */
export const PREFIX_BYTES = 5

/** Receives the message in the range [`from`, `to`) of `bytes`. The bytes are valid only during the call. */
export type MessageListener = (bytes: Buffer, from: number, to: number) => void

/** Splits the DATA frames of one response into messages. Only a message that spans frames is copied. */
export class MessageReader {
  #partial: Buffer | undefined
  #filled = 0

  constructor(private readonly listener: MessageListener) {}

  get isInsideMessage(): boolean {
    return this.#partial !== undefined
  }

  push(bytes: Buffer, from: number, to: number): void {
    let at = from
    while (at < to) {
      if (this.#partial !== undefined) {
        at += this.#fill(this.#partial, bytes, at, to)
        continue
      }
      const length = PREFIX_BYTES + (to - at < PREFIX_BYTES ? 0 : bytes.readUInt32BE(at + 1))
      if (at + length > to) this.#partial = Buffer.allocUnsafe(length)
      else {
        this.listener(bytes, at + PREFIX_BYTES, at + length)
        at += length
      }
    }
  }

  /** Continues an incomplete prefix or message, and returns the number of bytes consumed. */
  #fill(partial: Buffer, bytes: Buffer, from: number, to: number): number {
    const copied = bytes.copy(partial, this.#filled, from, to)
    this.#filled += copied
    if (this.#filled < partial.length) return copied
    const length = PREFIX_BYTES + partial.readUInt32BE(1)
    if (length > partial.length) this.#partial = Buffer.concat([partial], length)
    else {
      this.#partial = undefined
      this.#filled = 0
      this.listener(partial, PREFIX_BYTES, length)
    }
    return copied
  }
}
