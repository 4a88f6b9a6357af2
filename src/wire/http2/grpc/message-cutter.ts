import { GrpcStatus } from '../../grpc-status.js'
import type { AwaitedBytes } from './awaited-bytes.js'
import { CallFault } from './call-fault.js'
import { decompress } from './decompress.js'

/** Receives the messages of a MessageCutter. Nothing follows `onWhole` or `onFault`. */
export interface MessageSink {
  onMessage(message: Buffer): void
  /** All messages have been delivered, and no more will come. */
  onWhole(): void
  onFault(fault: CallFault): void
}

export interface CutterOptions {
  readonly messageBytesMax: number
  /** Counts the bytes of unfinished messages, together with those of other calls. */
  readonly awaited?: AwaitedBytes | undefined
}

const PREFIX_BYTES = 5
const COMPRESSED_FLAG = 1
/** Small parts are joined in one buffer up to this size: a Buffer object for each would take hundreds of bytes. */
const JOINED_BYTES_MAX = 8 * 1024

/** Cuts the bytes of a caller into messages, which are views of these bytes. While paused, it stores what arrives. */
export class MessageCutter {
  /** The beginning of a message, or all bytes that arrived during a pause. */
  readonly #chunks: Buffer[] = []
  /** The buffer of the last chunk if that was joined from several parts. It may have free space at the end. */
  #joined: Buffer | undefined
  #bufferedBytes = 0
  /** How many of the buffered bytes are counted in `awaited`. */
  #countedBytes = 0
  #neededBytes = PREFIX_BYTES
  #isPaused = false
  #isStranger = false
  #hasEnded = false
  #isDone = false
  #isDelivering = false
  #messageBytesMax: number

  constructor(
    private readonly sink: MessageSink,
    private readonly options: CutterOptions,
    /** Header `grpc-encoding`. */
    private readonly encoding: string
  ) {
    this.#messageBytesMax = options.messageBytesMax
  }

  /** Lowers the size that a message may have. */
  limit(bytesMax: number): void {
    this.#messageBytesMax = Math.min(this.#messageBytesMax, bytesMax)
  }

  /** Bytes that wait because of a pause. */
  get heldBytes(): number {
    return this.#isPaused ? this.#bufferedBytes : 0
  }

