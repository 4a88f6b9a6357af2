import { type Reservation, unlimitedReservation } from '../../kernel/index.js'
import {
  type CallListener,
  type CallMetadata,
  GrpcStatusError,
  type TransportCall
} from '../../wire/grpc/index.js'
import { type CallRights, GrpcStatus, ServerError } from '../../wire/index.js'
import type { AcceptedCall } from '../served-methods.js'
import type { CallChannel, ChannelCall } from './call-channel.js'
import { MessageReceiver } from './message-receiver.js'
import { MessageSender } from './message-sender.js'

/** What an inbound call needs from its channel. */
interface InboundChannel extends CallChannel<InboundCall> {
  sendFailure(id: number, error: ServerError, isUnprocessed: boolean): void
}

/** Estimated memory of an open call. */
const CALL_BYTES = 1024

/** The transport of a call from a peer. */
export class InboundCall implements TransportCall, ChannelCall, CallMetadata {
  readonly isFromPeer = true
  readonly metadata: CallMetadata = this
  readonly peer: string
  readonly rights: CallRights
  readonly memory: Reservation
  readonly sender: MessageSender
  readonly receiver: MessageReceiver
  isAborted = false
  #listener: CallListener | undefined
  /** Whether the call's outcome is decided. Its last frames may still be waiting for credit. */
  #isEnded = false
  /** The size of a unary request that counts towards the connection's limit, until its half-close arrives. */
  #requestBytes = 0

  constructor(
    private readonly channel: InboundChannel,
    private readonly id: number,
    private readonly accepted: AcceptedCall
  ) {
    this.peer = accepted.node
    this.rights = accepted.rights
    this.memory = accepted.memory ?? unlimitedReservation()
    this.memory.charge(CALL_BYTES)
    this.sender = new MessageSender(channel, id, this, accepted.memory)
    this.receiver = new MessageReceiver(channel, id, this, accepted.memory)
  }

  get(name: string): string | undefined {
    return name === 'axoniq-context' ? this.accepted.context : undefined
  }

  get unsentBytes(): number {
    return this.channel.waitingBytes
  }

  start(listener: CallListener): void {
    this.#listener = listener
    // Replaces the default, which would queue the error behind the unread responses, and report it as a client expects it.
    this.accepted.memory?.onEvict(reason => this.evict(reason))
  }

  pause(): void {
    this.receiver.pause()
  }

  resume(): void {
    this.receiver.resume()
  }

  write(message: Buffer): boolean {
    return this.#isEnded || this.sender.write(message)
  }

  finish(status: GrpcStatus, _description: string, _errorCode?: string, cause?: unknown): void {
    this.#listener = undefined
    this.#end(status === GrpcStatus.OK ? undefined : toServerError(cause))
  }

  /** Fails the call and discards its queued responses, even if the service has already ended it. */
  evict(reason: string): void {
    const { kind } = this.accepted.method
    // AXONIQ-1900 tells the caller that nothing was executed. A single-response call may already have run, so it needs another code.
    const error = new ServerError(
      kind === 'unary' || kind === 'clientStream' ? 'AXONIQ-1500' : 'AXONIQ-1900',
      reason
    )
    this.sender.close()
    if (this.#isEnded) this.#sendOutcome(error)
    else this.#abort(error)
  }

  onMessage(message: Buffer): void {
    if (this.accepted.method.kind === 'unary' && this.accepted.memory === undefined) {
      this.#requestBytes = message.length
      this.receiver.chargeBufferedBytes(message.length)
    }
    if (!this.#isEnded) this.#listener?.onMessage(message)
  }

  onWritable(): void {
    this.#listener?.onDrain()
  }

  onRemoteEnd(): void {
    this.receiver.whenDrained(() => {
      if (this.#isEnded) return
      this.receiver.chargeBufferedBytes(-this.#requestBytes)
      this.#requestBytes = 0
      this.#listener?.onEnd()
    })
  }

  onRemoteFail(): void {
    this.onBroken()
  }

  onBroken(): void {
    this.isAborted = true
    this.#isEnded = true
    this.sender.close()
    this.receiver.close()
    this.#forget()
    this.#listener?.onAbort()
  }

  onSendOverflow(): void {
    this.evict(`More than ${this.channel.limits.waitingBytesMax} bytes are queued for node ${this.peer}`)
  }

  onReceiveOverflow(reason: string): void {
    this.#abort(new ServerError('AXONIQ-1900', reason))
  }

  /** Fails the call at a limit. The service is notified asynchronously, because it may currently be calling `write`. */
  #abort(error: ServerError): void {
    if (this.#isEnded) return
    this.isAborted = true
    this.#end(error)
    this.channel.clock.defer(() => this.#listener?.onAbort())
  }

  /** Ends the call after all previously written messages have been sent. */
  #end(error: ServerError | undefined): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.receiver.close()
    this.sender.whenDrained(() => this.#sendOutcome(error))
  }

  #sendOutcome(error: ServerError | undefined): void {
    if (error === undefined) this.channel.sendEnd(this.id)
    else this.channel.sendFailure(this.id, error, false)
    this.#forget()
  }

  #forget(): void {
    this.channel.forget(this.id)
    this.memory.close()
  }
}

function toServerError(error: unknown): ServerError {
  if (error instanceof ServerError) return error
  const options = error instanceof GrpcStatusError ? { status: error.status } : {}
  return new ServerError('AXONIQ-0001', error instanceof Error ? error.message : String(error), options)
}
