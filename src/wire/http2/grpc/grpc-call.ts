import type { CallMetadata, GrpcMethod } from '../../grpc/index.js'
import { GrpcStatus } from '../../grpc-status.js'
import type { Http2Stream, StreamListener } from '../stream.js'
import { answerHeaders, failureFields, okTrailers } from './answer-fields.js'
import type { AwaitedBytes } from './awaited-bytes.js'
import type { CallFault } from './call-fault.js'
import type { CallHead } from './call-head.js'
import { type CutterOptions, keepable, MessageCutter, type MessageSink } from './message-cutter.js'
import type { CallListener, TransportCall } from './transport-call.js'

/** What a call needs from its connection. */
export interface CallOwner {
  readonly peer: string
  readonly options: CutterOptions
  afterRoundTrip(task: () => void): void
  /** Called when the call has ended. */
  ended(call: GrpcCall): void
}

/** The five-byte message prefix. All calls can share this buffer because a stream copies it on write. */
const PREFIX = Buffer.alloc(5)

/** One gRPC call on an HTTP/2 stream. */
export class GrpcCall implements TransportCall, StreamListener, MessageSink {
  readonly #cutter: MessageCutter
  #listener: CallListener | undefined
  #kind: GrpcMethod['kind'] = 'unary'
  #hasResponded = false

  constructor(
    private readonly stream: Http2Stream,
    private readonly head: CallHead,
    private readonly owner: CallOwner
  ) {
    this.#cutter = new MessageCutter(this, owner.options, head.encoding)
    stream.listener = this
  }

  get metadata(): CallMetadata {
    return this.head
  }

  get peer(): string {
    return this.owner.peer
  }

  get awaited(): AwaitedBytes | undefined {
    return this.owner.options.awaited
  }

  get isGone(): boolean {
    return this.stream.isClosed
  }

  get unsentBytes(): number {
    return this.stream.queuedBytes
  }

  limitMessages(bytesMax: number): void {
    this.#cutter.limit(bytesMax)
  }

  start(listener: CallListener, kind: GrpcMethod['kind']): void {
    this.#listener = listener
    this.#kind = kind
  }

  pause(isStranger?: boolean): void {
    this.#cutter.pause(isStranger)
  }

  resume(): void {
    this.#cutter.resume()
    this.stream.hold(this.#cutter.heldBytes)
  }

  write(message: Buffer): boolean {
    this.#respond()
    PREFIX.writeUInt32BE(message.length, 1)
    return this.stream.write(PREFIX, message)
  }

  finish(status: GrpcStatus, description: string, errorCode?: string): void {
    this.#close()
    if (status === GrpcStatus.OK) {
      this.#respond()
      this.stream.end(okTrailers)
    } else this.stream.end(failureFields(status, description, errorCode, !this.#hasResponded))
  }

  occupy(bytes: number): void {
    this.stream.occupy(bytes)
  }

  release(): void {
    this.stream.release()
  }

  /** Fails the call with DEADLINE_EXCEEDED. */
  expire(): void {
    const listener = this.#listener
    this.finish(GrpcStatus.DEADLINE_EXCEEDED, 'The call exceeded its deadline')
    if (listener?.onGone()) this.stream.abandon()
  }

  onData(bytes: Buffer, from: number, to: number): void {
    // These messages may wait a long time for the half-close, and a small view would pin the entire read buffer in memory.
    const isWaiting = !this.stream.hasEnded && (this.#kind === 'unary' || this.#kind === 'clientStream')
    if (isWaiting) {
      const own = keepable(bytes, from, to)
      this.#cutter.take(own, 0, own.length)
    } else this.#cutter.take(bytes, from, to)
    const { heldBytes } = this.#cutter
    if (heldBytes !== this.stream.heldBytes) this.stream.hold(heldBytes)
  }

  onEnd(): void {
    this.#cutter.end()
  }

  onMessage(message: Buffer): void {
    // A service may retain the call's single request until it has responded.
    if (this.#kind === 'unary' || this.#kind === 'serverStream') this.stream.occupy(message.length)
    this.#listener?.onMessage(message)
  }

  /** Called when END_STREAM has arrived and all messages have been delivered. */
  onWhole(): void {
    // This half-close commits the call. A Node.js client also half-closes when it cancels, so wait for a possible RST_STREAM.
    if (this.#kind === 'clientStream' && this.head.mayBeOnNode)
      this.owner.afterRoundTrip(() => this.#listener?.onEnd())
    else this.#listener?.onEnd()
  }

  onFault(fault: CallFault): void {
    this.#listener?.onFault(fault)
  }

  onGone(): boolean {
    const listener = this.#listener
    this.#close()
    return listener?.onGone() ?? false
  }

  onDrain(): void {
    this.#listener?.onDrain()
  }

  #respond(): void {
    if (this.#hasResponded) return
    this.#hasResponded = true
    this.stream.respond(answerHeaders)
  }

  #close(): void {
    this.#listener = undefined
    this.#cutter.close()
    this.owner.ended(this)
  }
}
