import { type Clock, type Reservation, systemClock } from '../../kernel/index.js'
import { ServerError } from '../../wire/index.js'
import { FrameKind } from '../frames/frame.js'
import type { ParsedFrame } from '../frames/index.js'
import type { NodeCallListener, NodeCallRequest, OutgoingCall } from '../node-calls.js'
import { CallChannel, type ChannelCall, readFailure } from './call-channel.js'
import { MessageReceiver } from './message-receiver.js'
import { MessageSender } from './message-sender.js'

const OPEN_HEAD_BYTES = 32

/** The calls that this node makes to a peer on one connection. */
export class OutboundCalls extends CallChannel<OutboundCall> {
  #lastId = 0
  #lastReceivedId = Number.POSITIVE_INFINITY

  open(request: NodeCallRequest, listener: NodeCallListener): OutgoingCall {
    const refusal = this.#refusal()
    this.counters.calls++
    if (refusal !== undefined) {
      this.counters.failed++
      return new RejectedCall(listener, refusal, this.clock)
    }
    const id = ++this.#lastId
    const { path, context = 'default', caller = '' } = request
    const call = new OutboundCall(this, id, listener, request.memory)
    this.calls.set(id, call)
    const bytesMax = OPEN_HEAD_BYTES + 3 * (path.length + context.length + caller.length)
    const writer = this.batch.begin(FrameKind.callOpen, bytesMax)
    writer.varint(id)
    writer.text(path)
    writer.text(context)
    writer.text(caller)
    this.batch.end()
    this.schedule()
    return call
  }

  override onFrame(frame: ParsedFrame): void {
    if (frame.kind === FrameKind.goodbye) this.#lastReceivedId = frame.body.varint()
    else super.onFrame(frame)
  }

  /** Returns whether the peer has shut down and reported that it never received this call. */
  wasNeverReceived(id: number): boolean {
    return id > this.#lastReceivedId
  }

  /** Logs an exception thrown by a listener, which indicates a bug in this node. */
  report(error: unknown): void {
    this.options.log.error(
      { err: error, node: this.options.node },
      'handling a response from a peer failed unexpectedly'
    )
  }

  notConnectedError(reason: string): ServerError {
    return new ServerError('AXONIQ-1500', `Node ${this.options.node} is not connected: ${reason}`)
  }

  /** Rejects the frame. The peer may not open calls on a connection that this node initiated; it may only respond. */
  protected override onOpen(_id: number, { body }: ParsedFrame): void {
    body.fail('the peer opened a call on a connection that it did not initiate')
  }

  #refusal(): ServerError | undefined {
    const { node } = this.options
    const { callsMax, waitingBytesMax } = this.limits
    if (this.isClosed) return this.notConnectedError('the connection was closed')
    if (this.calls.size >= callsMax)
      return new ServerError(
        'AXONIQ-1900',
        `The limit of ${callsMax} concurrent calls to node ${node} has been reached`
      )
    if (this.waitingBytes <= waitingBytesMax) return undefined
    return new ServerError('AXONIQ-1900', `More than ${waitingBytesMax} bytes are queued for node ${node}`)
  }
}

class OutboundCall implements OutgoingCall, ChannelCall {
  readonly sender: MessageSender
  readonly receiver: MessageReceiver
  readonly #openedAt: number
  #hasEnded = false
  #isClosed = false
  /** Whether the listener is about to be notified that the call exceeded a limit. Cancelling the call suppresses the notification. */
  #isFailurePending = false

  constructor(
    private readonly channel: OutboundCalls,
    private readonly id: number,
    private readonly listener: NodeCallListener,
    memory: Reservation | undefined
  ) {
    this.#openedAt = channel.writes
    this.sender = new MessageSender(channel, id, this, memory)
    this.receiver = new MessageReceiver(channel, id, this, memory)
  }

  write(message: Buffer): boolean {
    return this.#isClosed || this.#hasEnded || this.sender.write(message)
  }

  end(): void {
    if (this.#isClosed || this.#hasEnded) return
    this.#hasEnded = true
    if (this.sender.isIdle) this.channel.sendEnd(this.id)
    else this.sender.whenDrained(() => this.channel.sendEnd(this.id))
  }

  cancel(): void {
    this.#isFailurePending = false
    if (this.#isClosed) return
    this.#close()
    this.channel.sendFail(this.id, undefined)
  }

  pause(): void {
    this.receiver.pause()
  }

  resume(): void {
    this.receiver.resume()
  }

  whileHolding(): Iterable<void> {
    return this.receiver.whileBuffered()
  }

  onMessage(message: Buffer): void {
    try {
      this.listener.onMessage(message)
    } catch (error) {
      this.channel.report(error)
      this.cancel()
    }
  }

  onRemoteEnd(): void {
    if (this.receiver.isIdle) this.#succeed()
    else this.receiver.whenDrained(() => this.#succeed())
  }

  onRemoteFail({ body }: ParsedFrame): void {
    const { error, isUnprocessed } = readFailure(body)
    this.receiver.whenDrained(() => this.#fail(error, isUnprocessed))
  }

  onBroken(reason: string): void {
    // The whole response has already arrived, and is only waiting for the paused listener to resume.
    if (this.receiver.isEndPending) return
    const isUnsent = this.channel.writes === this.#openedAt
    this.#fail(this.channel.notConnectedError(reason), isUnsent || this.channel.wasNeverReceived(this.id))
  }

  onWritable(): void {
    this.listener.onDrain?.()
  }

  onSendOverflow(): void {
    const { waitingBytesMax } = this.channel.limits
    this.#failOverLimit(`More than ${waitingBytesMax} bytes are queued for a peer`)
  }

  onReceiveOverflow(reason: string): void {
    this.#failOverLimit(reason)
  }

  /** Fails the call with AXONIQ-1900. The listener is notified asynchronously, because the caller may be inside `write`. */
  #failOverLimit(reason: string): void {
    if (this.#isClosed) return
    this.cancel()
    this.channel.counters.failed++
    this.#isFailurePending = true
    this.channel.clock.defer(() => {
      if (this.#isFailurePending) this.listener.onFail(new ServerError('AXONIQ-1900', reason), false)
    })
  }

  #succeed(): void {
    if (this.#isClosed) return
    this.#close()
    this.listener.onEnd()
  }

  #fail(error: ServerError, isUnprocessed: boolean): void {
    if (this.#isClosed) return
    this.#close()
    this.channel.counters.failed++
    this.listener.onFail(error, isUnprocessed)
  }

  #close(): void {
    this.#isClosed = true
    this.sender.close()
    this.receiver.close()
    this.channel.forget(this.id)
  }
}

/** A call that could not be opened. As with any call, its listener is notified asynchronously, unless it is cancelled first. */
export class RejectedCall implements OutgoingCall {
  #isCancelled = false

  constructor(listener: NodeCallListener, error: ServerError, clock: Clock = systemClock) {
    clock.defer(() => {
      if (!this.#isCancelled) listener.onFail(error, true)
    })
  }

  write(): boolean {
    return true
  }

  end(): void {}

  cancel(): void {
    this.#isCancelled = true
  }

  pause(): void {}

  resume(): void {}
}
