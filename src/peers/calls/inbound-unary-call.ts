import type { UnaryCall, UnaryMethod } from '../../wire/grpc/index.js'
import { GrpcStatus, retainableSlice, ServerError } from '../../wire/index.js'
import { InboundCall, type InboundCallHeader, type InboundChannel } from './inbound-call.js'

export class InboundUnaryCall extends InboundCall implements UnaryCall {
  protected readonly hasSingleResponse = true
  #request: Buffer | undefined
  #cancelListener: (() => void) | undefined

  constructor(
    channel: InboundChannel,
    head: InboundCallHeader,
    private readonly method: UnaryMethod
  ) {
    super(channel, head)
  }

  open(): void {}

  onMessage(message: Buffer): void {
    if (this.#request !== undefined) this.abort(messageCountError('more than one'))
    else {
      this.#request = retainableSlice(message)
      this.receiver.chargeBufferedBytes(message.length)
    }
  }

  onWritable(): void {}

  reply(message: Buffer): void {
    if (this.isEnded) return
    this.sender.write(message)
    this.succeed()
  }

  onCancel(listener: () => void): void {
    if (this.cancelled) listener()
    else this.#cancelListener = listener
  }

  protected override onHalfClose(): void {
    const request = this.#request
    this.#request = undefined
    if (request === undefined) this.fail(messageCountError('none'))
    else {
      this.receiver.chargeBufferedBytes(-request.length)
      this.method.handle(request, this)
    }
  }

  protected override release(): void {
    const listener = this.#cancelListener
    this.#cancelListener = undefined
    this.#request = undefined
    listener?.()
  }
}

function messageCountError(what: string): ServerError {
  return new ServerError('AXONIQ-0001', `The method expects one request message but received ${what}`, {
    status: GrpcStatus.INTERNAL
  })
}
