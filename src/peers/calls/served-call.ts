import type { CallMetadata, ServerCall } from '../../wire/grpc/index.js'
import { type CallRights, MalformedMessageError, ServerError } from '../../wire/index.js'
import type { ChannelCall } from './call-channel.js'
import type { InboundCalls } from './inbound-calls.js'
import { MessageReceiver } from './message-receiver.js'
import { MessageSender } from './message-sender.js'

export interface CallHead {
  readonly id: number
  readonly path: string
  readonly context: string
  /** Reads the rights of the client on whose behalf the node calls. Most services never ask for them. */
  readonly readRights: () => CallRights
  /** Name of the calling node. */
  readonly peer: string
}

/** A call of another node. Services see it in the same shape as a call of a client. */
export abstract class ServedCall implements ServerCall, ChannelCall, CallMetadata {
  readonly path: string
  readonly context: string
  readonly peer: string
  readonly sender: MessageSender
  readonly receiver: MessageReceiver
  protected isOver = false
  #isCancelled = false
  #rights: CallRights | undefined

  constructor(
    protected readonly channel: InboundCalls,
    protected readonly head: CallHead
  ) {
    this.path = head.path
    this.context = head.context
    this.peer = head.peer
    this.sender = new MessageSender(channel, head.id, this)
    this.receiver = new MessageReceiver(channel, head.id, this)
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

  /** The caller waits for one answer, and not for a stream of them. */
  protected abstract readonly hasOneAnswer: boolean
  abstract open(): void
  abstract onMessage(message: Buffer): void
  abstract onRoom(): void
  protected abstract onHalfClose(): void
  /** Tells the service, once, that the caller does not wait for answers any more. */
  protected abstract release(): void

  fail(error: unknown): void {
    if (this.isOver) return
    const { id } = this.head
    this.#end(() => this.channel.sendFailure(id, this.#told(error), false))
  }

  onRemoteEnd(): void {
    if (this.receiver.isClear) this.guarded(() => this.onHalfClose())
    else this.receiver.afterLast(() => this.guarded(() => this.onHalfClose()))
  }

  onRemoteFail(): void {
    this.#leave()
  }

  onBroken(): void {
    this.#leave()
  }

  onFull(): void {
    // Waiting messages of this call would block the answers of other calls.
    this.sender.close()
    // AXONIQ-1900 means that nothing was done. A call with one answer may have been done, and only its answer is lost.
    const code = this.hasOneAnswer ? 'AXONIQ-1500' : 'AXONIQ-1900'
    const { waitingBytesMax } = this.channel.limits
    this.#refuse(new ServerError(code, `More than ${waitingBytesMax} bytes wait for node ${this.peer}`))
  }

  onTooMuch(words: string): void {
    this.#refuse(new ServerError('AXONIQ-1900', words))
  }

  protected succeed(): void {
    if (this.isOver) return
    const { id } = this.head
    this.#end(() => this.channel.sendEnd(id))
  }

  /** Runs the service's code. What it throws ends this call and no other. */
  protected guarded(run: () => void): void {
    if (this.isOver) return
    try {
      run()
    } catch (error) {
      this.abort(error)
    }
  }

  /** Ends the call for a reason that the service does not know yet. */
  protected abort(error: unknown): void {
    if (this.isOver) return
    this.fail(error)
    this.#release()
  }

  /** Tells the service in a later turn, because it may be inside `write`. */
  #refuse(error: ServerError): void {
    if (this.isOver) return
    this.fail(error)
    this.channel.clock.defer(() => this.#release())
  }

  /** Runs `say` after all messages that were written before are sent. */
  #end(say: () => void): void {
    this.isOver = true
    this.receiver.close()
    this.sender.afterLast(() => {
      say()
      this.channel.forget(this.head.id)
    })
  }

  #leave(): void {
    const wasOver = this.isOver
    this.#isCancelled = true
    this.isOver = true
    this.sender.close()
    this.receiver.close()
    this.channel.forget(this.head.id)
    if (!wasOver) this.#release()
  }

  #release(): void {
    try {
      this.release()
    } catch (error) {
      this.channel.report(error, this)
    }
  }

  #told(error: unknown): ServerError {
    if (error instanceof ServerError) return error
    if (!(error instanceof MalformedMessageError)) this.channel.report(error, this)
    return new ServerError('AXONIQ-0001', error instanceof Error ? error.message : String(error))
  }
}
