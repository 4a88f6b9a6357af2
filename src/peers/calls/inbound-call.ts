import { type Reservation, unlimitedReservation } from '../../kernel/index.js'
import type { CallMetadata, ServerCall } from '../../wire/grpc/index.js'
import { type CallRights, MalformedMessageError, ServerError } from '../../wire/index.js'
import type { CallChannel, ChannelCall } from './call-channel.js'
import { MessageReceiver } from './message-receiver.js'
import { MessageSender } from './message-sender.js'

/** What an inbound call needs from its channel. */
export interface InboundChannel extends CallChannel<InboundCall> {
  sendFailure(id: number, error: ServerError, isUnprocessed: boolean): void
  report(error: unknown, call: InboundCall): void
}

export interface InboundCallHeader {
  readonly id: number
  readonly path: string
  readonly context: string
  /** Decodes the rights of the client on whose behalf the peer is calling. This is done lazily, because most services never need them. */
  readonly readRights: () => CallRights
  /** Name of the calling node. */
  readonly peer: string
  /** Set if the peer has forwarded the call for a client, who is then charged for it. */
  readonly memory: Reservation | undefined
}

/** Estimated memory of an open call. */
const CALL_BYTES = 1024

/** A call from a peer. To a service, it looks the same as a call from a client. */
export abstract class InboundCall implements ServerCall, ChannelCall, CallMetadata {
  readonly path: string
  readonly context: string
  readonly peer: string
  readonly memory: Reservation
  readonly sender: MessageSender
  readonly receiver: MessageReceiver
  protected isEnded = false
  #isCancelled = false
  #rights: CallRights | undefined

  constructor(
    protected readonly channel: InboundChannel,
    protected readonly head: InboundCallHeader
  ) {
    this.path = head.path
    this.context = head.context
    this.peer = head.peer
    this.memory = head.memory ?? unlimitedReservation()
    this.memory.charge(CALL_BYTES)
    head.memory?.onEvict(reason => this.#overflow(reason))
    this.sender = new MessageSender(channel, head.id, this, head.memory)
    this.receiver = new MessageReceiver(channel, head.id, this, head.memory)
  }

  get metadata(): CallMetadata {
    return this
  }

  get(name: string): string | undefined {
    return name === 'axoniq-context' ? this.context : undefined
  }

  get rights(): CallRights {
    this.#rights ??= this.head.readRights()
    return this.#rights
  }

  get cancelled(): boolean {
    return this.#isCancelled
  }

  /** Whether the caller expects a single response rather than a stream. */
  protected abstract readonly hasSingleResponse: boolean
  abstract open(): void
  abstract onMessage(message: Buffer): void
  abstract onWritable(): void
  protected abstract onHalfClose(): void
  /** Notifies the service that the caller is no longer waiting for responses. The service is notified only once. */
  protected abstract release(): void

  fail(error: unknown): void {
    if (this.isEnded) return
    const { id } = this.head
    this.#end(() => this.channel.sendFailure(id, this.#toServerError(error), false))
  }

  onRemoteEnd(): void {
    this.receiver.whenDrained(() => this.guarded(() => this.onHalfClose()))
  }

  onRemoteFail(): void {
    this.#cancel()
  }

  onBroken(): void {
    this.#cancel()
  }

  onSendOverflow(): void {
    this.#overflow(`More than ${this.channel.limits.waitingBytesMax} bytes are queued for node ${this.peer}`)
  }

  onReceiveOverflow(reason: string): void {
    this.#abortAsync(new ServerError('AXONIQ-1900', reason))
  }

  protected succeed(): void {
    if (this.isEnded) return
    const { id } = this.head
    this.#end(() => this.channel.sendEnd(id))
  }

  /** Runs service code and catches its exceptions, so that they fail only this call. */
  protected guarded(run: () => void): void {
    if (this.isEnded) return
    try {
      run()
    } catch (error) {
      this.abort(error)
    }
  }

  /** Fails the call for a reason that did not originate in the service, then notifies the service. */
  protected abort(error: unknown): void {
    if (this.isEnded) return
    this.fail(error)
    this.#release()
  }

  /** Like `abort`, but notifies the service asynchronously, because the service may currently be calling `write`. */
  #abortAsync(error: ServerError): void {
    if (this.isEnded) return
    this.fail(error)
    this.channel.clock.defer(() => this.#release())
  }

  /** Ends the call, running `sendLastFrame` after all previously written messages have been sent. */
  #end(sendLastFrame: () => void): void {
    this.isEnded = true
    this.receiver.close()
    this.sender.whenDrained(() => {
      sendLastFrame()
      this.#forget()
    })
  }

  #cancel(): void {
    const wasEnded = this.isEnded
    this.#isCancelled = true
    this.isEnded = true
    this.sender.close()
    this.receiver.close()
    this.#forget()
    if (!wasEnded) this.#release()
  }

  #forget(): void {
    this.channel.forget(this.head.id)
    this.memory.close()
  }

  /** Fails the call and discards its queued responses, even if the service has already ended it. */
  #overflow(reason: string): void {
    this.sender.close()
    // AXONIQ-1900 tells the caller that nothing was executed. A single-response call may already have run, so it needs another code.
    const error = new ServerError(this.hasSingleResponse ? 'AXONIQ-1500' : 'AXONIQ-1900', reason)
    if (!this.isEnded) this.#abortAsync(error)
    else {
      this.channel.sendFailure(this.head.id, error, false)
      this.#forget()
    }
  }

  #release(): void {
    try {
      this.release()
    } catch (error) {
      this.channel.report(error, this)
    }
  }

  #toServerError(error: unknown): ServerError {
    if (error instanceof ServerError) return error
    if (!(error instanceof MalformedMessageError)) this.channel.report(error, this)
    return new ServerError('AXONIQ-0001', error instanceof Error ? error.message : String(error))
  }
}
