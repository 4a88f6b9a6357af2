import {
  type Reservation,
  type Scheduler,
  systemScheduler,
  type TaskOwner,
  unlimitedReservation
} from '../../kernel/index.js'
import {
  type CallHost,
  type CallListener,
  type CallMetadata,
  contentErasedError,
  GrpcStatusError,
  isWrite,
  MethodCounters,
  serveCall,
  type TransportCall
} from '../../wire/grpc/index.js'
import { type CallRights, ENCODED_CALLER_BYTES_MAX, GrpcStatus, ServerError } from '../../wire/index.js'
import { beginFrame, FrameKind, type ParsedFrame } from '../frames/index.js'
import type { AcceptedCall, ServedMethods } from '../served-methods.js'
import { CallChannel, type CallChannelOptions, type ChannelCall, type FrameSink } from './call-channel.js'
import { MessageReceiver } from './message-receiver.js'
import { MessageSender } from './message-sender.js'

export interface InboundCallsOptions extends CallChannelOptions {
  readonly methods: ServedMethods
  /** Schedules the input of forwarded calls. Defaults to `systemScheduler`. */
  readonly scheduler?: Scheduler
}

const ID_BYTES_MAX = 10
const PATH_BYTES_MAX = 1024
const CONTEXT_BYTES_MAX = 4096
/** The metrics per method count a call only on the node that its client is connected to. */
const UNREPORTED = new MethodCounters()

/** Serves the calls that a peer makes on one connection. */
export class InboundCalls extends CallChannel<InboundCall> {
  readonly scheduler: Scheduler
  readonly #methods: ServedMethods
  readonly #host: CallHost
  #lastId = 0

  constructor(link: FrameSink, options: InboundCallsOptions) {
    super(link, options, true)
    this.scheduler = options.scheduler ?? systemScheduler
    this.#methods = options.methods
    // The peer is trusted. If it calls on behalf of a client, it has authorized the call already.
    this.#host = { log: options.log, authorize() {} }
  }

  failCall(id: number, error: ServerError, isUnprocessed: boolean): void {
    this.counters.failed++
    this.sendFail(id, { error, isUnprocessed })
  }

  /**
   * Refuses the calls that are still waiting for their turn, so that the peer can retry them elsewhere. Returns the goodbye frame that a node
   * sends at shutdown, with the ID of the last call received. Do not call `onFrame` after it.
   */
  goodbye(): Buffer {
    for (const [id, call] of this.calls) {
      if (!call.isUnprocessed) continue
      this.failCall(id, new ServerError('AXONIQ-1500', 'The node that serves this call is stopping'), true)
      call.onBroken()
    }
    this.flush()
    const writer = beginFrame(FrameKind.goodbye, ID_BYTES_MAX)
    writer.varint(this.#lastId)
    return writer.finish()
  }

  protected override onOpen(id: number, { body }: ParsedFrame): void {
    const path = body.text(PATH_BYTES_MAX, 'a path')
    const context = body.text(CONTEXT_BYTES_MAX, 'a context')
    const caller = body.text(ENCODED_CALLER_BYTES_MAX, 'a caller') || undefined
    if (this.calls.has(id)) body.fail(`call ${id} is already open`)
    const { waitingBytesMax, messageBytesMax } = this.limits
    // Queued responses are bounded and stay below this limit. Rejections are not bounded, so they exceed it if the peer stops reading.
    if (this.waitingBytes > 2 * waitingBytesMax + messageBytesMax)
      body.fail('the caller is not reading its responses')
    this.#lastId = Math.max(this.#lastId, id)
    this.counters.calls++
    let accepted: AcceptedCall
    try {
      accepted = this.#accept(path, context, caller)
    } catch (error) {
      if (error instanceof SyntaxError) body.fail('the caller is not valid JSON')
      if (!(error instanceof ServerError)) throw error
      this.failCall(id, error, true)
      return
    }
    const call = new InboundCall(this, id, accepted)
    this.calls.set(id, call)
    serveCall(call, { method: accepted.method, counters: UNREPORTED }, this.#host)
  }

  #accept(path: string, context: string, caller: string | undefined): AcceptedCall {
    const { callsMax } = this.limits
    if (this.calls.size < callsMax) return this.#methods.accept(this.options.node, path, context, caller)
    throw new ServerError(
      'AXONIQ-1900',
      `The limit of ${callsMax} concurrent calls from one node has been reached`
    )
  }
}

/** Estimated memory of an open call. */
const CALL_BYTES = 1024

/** The transport of a call from a peer. */
class InboundCall implements TransportCall, ChannelCall, CallMetadata {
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
  /** The receiver is paused while the service asks for that, and while the call is waiting for its turn. */
  #isPaused = false
  #isWaitingForTurn = false
  #hasDelivered = false

