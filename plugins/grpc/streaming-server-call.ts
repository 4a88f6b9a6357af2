import {
  MESSAGE_PREFIX_BYTES,
  type MessageBatch,
  type OversizeReader,
  type StreamCall,
  type StreamListener,
  type StreamMethod,
  streamClosedError,
  writeBatch
} from '../../src/wire/grpc/index.js'
import type { TransportCall } from '../../src/wire/http2/index.js'
import { admit, GrpcStatus, retainableSlice, ServerError, SlicePacker } from '../../src/wire/index.js'
import type { MethodCounters } from './method-table.js'
import { messageCountError, ServerCallBase, type ServerCallOptions } from './server-call-base.js'

/** A client-streaming, server-streaming or bidirectional call. */
export class StreamingServerCall extends ServerCallBase implements StreamCall {
  readonly #method: StreamMethod
  #listener: StreamListener | undefined
  #packer: SlicePacker | undefined
  #received = 0
  #isHalfClosed = false

  constructor(
    call: TransportCall,
    method: StreamMethod,
    counters: MethodCounters,
    options: ServerCallOptions
  ) {
    super(call, method, counters, options)
    this.#method = method
  }

  protected override onAdmitted(): void {
    this.#listener = this.#method.open(this)
  }

  onMessage(message: Buffer): void {
    this.counters.messagesReceived++
    this.counters.bytesReceived += message.length
    this.#received++
    if (this.#received > 1 && this.#method.kind === 'serverStream') {
      this.abort(messageCountError('more than one'))
      return
    }
    try {
      if (this.#method.kind === 'serverStream' && !this.#method.chargesRequest)
        admit(this.memory, message.length)
      this.#listener?.onMessage(this.#retainable(message))
    } catch (error) {
      this.abort(error)
    }
  }

  onOversize(error: Error): OversizeReader | undefined {
    try {
      return this.#listener?.onOversize?.(error)
    } catch (refusal) {
      this.abort(refusal)
      return undefined
    }
  }

  onEnd(): void {
    if (this.isEnded || this.cancelled) return
    this.#isHalfClosed = true
    if (this.#received === 0 && this.#method.kind === 'serverStream') this.abort(messageCountError('none'))
    else this.guarded(() => this.#listener?.onHalfClose())
  }

  onDrain(): void {
    if (!this.isEnded && !this.cancelled) this.guarded(() => this.#listener?.onDrain?.())
  }

  write(message: Buffer): boolean {
    if (this.isEnded || this.cancelled) return true
    this.counters.messagesSent++
    this.counters.bytesSent += message.length
    return this.call.write(message)
  }

  writeBatch(batch: MessageBatch): boolean {
    if (this.isEnded || this.cancelled || batch.count === 0) return true
    this.counters.messagesSent += batch.count
    this.counters.bytesSent += batch.bytes.length - batch.count * MESSAGE_PREFIX_BYTES
    return writeBatch(this.call, batch)
  }

  get unsentBytes(): number | undefined {
    return this.call.unsentBytes
  }

  /** Enforces `StreamMethod.isEndless`. Every call passes through here, on both transports, even if an older node is serving it. */
  end(): void {
    const { kind, isEndless, mayComplete } = this.#method
    // The client of a server stream half-closes with its request, which says nothing about when the responses should end.
    const isRequested = this.#isHalfClosed && kind !== 'serverStream'
    if (isEndless && !mayComplete && !isRequested) this.fail(streamClosedError())
    else this.finish(GrpcStatus.OK, 'OK')
  }

  pause(): void {
    this.isPaused = true
    this.call.pause()
  }

  resume(): void {
    this.isPaused = false
    // Do not resume during `open`. Messages may have been buffered during authentication, and there is no listener for them yet.
    if (this.#listener !== undefined) this.call.resume()
    else queueMicrotask(() => this.isPaused || this.call.resume())
  }

  /** A client stream commits at its half-close, and aborting the call does not undo that. A refusal would imply that nothing was stored. */
  protected override interrupt(error: ServerError): void {
    const isCommitting = this.#isHalfClosed && this.#method.kind === 'clientStream'
    const message = `Outcome unknown: the call was interrupted while it was being committed. ${error.message}`
    this.abort(isCommitting ? new ServerError('AXONIQ-10003', message) : error)
  }

  protected override release(): boolean {
    this.#listener?.onCancel()
    this.#listener = undefined
    return false
  }

  /** A service may retain the message that opens a call, and all messages of a client stream. The others are rarely worth a copy. */
  #retainable(message: Buffer): Buffer {
    if (this.#received === 1) return retainableSlice(message)
    if (this.#method.kind !== 'clientStream') return message
    this.#packer ??= new SlicePacker(this.memory)
    return this.#packer.pack(message)
  }
}
