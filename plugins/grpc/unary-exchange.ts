import type { UnaryCall, UnaryMethod } from '../../src/wire/grpc/index.js'
import { type TransportCall, tooManyAwaited } from '../../src/wire/http2/index.js'
import { GrpcStatus } from '../../src/wire/index.js'
import { Exchange, type ExchangeOptions } from './exchange.js'
import type { MethodCounters } from './method-counters.js'

export class UnaryExchange extends Exchange implements UnaryCall {
  readonly #method: UnaryMethod
  #request: Buffer | undefined
  #cancelListener: (() => void) | undefined
  /** The service has the request, and has not answered. */
  #isAtWork = false

  constructor(call: TransportCall, method: UnaryMethod, counters: MethodCounters, options: ExchangeOptions) {
    super(call, method, counters, options)
    this.#method = method
  }

  protected override onAdmitted(): void {}

  onMessage(message: Buffer): void {
    this.counters.messagesReceived++
    this.counters.bytesReceived += message.length
    if (this.#request === undefined) this.#hold(message)
    else this.finish(GrpcStatus.INTERNAL, 'The method takes one message, and a second one came')
  }

  onEnd(): void {
    const request = this.#request
    this.#letGo()
    if (this.over || this.cancelled) return
    // The request has come while its caller had the right, so the caller learns the outcome.
    this.unwatchRights()
    if (request === undefined) this.finish(GrpcStatus.INTERNAL, 'The method takes one message, and none came')
    else this.#handle(request)
  }

  onDrain(): void {}

  reply(message: Buffer): void {
    this.#isAtWork = false
    if (this.over) {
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
    this.#isAtWork = false
    if (this.over) this.call.release()
    else super.fail(error)
  }

  onCancel(listener: () => void): void {
    if (this.cancelled) listener()
    else this.#cancelListener = listener
  }

  protected override finish(status: GrpcStatus, description: string, errorCode?: string): void {
    this.#letGo()
    super.finish(status, description, errorCode)
  }

  /** A handler without a cancel listener goes on until it has an answer. */
  protected override release(): boolean {
    this.#letGo()
    const listener = this.#cancelListener
    this.#cancelListener = undefined
    listener?.()
    return listener === undefined && this.#isAtWork
  }

  /** Runs the service's code. An error that it throws ends only this call. */
  #handle(request: Buffer): void {
    this.#isAtWork = true
    try {
      this.#method.handle(request, this)
    } catch (error) {
      this.abort(() => this.fail(error))
    }
  }

  /** Stores the request until the half-close arrives. */
  #hold(request: Buffer): void {
    const { awaited } = this.call
    this.#request = request
    awaited?.change(request.length)
    if (awaited?.isOver) this.fail(tooManyAwaited(awaited))
  }

  #letGo(): void {
    if (this.#request !== undefined) this.call.awaited?.change(-this.#request.length)
    this.#request = undefined
  }
}
