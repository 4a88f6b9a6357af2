import { type Clock, type Logger, systemClock } from '../../kernel/index.js'
import { type ErrorCode, type GrpcStatus, isErrorCode, ServerError } from '../../wire/index.js'
import type { ByteReader } from '../frames/byte-reader.js'
import { FrameKind } from '../frames/frame.js'
import type { ParsedFrame } from '../frames/index.js'
import { FrameBatch } from './frame-batch.js'
import type { MessageReceiver } from './message-receiver.js'
import type { MessageSender } from './message-sender.js'

/** The connection that a `CallChannel` writes to. Bytes either arrive in order or the connection breaks. */
export interface FrameSink {
  /** Writes length-prefixed frames. Returns false on backpressure. The frames are still sent, but the caller must wait for `onDrain`. */
  write(buffers: readonly Buffer[]): boolean
}

export interface CallLimits {
  /** Maximum number of concurrent calls on one connection. */
  readonly callsMax: number
  /** Maximum number of bytes waiting to be sent on one connection. */
  readonly waitingBytesMax: number
  /** Maximum number of received bytes buffered per connection, either in incomplete messages or because a reader is paused. */
  readonly heldBytesMax: number
  readonly messageBytesMax: number
}

const MiB = 1024 * 1024
export const CALL_LIMITS: CallLimits = {
  callsMax: 20_000,
  waitingBytesMax: 64 * MiB,
  heldBytesMax: 256 * MiB,
  messageBytesMax: 256 * MiB
}

/** Call counters. Several connections can share one instance. */
export interface CallCounters {
  calls: number
  failed: number
}

export interface CallChannelOptions extends Partial<CallLimits> {
  /** Name of the peer, for error messages and logs. */
  readonly node: string
  readonly log: Logger
  readonly counters?: CallCounters
  /** Defaults to the system clock. */
  readonly clock?: Clock
}

/** The interface through which a channel drives one call. */
export interface ChannelCall {
  readonly sender: MessageSender
  readonly receiver: MessageReceiver
  /** Called before a message or the end of the peer's messages is passed on, so that the call can pause its receiver. */
  beforeInput?(): void
  /** Called when the peer has sent its last message. */
  onRemoteEnd(): void
  /** Called when the peer has failed or cancelled the call. */
  onRemoteFail(frame: ParsedFrame): void
  onBroken(reason: string): void
}

/** The error with which a call failed on the peer. */
interface CallFailure {
  readonly error: ServerError
  /** Whether the request is guaranteed to have had no effect, because no service was invoked. */
  readonly isUnprocessed: boolean
}

/** Frame flag: more fragments of this message follow. */
const IS_MORE = 1
const MESSAGE_HEAD_BYTES = 16
const CODE_BYTES_MAX = 64
const TEXT_CHARACTERS_MAX = 4096
const FAILURE_HEAD_BYTES = 32 + CODE_BYTES_MAX
/** Messages up to this size, such as acknowledgments, may use the reserve in `hasCapacityFor`. */
const SHORT_BYTES_MAX = 1024

/** Multiplexes either inbound or outbound calls over one peer connection. Frames from the same tick are sent in a single write. */
export abstract class CallChannel<Call extends ChannelCall> {
  readonly limits: CallLimits
  readonly clock: Clock
  protected readonly calls = new Map<number, Call>()
  protected readonly batch = new FrameBatch()
  readonly counters: CallCounters
  /** Bytes that are waiting for flow-control credit. */
  queuedBytes = 0
  heldBytes = 0
  /** Number of writes to the connection so far. A call opened since the last write has not been sent yet. */
  writes = 0
  protected isClosed = false
  readonly #drainWaiters = new Set<MessageSender>()
  readonly #flushLater = () => this.flush()
  #isScheduled = false
  #isBackpressured: boolean

  /** If `isReady` is false, nothing is written until the first `onDrain`. */
  constructor(
    private readonly link: FrameSink,
    protected readonly options: CallChannelOptions,
    isReady: boolean
  ) {
    this.limits = { ...CALL_LIMITS, ...options }
    this.clock = options.clock ?? systemClock
    this.counters = options.counters ?? { calls: 0, failed: 0 }
    this.#isBackpressured = !isReady
  }

  get openCalls(): number {
    return this.calls.size
  }

  /** Bytes that calls have written but that have not been passed to the connection yet. */
  get waitingBytes(): number {
    return this.queuedBytes + this.batch.bytes
  }

  /**
   * Returns whether `message` may be queued. Short messages may exceed the limit by a quarter, so that acknowledgments still get through
   * when events have filled the queue.
   */
  hasCapacityFor(message: Buffer): boolean {
    const { waitingBytesMax } = this.limits
    const reserve = message.length <= SHORT_BYTES_MAX ? waitingBytesMax / 4 : 0
    return this.waitingBytes <= waitingBytesMax + reserve
  }

