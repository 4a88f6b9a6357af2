import type { StreamCall, StreamListener, StreamMethod } from '../../wire/grpc/index.js'
import { admit, retainableSlice } from '../../wire/index.js'
import { InboundCall, type InboundCallHeader, type InboundChannel } from './inbound-call.js'

export class InboundStreamCall extends InboundCall implements StreamCall {
  #listener: StreamListener | undefined

  constructor(
    channel: InboundChannel,
    head: InboundCallHeader,
    private readonly method: StreamMethod
  ) {
    super(channel, head)
  }

  protected get hasSingleResponse(): boolean {
    return this.method.kind === 'clientStream'
  }

  open(): void {
    this.guarded(() => {
      admit(this.memory)
      this.#listener = this.method.open(this)
    })
  }

  onMessage(message: Buffer): void {
    try {
      if (this.method.kind === 'serverStream' && !this.method.chargesRequest)
        admit(this.memory, message.length)
      this.#listener?.onMessage(retainableSlice(message))
    } catch (error) {
      this.abort(error)
    }
  }

  write(message: Buffer): boolean {
    return this.isEnded || this.sender.write(message)
  }

  get unsentBytes(): number {
    return this.channel.waitingBytes
  }

  end(): void {
    this.succeed()
  }

  pause(): void {
    this.receiver.pause()
  }

  resume(): void {
    this.receiver.resume()
  }

  onWritable(): void {
    this.guarded(() => this.#listener?.onDrain?.())
  }

  protected override onHalfClose(): void {
    this.#listener?.onHalfClose()
  }

  protected override release(): void {
    const listener = this.#listener
    this.#listener = undefined
    listener?.onCancel()
  }
}
