import { gunzipSync, inflateSync } from 'node:zlib'
import { type Reservation, retainableSlice, type Scheduler, UNAUTHENTICATED } from '../../../kernel/index.js'
import { overloadError } from '../../admission.js'
import { GrpcStatusError, MESSAGE_PREFIX_BYTES, type OversizeReader } from '../../grpc/index.js'
import { GrpcStatus } from '../../grpc-status.js'

/** Receives the output of a `MessageDeframer`. No message follows `onComplete` or `onError`. */
export interface MessageSink {
  onMessage(message: Buffer): void
  /** Called when the stream has ended and all messages have been delivered. */
  onComplete(): void
  onError(error: Error): void
  /** Reports how many bytes are buffered because the deframer is paused or waits for its turn. Flow control must hold back further input. */
  onHeld?(bytes: number): void
  /** See `StreamListener.onOversize`. If there is no reader, `onError` follows. */
  onOversize?(error: Error): OversizeReader | undefined
}

export interface DeframerOptions {
  readonly messageBytesMax: number
  /** Decompression waits for its turn, because one read from a socket can expand a thousandfold. */
  readonly scheduler: Scheduler
}

const COMPRESSED_FLAG = 1
/** Small chunks are coalesced up to this size, because each Buffer object has hundreds of bytes of overhead. */
const JOINED_BYTES_MAX = 8 * 1024
/** Freeing this little is not worth a copy. */
const SLACK_BYTES_MAX = 1024
/** A call may always buffer this much, so that a long-lived stream does not fail because TCP happened to split a small message. */
const TOLERATED_BYTES = 16 * 1024

/**
 * Splits a request body into messages ("Length-Prefixed-Message" in gRPC over HTTP2). Where possible, a message is a view of the input
 * rather than a copy. Input is buffered while the deframer is paused or waits for its turn.
 */
export class MessageDeframer {
  /** The start of an incomplete message, or everything that arrived while paused. */
  readonly #chunks: Buffer[] = []
  /** Backing buffer of the last chunk, if that chunk was coalesced. It may have spare capacity at the end. */
  #joined: Buffer | undefined
  #bufferedBytes = 0
  /** Number of buffered bytes that are charged to `memory`. */
  #countedBytes = 0
  #neededBytes = MESSAGE_PREFIX_BYTES
  #isPaused = false
  /** Whether the next message is compressed, and waits for its turn. */
  #isDeferred = false
  #isUnauthenticated = false
  #hasEnded = false
  #isDone = false
  #isDelivering = false
  #messageBytesMax: number
  /** Set while a message that exceeds the limit is arriving. */
  #oversize: { readonly reader: OversizeReader; remainingBytes: number } | undefined

  constructor(
    private readonly sink: MessageSink,
    private readonly options: DeframerOptions,
    /** Value of the `grpc-encoding` header. */
    private readonly encoding: string,
    private readonly memory: Reservation
  ) {
    this.#messageBytesMax = options.messageBytesMax
  }

  /** Lowers the maximum message size. */
  limit(bytesMax: number): void {
    this.#messageBytesMax = Math.min(this.#messageBytesMax, bytesMax)
  }