  /** Takes what `bytes` has between `from` and `to`. */
  take(bytes: Buffer, from: number, to: number): void {
    if (this.#isDone) return
    let at = from
    if (this.#bufferedBytes === 0 && !this.#isPaused && !this.#isDelivering) {
      this.#isDelivering = true
      try {
        at = this.#cut(bytes, from, to)
      } finally {
        this.#isDelivering = false
      }
      if (at === to || this.#isDone) return
    }
    this.#keep(bytes, at, to)
    this.#bufferedBytes += to - at
    this.#deliver()
  }

  /** The caller will send no more. */
  end(): void {
    this.#hasEnded = true
    this.#deliver()
  }

  /** See `TransportCall.pause`. */
  pause(isStranger = false): void {
    this.#isStranger = isStranger
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#deliver()
  }

  /** Drops the stored bytes, and all that arrive from now on. */
  close(): void {
    if (this.#isDone) return
    this.#isDone = true
    this.#chunks.length = 0
    this.#joined = undefined
    this.#bufferedBytes = 0
    this.#count()
  }

  #keep(bytes: Buffer, from: number, to: number): void {
    const chunks = this.#chunks
    const last = chunks.at(-1)
    const length = (last?.length ?? 0) + to - from
    if (last === undefined || length > JOINED_BYTES_MAX) {
      chunks.push(keepable(bytes, from, to))
      return
    }
    let joined = this.#joined
    let start = last.byteOffset
    if (joined?.buffer !== last.buffer || start + length > joined.length) {
      joined = Buffer.allocUnsafeSlow(length * 2)
      start = 0
      last.copy(joined)
      this.#joined = joined
    }
    bytes.copy(joined, start + last.length, from, to)
    chunks[chunks.length - 1] = joined.subarray(start, start + length)
  }

  /** A client that adds to an unfinished message beyond the limit is refused. Paused data is limited by the flow-control window. */
  #count(): void {
    const { awaited } = this.options
    const change = this.#bufferedBytes - this.#countedBytes
    if (awaited === undefined || change === 0) return
    this.#countedBytes = this.#bufferedBytes
    awaited.change(change)
    if (change > 0 && awaited.isOver && (!this.#isPaused || this.#isStranger))
      this.#fail(tooManyAwaited(awaited))
  }

  /** Stops counting the bytes of a message that is complete. Its receiver may count them again. */
  #letGo(bytes: number): void {
    const counted = Math.min(bytes, this.#countedBytes)
    this.#countedBytes -= counted
    this.options.awaited?.change(-counted)
  }

  /** Not reentrant: if a sink calls `resume` while it receives a message, the outer call delivers the next ones. */
  #deliver(): void {
    if (this.#isDelivering) return
    this.#isDelivering = true
    try {
      this.#deliverMessages()
    } finally {
      this.#isDelivering = false
    }
    this.#count()
    if (this.#hasEnded && !this.#isPaused && !this.#isDone) this.#finish()
  }

  #deliverMessages(): void {
    while (!this.#isPaused && !this.#isDone && this.#bufferedBytes >= this.#neededBytes) {
      const bytes = this.#front()
      this.#letGo(this.#neededBytes)
      const end = this.#cut(bytes, 0, bytes.length)
      if (this.#isDone) return
      this.#bufferedBytes -= end
      if (end === bytes.length) this.#chunks.shift()
      else this.#chunks[0] = bytes.subarray(end)
    }
    if (this.#chunks.length === 0) this.#joined = undefined
  }

  /** The next message, or its prefix, in one buffer. Bytes are copied only if they are spread over several chunks. */
  #front(): Buffer {
    const first = this.#chunks[0]!
    if (first.length >= this.#neededBytes) return first
    const joined = Buffer.allocUnsafeSlow(this.#neededBytes)
    for (let length = 0; length < joined.length; ) {
      const chunk = this.#chunks[0]!
      const copied = chunk.copy(joined, length)
      length += copied
      if (copied === chunk.length) this.#chunks.shift()
      else this.#chunks[0] = chunk.subarray(copied)
    }
    this.#chunks.unshift(joined)
    return joined
  }

  /** Delivers the whole messages in `bytes`; returns where the rest begins. */
  #cut(bytes: Buffer, from: number, to: number): number {
    let offset = from
    this.#neededBytes = PREFIX_BYTES
    while (!this.#isPaused && !this.#isDone && to - offset >= PREFIX_BYTES) {
      const length = bytes.readUInt32BE(offset + 1)
      if (length > this.#messageBytesMax) {
        this.#fail(this.#tooLarge(length))
        return offset
      }
      const end = offset + PREFIX_BYTES + length
      if (end > to) {
        this.#neededBytes = PREFIX_BYTES + length
        return offset
      }
      this.#pass(bytes[offset]!, bytes.subarray(offset + PREFIX_BYTES, end))
      offset = end
    }
    return offset
  }

  #pass(flag: number, body: Buffer): void {
    let message = body
    try {
      if (flag === COMPRESSED_FLAG) message = decompress(body, this.encoding, this.#messageBytesMax)
      else if (flag !== 0)
        throw new CallFault(GrpcStatus.INTERNAL, `A message has the flag ${flag}, which gRPC does not know`)
    } catch (error) {
      if (!(error instanceof CallFault)) throw error
      this.#fail(error)
      return
    }
    this.sink.onMessage(message)
  }

  #finish(): void {
    const isWhole = this.#bufferedBytes === 0
    this.close()
    if (isWhole) this.sink.onWhole()
    else this.sink.onFault(new CallFault(GrpcStatus.INTERNAL, 'The stream ended in the middle of a message'))
  }

  #tooLarge(length: number): CallFault {
    const advice =
      this.#messageBytesMax < this.options.messageBytesMax
        ? ' for this method'
        : '; raise axoniq.axonserver.max-message-size to allow it'
    return new CallFault(
      GrpcStatus.RESOURCE_EXHAUSTED,
      `A message has ${length} bytes, more than the ${this.#messageBytesMax} that are allowed${advice}`
    )
  }

  #fail(fault: CallFault): void {
    this.close()
    this.sink.onFault(fault)
  }
}

/** Views of buffers up to this size are kept: a copy would save too little memory. */
const SMALL_BUFFER_BYTES = 4096

/** The bytes in a form that may be kept for long. A small part of a large buffer is copied: a view would keep the whole buffer. */
export function keepable(bytes: Buffer, from = 0, to = bytes.length): Buffer {
  const { byteLength } = bytes.buffer
  if (byteLength <= SMALL_BUFFER_BYTES || (to - from) * 4 >= byteLength) return bytes.subarray(from, to)
  // `allocUnsafe` puts small buffers into a shared pool of 8 KiB, which is much cheaper than separate ones.
  const copy = Buffer.allocUnsafe(to - from)
  bytes.copy(copy, 0, from, to)
  return copy
}

export function tooManyAwaited({ allBytes }: AwaitedBytes): CallFault {
  return new CallFault(
    GrpcStatus.RESOURCE_EXHAUSTED,
    `The server holds ${allBytes} bytes of unfinished messages, which is its limit; send the message again later`
  )
}
