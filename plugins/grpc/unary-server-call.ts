import type { UnaryCall, UnaryMethod } from '../../src/wire/grpc/index.js'
import type { TransportCall } from '../../src/wire/http2/index.js'
import { GrpcStatus, overloadError, retainableSlice } from '../../src/wire/index.js'
import type { MethodCounters } from './method-table.js'
import { messageCountError, ServerCallBase, type ServerCallOptions } from './server-call-base.js'

/** A unary call. The request is passed to the service when the client half-closes. */
export class UnaryServerCall extends ServerCallBase implements UnaryCall {
  readonly #method: UnaryMethod
  #request: Buffer | undefined
  #cancelListener: (() => void) | undefined
  /** Whether the service has received the request and not yet responded. */
  #isHandling = false

  constructor(
    call: TransportCall,
    method: UnaryMethod,
    counters: MethodCounters,
    options: ServerCallOptions
  ) {
    super(call, method, counters, options)
    this.#method = method
  }

  protected override onAdmitted(): void {}

  onMessage(message: Buffer): void {
    this.counters.messagesReceived++
    this.counters.bytesReceived += message.length
    if (this.#request === undefined) this.#hold(message)
    else this.fail(messageCountError('more than one'))
  }

  onEnd(): void {
    const request = this.#request
    this.#releaseRequest()
    if (this.isEnded || this.cancelled) return
    // The caller was authorized when the request arrived, so it gets the result even if its rights are revoked now.
    this.unwatchRights()
    if (request === undefined) this.fail(messageCountError('none'))
    else this.#handle(request)
  }

  onDrain(): void {}

  reply(message: Buffer): void {
    this.#isHandling = false
    if (this.isEnded) {
      this.call.release()
      return
    }
    const { call, counters } = this
    if (!this.cancelled) {
      counters.messagesSent++
      counters.bytesSent += message.length
      call.write(message)
    }
    this.finish(GrpcStatus.OK, 'OK')
  }

  override fail(error: unknown): void {
    this.#isHandling = false
    if (this.isEnded) this.call.release()
    else super.fail(error)
  }

  onCancel(listener: () => void): void {
    if (this.cancelled) listener()
    else this.#cancelListener = listener
  }

  protected override finish(status: GrpcStatus, description: string, errorCode?: string): void {
    this.#releaseRequest()
    super.finish(status, description, errorCode)
  }

  /** Returns true if the handler is running and has no cancel listener. Such a handler keeps working until it has a response. */
  protected override release(): boolean {
    this.#releaseRequest()
    const listener = this.#cancelListener
    this.#cancelListener = undefined
    listener?.()
    return listener === undefined && this.#isHandling
  }

  /** Runs the handler, so that an exception fails only this call. */
  #handle(request: Buffer): void {
    this.#isHandling = true
    try {
      this.#method.handle(request, this)
    } catch (error) {
      this.abort(error)
    }
  }

  /** Buffers the request until the half-close arrives. */
  #hold(request: Buffer): void {
    if (this.memory.tryCharge(request.length)) this.#request = retainableSlice(request)
    else this.fail(overloadError(this.memory, request.length))
  }

  #releaseRequest(): void {
    if (this.#request !== undefined) this.memory.release(this.#request.length)
    this.#request = undefined
  }
}
