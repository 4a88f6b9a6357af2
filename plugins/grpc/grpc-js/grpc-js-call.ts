import { constants } from 'node:http2'
import { Metadata } from '@grpc/grpc-js'
import type { Reservation } from '../../../src/kernel/index.js'
import {
  type CallListener,
  type CallMetadata,
  contentErasedError,
  ERROR_CODE_TRAILER,
  type GrpcMethod,
  type OversizeReader,
  type TransportCall
} from '../../../src/wire/grpc/index.js'
import { MessageDeframer, type MessageSink, mayBeNodeJsClient } from '../../../src/wire/http2/index.js'
import { type GrpcStatus, unauthenticatedOwner } from '../../../src/wire/index.js'
import type { TransportOptions } from '../transport.js'
import type { RawCall } from './internals.js'
import { MessageWriter } from './message-writer.js'
import { afterRoundTrip } from './round-trips.js'

/** Estimated memory of an open call in grpc-js and Node.js, excluding its headers. */
const CALL_BYTES = 8 * 1024
/** With the HTTP/2 default of 64 KiB, a 2 ms round trip would cap a stream at 32 MB/s. */
export const STREAM_WINDOW_BYTES = 512 * 1024
/** A paused call keeps reading until the deframer holds this much, so that a short pause is not charged for a whole window. */
const HELD_BYTES_MAX = 128 * 1024

/** A grpc-js call that reads and writes its messages directly on the HTTP/2 stream. */
export class GrpcJsCall implements TransportCall, MessageSink {
  readonly metadata: CallMetadata
  /** Captured up front, because grpc-js knows the address only while the connection is open. */
  readonly peer: string
  readonly memory: Reservation
  readonly #deframer: MessageDeframer
  readonly #writer: MessageWriter
  #listener: CallListener | undefined
  #kind: GrpcMethod['kind'] = 'unary'
  #hasEnded = false
  #isStreamPaused = false
  #hasResponded = false

  constructor(
    private readonly call: RawCall,
    headers: Metadata,
    options: TransportOptions
  ) {
    this.metadata = new HeaderView(headers)
    this.peer = call.getPeer()
    this.memory = options.memory.reserve(unauthenticatedOwner(this.peer))
    this.memory.charge(CALL_BYTES + headerBytes(headers))
    if (call.stream.destroyed) this.memory.close()
    else call.stream.once('close', () => this.memory.close())
    this.#deframer = new MessageDeframer(this, options, call.incomingEncoding, this.memory)
    this.#writer = new MessageWriter(call.stream, {
      memory: this.memory,
      bufferedBytesMax: options.streamBufferBytes,
      onDrain: () => this.#listener?.onDrain()
    })
  }

  get isAborted(): boolean {
    return this.call.stream.destroyed || this.call.stream.closed
  }

  get unsentBytes(): number {
    return this.#writer.unsentBytes
  }

  start(listener: CallListener, kind: GrpcMethod['kind'], messageBytesMax?: number): void {
    const { stream } = this.call
    this.#listener = listener
    this.#kind = kind
    if (messageBytesMax !== undefined) this.#deframer.limit(messageBytesMax)
    stream.on('data', (chunk: Buffer) => this.#deframer.push(chunk, 0, chunk.length))
    stream.on('end', () => {
      this.#hasEnded = true
      this.#deframer.end()
    })
    stream.resume()
  }

  pause(isUnauthenticated?: boolean): void {
    this.#deframer.pause(isUnauthenticated)
  }

  resume(): void {
    this.#deframer.resume()
  }

  write(message: Buffer): boolean {
    this.#respond()
    return this.#writer.write(message)
  }

  finish(code: GrpcStatus, details: string, errorCode?: string): void {
    this.#writer.flush()
    this.#close()
    const metadata = new Metadata()
    if (errorCode !== undefined) metadata.set(ERROR_CODE_TRAILER, errorCode)
    this.call.sendStatus({ code, details, metadata })
  }

  evict(): void {
    if (this.unsentBytes > 0) this.call.stream.destroy()
  }

  whileHolding(): Iterable<void> {
    return this.#writer.whileQueued()
  }

  /** Resets the stream, because Node.js would send a status only after the data that it has queued. */
  discard(): void {
    this.call.stream.destroy(contentErasedError())
  }

  /** Called by grpc-js when the stream is reset, the connection is lost, the deadline expires or the status has been sent. */
  onTransportClosed(): void {
    const listener = this.#listener
    this.#resetIfStillOpen()
    this.#close()
    listener?.onAbort()
  }

  onMessage(message: Buffer): void {
    this.#listener?.onMessage(message)
  }

  /**
   * Handles the stream's `end` event, which is not always a real half-close:
   * - Node.js also emits it when a client disappears, so the stream must still be open in the next event loop iteration.
   * - A Node.js client half-closes a cancelled call before resetting it. If the call has a request stream, the server first waits
   *   one round trip for a possible reset.
   */
  onComplete(): void {
    const end = () => {
      if (!this.isAborted) this.#listener?.onEnd()
    }
    if (this.#kind === 'unary') end()
    else if (this.#kind !== 'serverStream' && mayBeNodeJsClient(this.metadata.get('user-agent')))
      afterRoundTrip(this.call.stream.session, end)
    else setImmediate(end)
  }

  onOversize(error: Error): OversizeReader | undefined {
    return this.#listener?.onOversize?.(error)
  }

  onError(error: Error): void {
    // A lost connection can end a stream in the middle of a message. In that case `onTransportClosed` follows.
    if (!this.isAborted) this.#listener?.onError(error)
  }

  /** Node.js buffers the input of a paused stream without any event, so the call is charged for its whole window meanwhile. */
  onHeld(bytes: number): void {
    const isFull = bytes >= HELD_BYTES_MAX
    if (isFull === this.#isStreamPaused) return
    this.#isStreamPaused = isFull
    this.memory.charge(isFull ? STREAM_WINDOW_BYTES : -STREAM_WINDOW_BYTES)
    if (isFull) this.call.stream.pause()
    else this.call.stream.resume()
  }

  #respond(): void {
    if (this.#hasResponded) return
    this.#hasResponded = true
    this.call.sendMetadata(new Metadata())
  }

  /** Discards the remaining input, so that it does not exhaust the connection's flow-control window. */
  #close(): void {
    this.#listener = undefined
    this.#deframer.close()
    this.call.stream.resume()
  }

  /** Resets the stream once the status is sent, because a client that never half-closes would keep it open (RFC 9113 §8.1). */
  #resetIfStillOpen(): void {
    const { stream } = this.call
    if (this.#hasEnded || stream.closed) return
    // Defer the reset. If it overtook the trailers, the client would never see the status.
    setImmediate(() => {
      if (!stream.closed) stream.close(constants.NGHTTP2_NO_ERROR)
    })
  }
}

function headerBytes(headers: Metadata): number {
  let bytes = 0
  for (const [name, values] of Object.entries(headers.toJSON()))
    for (const { length } of values) bytes += name.length + length
  return bytes
}

class HeaderView implements CallMetadata {
  constructor(private readonly headers: Metadata) {}

  get(name: string): string | undefined {
    const [first] = this.headers.get(name)
    return typeof first === 'string' ? first : undefined
  }
}