  /** Whether the connection accepts no more writes until `onDrain`. */
  get isBackpressured(): boolean {
    return this.#isBackpressured
  }

  onFrame(frame: ParsedFrame): void {
    const { kind, body } = frame
    if (this.isClosed || kind < FrameKind.callOpen || kind > FrameKind.callCredit) return
    const id = body.varint()
    if (kind === FrameKind.callOpen) {
      this.onOpen(id, frame)
      return
    }
    const call = this.calls.get(id)
    // The peer sent this frame before it learned that the call had ended on this node.
    if (call === undefined) return
    if (kind === FrameKind.callMessage || kind === FrameKind.callEnd) call.beforeInput?.()
    if (kind === FrameKind.callMessage) {
      const flags = body.u8()
      call.receiver.take(body.bytes(body.remaining), (flags & IS_MORE) !== 0)
    } else if (kind === FrameKind.callEnd) call.onRemoteEnd()
    else if (kind === FrameKind.callFail) call.onRemoteFail(frame)
    else call.sender.onCredit(body.varint())
  }

  /** Reports that the connection is established or writable again. */
  onDrain(): void {
    this.#isBackpressured = false
    this.flush()
    if (this.#isBackpressured || this.#drainWaiters.size === 0) return
    const waiters = [...this.#drainWaiters]
    this.#drainWaiters.clear()
    for (const sender of waiters) sender.onLinkDrain()
  }

  /** Reports that the connection is lost, which fails all calls and discards unsent frames. */
  onBroken(reason: string): void {
    if (this.isClosed) return
    this.isClosed = true
    const calls = [...this.calls.values()]
    this.calls.clear()
    this.#drainWaiters.clear()
    this.batch.take()
    for (const call of calls) call.onBroken(reason)
  }

  sendMessage(id: number, fragment: Buffer, isMore: boolean): void {
    const writer = this.batch.begin(FrameKind.callMessage, MESSAGE_HEAD_BYTES, fragment)
    writer.varint(id)
    writer.u8(isMore ? IS_MORE : 0)
    this.batch.end(fragment)
    this.schedule()
  }

  sendEnd(id: number): void {
    this.batch.begin(FrameKind.callEnd, MESSAGE_HEAD_BYTES).varint(id)
    this.batch.end()
    this.schedule()
  }

  /** Sends a `callFail` frame. If `failure` is undefined, the frame cancels the call. */
  sendFail(id: number, failure: CallFailure | undefined): void {
    const { code = '', message = '', status, description = '' } = failure?.error ?? {}
    const text = message.slice(0, TEXT_CHARACTERS_MAX)
    const exact = description.slice(0, TEXT_CHARACTERS_MAX)
    const writer = this.batch.begin(FrameKind.callFail, FAILURE_HEAD_BYTES + (text.length + exact.length) * 3)
    writer.varint(id)
    writer.u8(failure?.isUnprocessed ? 1 : 0)
    writer.text(code)
    writer.varint(status ?? 0)
    writer.text(text)
    if (exact !== '') writer.text(exact)
    this.batch.end()
    this.schedule()
  }

  sendCredit(id: number, bytes: number): void {
    const writer = this.batch.begin(FrameKind.callCredit, MESSAGE_HEAD_BYTES)
    writer.varint(id)
    writer.varint(bytes)
    this.batch.end()
    this.schedule()
  }

  /** Calls `sender.onLinkDrain` once the connection is writable again. */
  notifyOnDrain(sender: MessageSender): void {
    this.#drainWaiters.add(sender)
  }

  /** Removes a finished call. Any later frames for it are ignored. */
  forget(id: number): void {
    const call = this.calls.get(id)
    if (call === undefined) return
    this.calls.delete(id)
    this.#drainWaiters.delete(call.sender)
  }

  protected abstract onOpen(id: number, frame: ParsedFrame): void

  protected schedule(): void {
    if (this.#isScheduled || this.#isBackpressured) return
    this.#isScheduled = true
    this.clock.defer(this.#flushLater)
  }

  protected flush(): void {
    this.#isScheduled = false
    if (this.#isBackpressured || this.isClosed || this.batch.bytes === 0) return
    this.writes++
    this.#isBackpressured = !this.link.write(this.batch.take())
  }
}

export function readFailure(body: ByteReader): CallFailure {
  const isUnprocessed = body.u8() === 1
  const code = body.text(CODE_BYTES_MAX, 'a code')
  const status = body.integer(0, 16, 'gRPC status')
  const text = body.text(TEXT_CHARACTERS_MAX * 3, 'a message')
  const exact = body.remaining > 0 && { description: body.text(TEXT_CHARACTERS_MAX * 3, 'a description') }
  // A newer release may send error codes that this release does not know.
  const known: ErrorCode = isErrorCode(code) ? code : 'AXONIQ-0001'
  return {
    error: new ServerError(known, text, { ...(status !== 0 && { status: status as GrpcStatus }), ...exact }),
    isUnprocessed
  }
}
