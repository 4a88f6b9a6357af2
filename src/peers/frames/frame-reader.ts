import { MalformedFrameError } from './byte-reader.js'
import { FRAME_BYTES_MAX } from './frame.js'

const LENGTH_BYTES = 4
/** Allowance for the framing around a maximum-size state transfer chunk. */
const OVERHEAD_BYTES = 1024

/** Splits a connection's byte stream into frames, each of which has a four-byte length prefix. */
export class FrameReader {
  #length = 0
  #lengthBytes = 0
  /** Buffer for a partially received frame. */
  #partial: Buffer | undefined
  #filled = 0

  /** `onFrame` receives each frame as the range [`start`, `end`) of `bytes`. */
  constructor(private readonly onFrame: (bytes: Buffer, start: number, end: number) => void) {}

  /** Consumes input. A frame that lies entirely within `bytes` is not copied. Throws `MalformedFrameError`. */
  read(bytes: Buffer): void {
    let at = 0
    while (at < bytes.length) {
      if (this.#partial !== undefined) {
        const copied = bytes.copy(this.#partial, this.#filled, at)
        this.#filled += copied
        at += copied
        if (this.#filled < this.#partial.length) return
        const frame = this.#partial
        this.#partial = undefined
        this.onFrame(frame, 0, frame.length)
        continue
      }
      this.#length = this.#length * 256 + bytes[at++]!
      if (++this.#lengthBytes < LENGTH_BYTES) continue
      const length = this.#takeLength()
      if (bytes.length - at >= length) {
        at += length
        this.onFrame(bytes, at - length, at)
      } else {
        // The buffer is neither zero-filled nor pooled, so its pages use no physical memory until they are written.
        this.#partial = Buffer.allocUnsafeSlow(length)
        this.#filled = 0
      }
    }
  }

  #takeLength(): number {
    const length = this.#length
    this.#length = 0
    this.#lengthBytes = 0
    if (isTls(length))
      throw new MalformedFrameError(
        'the peer uses TLS but this node does not. Set axoniq.axonserver.ssl.enabled to the same value on all nodes',
        0
      )
    if (length > FRAME_BYTES_MAX + OVERHEAD_BYTES)
      throw new MalformedFrameError(
        `a frame of ${length} bytes is too long; the sender is not a cluster node`,
        0
      )
    return length
  }
}

/** Returns whether the four bytes are a TLS handshake or alert header (RFC 8446 §5.1). As a length, they would exceed any valid frame. */
function isTls(length: number): boolean {
  const start = Math.floor(length / 0x10000)
  return start === 0x1603 || start === 0x1503
}

/** Encodes the four-byte length prefix of a frame. */
export function lengthPrefix(frame: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(LENGTH_BYTES)
  bytes.writeUInt32BE(frame.length)
  return bytes
}
