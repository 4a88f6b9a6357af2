import type { Socket } from 'node:net'
import { FRAME_HEADER_BYTES } from '../../src/wire/http2/protocol.js'

const SLAB_BYTES = 128 * 1024

/** Collects the frames that are produced in one tick, and sends them in one write. */
export class FrameOutput {
  /** The buffer that the offset from `frame` refers to. */
  bytes = Buffer.allocUnsafe(1024)
  #from = 0
  #to = 0
  #isScheduled = false

  constructor(private readonly socket: Socket) {}

  /** Appends a frame header, and returns the offset in `bytes` at which the caller must write `length` bytes of payload. */
  frame(type: number, flags: number, streamId: number, length: number): number {
    if (this.#to + FRAME_HEADER_BYTES + length > this.bytes.length) this.#replaceSlab(length)
    const { bytes } = this
    const at = this.#to
    bytes.writeUInt32BE(length * 256 + type, at)
    bytes[at + 4] = flags
    bytes.writeUInt32BE(streamId, at + 5)
    this.#to += FRAME_HEADER_BYTES + length
    if (!this.#isScheduled) process.nextTick(this.#flush)
    this.#isScheduled = true
    return at + FRAME_HEADER_BYTES
  }

  write(type: number, flags: number, streamId: number, payload: Uint8Array): void {
    const at = this.frame(type, flags, streamId, payload.length)
    this.bytes.set(payload, at)
  }

  writeInteger(type: number, streamId: number, value: number): void {
    const at = this.frame(type, 0, streamId, 4)
    this.bytes.writeUInt32BE(value, at)
  }

  readonly #flush = () => {
    this.#isScheduled = false
    this.socket.write(this.bytes.subarray(this.#from, this.#to))
    this.#from = this.#to
  }

  /** The socket may still refer to the old slab, so it is never reused. */
  #replaceSlab(length: number): void {
    const unsent = this.bytes.subarray(this.#from, this.#to)
    this.bytes = Buffer.allocUnsafe(Math.max(SLAB_BYTES, 2 * (unsent.length + FRAME_HEADER_BYTES + length)))
    this.bytes.set(unsent)
    this.#from = 0
    this.#to = unsent.length
  }
}
