import type { ServerHttp2Stream } from 'node:http2'
import type { Reservation } from '../../../src/kernel/index.js'
import { MESSAGE_PREFIX_BYTES } from '../../../src/wire/grpc/index.js'

export interface WriterOptions {
  /** Unsent bytes are charged to this. */
  readonly memory: Reservation
  /** Number of unsent bytes at which `write` returns false. */
  readonly bufferedBytesMax: number
  /** Called after `write` returned false, once the unsent bytes have dropped to half of the limit. */
  readonly onDrain: () => void
}

/** Sends messages to the client. Messages written in the same tick are batched, which is several times cheaper. */
export class MessageWriter {
  #batch: Buffer[] = []
  #batchBytes = 0
  #inFlightBytes = 0
  #sentBytes = 0
  #isBackpressured = false

  constructor(
    private readonly stream: ServerHttp2Stream,
    private readonly options: WriterOptions
  ) {}

  get unsentBytes(): number {
    return this.#batchBytes + this.#inFlightBytes
  }

  write(message: Buffer): boolean {
    const { memory, bufferedBytesMax } = this.options
    memory.charge(message.length + MESSAGE_PREFIX_BYTES)
    if (this.#batch.length === 0) process.nextTick(flush, this)
    this.#batch.push(message)
    this.#batchBytes += message.length + MESSAGE_PREFIX_BYTES
    if (this.unsentBytes < bufferedBytesMax && memory.fits(0)) return true
    this.#isBackpressured = true
    return false
  }

  /** Yields until the messages that have been written so far have been sent, or the stream has closed. */
  *whileQueued(): Iterable<void> {
    const endBytes = this.#sentBytes + this.unsentBytes
    while (this.#sentBytes < endBytes && !this.stream.destroyed) yield
  }

  flush(): void {
    const batch = this.#batch
    if (batch.length === 0) return
    const bytes = frame(batch, this.#batchBytes)
    this.#batch = []
    this.#batchBytes = 0
    if (this.stream.destroyed || this.stream.writableEnded) return
    this.#inFlightBytes += bytes.length
    this.stream.write(bytes, error => {
      if (!error) this.#onWritten(bytes.length)
    })
  }

  #onWritten(bytes: number): void {
    this.#inFlightBytes -= bytes
    this.#sentBytes += bytes
    this.options.memory.release(bytes)
    if (!this.#isBackpressured || this.unsentBytes > this.options.bufferedBytesMax / 2) return
    this.#isBackpressured = false
    this.options.onDrain()
  }
}

function flush(writer: MessageWriter): void {
  writer.flush()
}

/** Frames messages for gRPC: a compressed flag of 0, a four-byte length and the body ("Length-Prefixed-Message"). */
function frame(messages: readonly Buffer[], size: number): Buffer {
  const bytes = Buffer.allocUnsafe(size)
  let offset = 0
  for (const message of messages) {
    offset = bytes.writeUInt8(0, offset)
    offset = bytes.writeUInt32BE(message.length, offset)
    offset += message.copy(bytes, offset)
  }
  return bytes
}