  constructor(
    private readonly channel: InboundCalls,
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

  /** Whether the call has a single response, and is still waiting for the turn that would deliver its first message. */
  get isUnprocessed(): boolean {
    if (!this.#isWaitingForTurn || this.#hasDelivered || this.#isEnded) return false
    const { kind } = this.accepted.method
    return kind === 'unary' || kind === 'clientStream'
  }

  /**
   * Without access control, all clients of the peer count as one caller. They are queued apart from the context's direct connections, among
   * which they would together get the share of a single connection.
   */
  get #taskOwner(): TaskOwner {
    const { owner } = this.memory
    return owner.isIdentified ? owner : { ...owner, context: `<forwarded to ${owner.context}>` }
  }

  start(listener: CallListener): void {
    this.#listener = listener
    // Replaces the default, which would queue the error behind the unread responses, and report it as a client expects it.
    this.accepted.memory?.onEvict(reason => this.evict(reason))
  }

  pause(): void {
    this.#isPaused = true
    this.receiver.pause()
  }

  resume(): void {
    this.#isPaused = false
    if (!this.#isWaitingForTurn) this.receiver.resume()
  }

  /**
   * Makes a forwarded call wait for its turn on a busy main thread (ADR 52). A connection carries the calls of all tenants, so it cannot be
   * paused itself. The turn delivers all that has arrived by then, which flow control bounds.
   */
  beforeInput(): void {
    if (this.accepted.memory === undefined || this.#isWaitingForTurn) return
    this.#isWaitingForTurn = true
    this.receiver.pause()
    this.channel.scheduler.runInput(this.#taskOwner, this.#takeTurn)
  }

  readonly #takeTurn = () => {
    this.#isWaitingForTurn = false
    if (!this.#isPaused) this.receiver.resume()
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
    const { method } = this.accepted
    // AXONIQ-1900 tells the caller that nothing was executed. A unary call may already have run, and so may a write that has arrived whole.
    const mayHaveRun = isWrite(method)
      ? this.#listener?.mayHaveWritten !== false
      : method.kind === 'unary' && !this.isUnprocessed
    this.#dropResponses(new ServerError(mayHaveRun ? 'AXONIQ-1500' : 'AXONIQ-1900', reason))
  }

  whileHolding(): Iterable<void> {
    return this.sender.whileQueued()
  }

  discard(): void {
    this.#dropResponses(contentErasedError())
  }

  onMessage(message: Buffer): void {
    if (this.accepted.method.kind === 'unary' && this.accepted.memory === undefined) {
      this.#requestBytes = message.length
      this.receiver.chargeBufferedBytes(message.length)
    }
    this.#hasDelivered = true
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

  /** Each message of a bidirectional stream counts by itself, so the cancellation must not overtake one, such as a last acknowledgment. */
  onRemoteFail(): void {
    if (this.#isWaitingForTurn && this.accepted.method.kind === 'bidiStream') {
      // The peer may open another call at once, so this one must stop counting towards `callsMax` now.
      this.channel.forget(this.id)
      this.channel.scheduler.enqueue(this.#taskOwner, () => this.onBroken())
    } else this.onBroken()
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

  #dropResponses(error: ServerError): void {
    this.sender.close()
    if (this.#isEnded) this.#sendOutcome(error)
    else this.#abort(error)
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
    else this.channel.failCall(this.id, error, false)
    this.#forget()
  }

  #forget(): void {
    if (this.#isWaitingForTurn) this.channel.scheduler.cancel(this.#taskOwner, this.#takeTurn)
    this.channel.forget(this.id)
    this.memory.close()
  }
}

function toServerError(error: unknown): ServerError {
  if (error instanceof ServerError) return error
  const options = error instanceof GrpcStatusError ? { status: error.status } : {}
  return new ServerError('AXONIQ-0001', error instanceof Error ? error.message : String(error), options)
}