  /** Consumes the range [`from`, `to`) of `bytes` and delivers any complete messages. */
  push(bytes: Buffer, from: number, to: number): void {
    if (this.#isDone) return
    let at = from
    if (this.#bufferedBytes === 0 && !this.#isPaused && !this.#isDelivering) {
      this.#isDelivering = true
      try {
        at = this.#deframe(bytes, from, to)
      } finally {
        this.#isDelivering = false
      }
      if (at === to || this.#isDone) return
    }
    this.#buffer(bytes, at, to)
    this.#bufferedBytes += to - at
    this.#deliver()
  }

  /** Signals the end of the input. */
  end(): void {
    this.#hasEnded = true
    this.#deliver()
  }

  /** Stops delivering messages until `resume`. See `TransportCall.pause`. */
  pause(isUnauthenticated = false): void {
    this.#isUnauthenticated = isUnauthenticated
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#deliver()
  }

  /** Discards the buffered bytes and all further input. */
  close(): void {
    if (this.#isDone) return
    this.#isDone = true
    // Setting the length calls into V8's runtime, and most calls have buffered nothing.
    if (this.#chunks.length > 0) this.#chunks.length = 0
    this.#joined = undefined
    this.#bufferedBytes = 0
    this.#chargeBuffered()
  }

  #buffer(bytes: Buffer, from: number, to: number): void {
    const chunks = this.#chunks
    const last = chunks.at(-1)
    const length = (last?.length ?? 0) + to - from
    if (last === undefined || length > JOINED_BYTES_MAX) {
      chunks.push(retainableSlice(bytes.subarray(from, to)))
      return
    }
    let joined = this.#joined
    let start = last.byteOffset
    if (joined?.buffer !== last.buffer || start + length > joined.length) {
      joined = Buffer.allocUnsafeSlow(Math.min(2 * length, JOINED_BYTES_MAX))
      start = 0
      last.copy(joined)
      this.#joined = joined
    }
    bytes.copy(joined, start + last.length, from, to)
    chunks[chunks.length - 1] = joined.subarray(start, start + length)
  }

  /**
   * Charges the buffered bytes, and fails the call with AXONIQ-1900 if they exceed a limit. An authenticated call that is paused or waits for
   * its turn is exempt, because flow control already bounds its buffer.
   */
  #chargeBuffered(): void {
    const { memory } = this
    const change = this.#bufferedBytes - this.#countedBytes
    this.#countedBytes = this.#bufferedBytes
    memory.charge(change)
    const isExempt =
      this.#bufferedBytes <= TOLERATED_BYTES ||
      (this.#isPaused && !this.#isUnauthenticated) ||
      (this.#isDeferred && memory.owner.context !== UNAUTHENTICATED)
    if (change > 0 && !isExempt && !memory.fits(0)) this.#fail(overloadError(memory))
  }

  /** Releases the bytes of a complete message. The sink may charge them again. */
  #releaseMessage(bytes: number): void {
    const counted = Math.min(bytes, this.#countedBytes)
    this.#countedBytes -= counted
    this.memory.release(counted)
  }

  /** Delivers buffered messages. Not reentrant: if the sink calls `resume` from `onMessage`, the outer invocation continues. */
  #deliver(): void {
    if (this.#isDelivering) return
    this.#isDelivering = true
    try {
      this.#deliverMessages()
    } finally {
      this.#isDelivering = false
    }
    this.#chargeBuffered()
    const isHeld = this.#isPaused || this.#isDeferred
    this.sink.onHeld?.(isHeld ? this.#bufferedBytes : 0)
    if (this.#hasEnded && !isHeld && !this.#isDone) this.#finish()
  }

  #deliverMessages(): void {
    while (
      !this.#isPaused &&
      !this.#isDeferred &&
      !this.#isDone &&
      this.#bufferedBytes >= this.#neededBytes
    ) {
      const bytes = this.#front()
      this.#releaseMessage(this.#neededBytes)
      const end = this.#deframe(bytes, 0, bytes.length)
      if (this.#isDone) return
      this.#bufferedBytes -= end
      if (end === bytes.length) this.#chunks.shift()
      else this.#chunks[0] = bytes.subarray(end)
    }
    this.#dropConsumedBuffers()
  }

  /** Only undelivered bytes are charged, so a few of them must not pin the buffers of earlier messages. */
  #dropConsumedBuffers(): void {
    const first = this.#chunks[0]
    if (first !== undefined && first.buffer.byteLength > 2 * first.length + SLACK_BYTES_MAX) {
      this.#chunks[0] = Buffer.allocUnsafeSlow(first.length)
      this.#chunks[0].set(first)
    }
    if (this.#joined?.buffer !== this.#chunks.at(-1)?.buffer) this.#joined = undefined
  }

  /** Returns the next message, or its prefix, as one buffer. Copies only if the bytes span several chunks. */
  #front(): Buffer {
    const first = this.#chunks[0]!
    if (first.length >= this.#neededBytes) return first
    const joined = Buffer.allocUnsafeSlow(this.#neededBytes)
    for (let length = 0; length < joined.length;) {
      const chunk = this.#chunks[0]!
      const copied = chunk.copy(joined, length)
      length += copied
      if (copied === chunk.length) this.#chunks.shift()
      else this.#chunks[0] = chunk.subarray(copied)
    }
    this.#chunks.unshift(joined)
    return joined
  }

  /** Delivers the complete messages in the range and returns the offset of the remainder. */
  #deframe(bytes: Buffer, from: number, to: number): number {
    let offset = from
    if (this.#oversize !== undefined) offset = this.#passOversize(bytes, offset, to)
    else this.#neededBytes = MESSAGE_PREFIX_BYTES
    while (!this.#isPaused && !this.#isDone && to - offset >= MESSAGE_PREFIX_BYTES) {
      const length = bytes.readUInt32BE(offset + 1)
      if (length > this.#messageBytesMax) {
        offset = this.#beginOversize(bytes, offset, to)
        continue
      }
      const end = offset + MESSAGE_PREFIX_BYTES + length
      if (end > to) {
        this.#neededBytes = MESSAGE_PREFIX_BYTES + length
        return offset
      }
      if (bytes[offset] === COMPRESSED_FLAG && this.options.scheduler.isSpent) {
        this.#defer()
        return offset
      }
      this.#emit(bytes[offset]!, bytes.subarray(offset + MESSAGE_PREFIX_BYTES, end))
      offset = end
    }
    return offset
  }

  /** Handles the prefix of a message that is too large: fails the call, unless the sink has a reader for it. Returns the next offset. */
  #beginOversize(bytes: Buffer, from: number, to: number): number {
    const remainingBytes = bytes.readUInt32BE(from + 1)
    const error = this.#tooLarge(remainingBytes)
    const reader = bytes[from] === 0 ? this.sink.onOversize?.(error) : undefined
    if (reader === undefined) {
      this.#fail(error)
      return from
    }
    this.#oversize = { reader, remainingBytes }
    return this.#passOversize(bytes, from + MESSAGE_PREFIX_BYTES, to)
  }

  #passOversize(bytes: Buffer, from: number, to: number): number {
    const oversize = this.#oversize!
    const end = Math.min(to, from + oversize.remainingBytes)
    oversize.reader.push(bytes.subarray(from, end))
    oversize.remainingBytes -= end - from
    this.#neededBytes = oversize.remainingBytes > 0 ? 1 : MESSAGE_PREFIX_BYTES
    if (oversize.remainingBytes > 0) return end
    this.#oversize = undefined
    oversize.reader.end()
    return end
  }

  #defer(): void {
    this.#isDeferred = true
    this.options.scheduler.enqueue(this.memory.owner, () => {
      this.#isDeferred = false
      this.#deliver()
    })
  }

  #emit(flag: number, body: Buffer): void {
    let message = body
    try {
      if (flag === COMPRESSED_FLAG) message = decompress(body, this.encoding, this.#messageBytesMax)
      else if (flag !== 0)
        throw new GrpcStatusError(GrpcStatus.INTERNAL, `The message has an invalid compressed flag: ${flag}`)
    } catch (error) {
      if (!(error instanceof GrpcStatusError)) throw error
      this.#fail(error)
      return
    }
    this.sink.onMessage(message)
  }

  #finish(): void {
    const isComplete = this.#bufferedBytes === 0 && this.#oversize === undefined
    this.close()
    if (isComplete) this.sink.onComplete()
    else
      this.sink.onError(
        new GrpcStatusError(GrpcStatus.INTERNAL, 'The stream ended in the middle of a message')
      )
  }

  #tooLarge(length: number): GrpcStatusError {
    const advice =
      this.#messageBytesMax < this.options.messageBytesMax
        ? ' for this method'
        : '; raise axoniq.axonserver.max-message-size to allow it'
    return new GrpcStatusError(
      GrpcStatus.RESOURCE_EXHAUSTED,
      `The message size of ${length} bytes exceeds the maximum of ${this.#messageBytesMax}${advice}`
    )
  }

  #fail(error: Error): void {
    this.close()
    this.sink.onError(error)
  }
}

const DECOMPRESSORS: Readonly<Record<string, typeof gunzipSync>> = { gzip: gunzipSync, deflate: inflateSync }

/** Decompresses a message. `bytesMax` guards against decompression bombs. Blocking is acceptable: no known client uses compression. */
function decompress(body: Buffer, encoding: string, bytesMax: number): Buffer {
  const decompressor = Object.hasOwn(DECOMPRESSORS, encoding) ? DECOMPRESSORS[encoding] : undefined
  if (decompressor === undefined) {
    throw new GrpcStatusError(GrpcStatus.UNIMPLEMENTED, `Message encoding "${encoding}" is not supported`)
  }
  try {
    return decompressor(body, { maxOutputLength: bytesMax })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE') {
      throw new GrpcStatusError(
        GrpcStatus.RESOURCE_EXHAUSTED,
        `The decompressed message exceeds ${bytesMax} bytes`
      )
    }
    throw new GrpcStatusError(GrpcStatus.INTERNAL, 'The message could not be decompressed')
  }
}
