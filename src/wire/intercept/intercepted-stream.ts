import { CallDecorator } from '../grpc/call-decorator.js'
import { splitBatch, writeBatch, writeEach } from '../grpc/message-batch.js'
import type { MessageBatch, StreamCall, StreamListener } from '../grpc/service-api.js'
import type { Envelope } from './envelopes.js'
import type { InterceptedCall } from './intercepted-call.js'
import type { Interception } from './interception.js'

export interface InterceptedStreamOptions {
  readonly interception: Interception
  readonly hook: 'read' | 'queryResponse'
  readonly envelope: Envelope
}

/** The service gets backpressure once this many bytes wait for a hook. It is also roughly the size of a batch. */
const QUEUE_BYTES_MAX = 256 * 1024
const MESSAGE_OVERHEAD_BYTES = 128

/**
 * Sits between a service and its call, and passes the responses through a hook. Responses that are written in one tick, or while the hook
 * is busy, form a batch. They keep their order, and the call ends only after the last of them. Whether a hook applies is decided for each
 * response, so a stream that was opened earlier is intercepted from the moment a plugin is activated.
 */
export class InterceptedStream extends CallDecorator<StreamCall> implements StreamCall, StreamListener {
  #service: StreamListener | undefined
  #intercepted: InterceptedCall | undefined
  /** Undefined while no response is waiting or being intercepted. */
  #queue: Buffer[] | undefined
  #queueBytes = 0
  #sentBatches = 0
  #isTransportFull = false
  #owesDrain = false
  #isClosed = false
  /** How the service has ended the call. */
  #finish: (() => void) | undefined

  constructor(
    call: StreamCall,
    private readonly options: InterceptedStreamOptions
  ) {
    super(call)
  }

  /** Opens the service on this stream, and returns the listener for the underlying call. */
  serve(open: (call: this) => StreamListener): StreamListener {
    this.#service = open(this)
    return this
  }

  /** The hooks' view of the call, which the hooks of its request share. */
  get intercepted(): InterceptedCall {
    this.#intercepted ??= this.options.interception.begin(this.call)
    return this.#intercepted
  }

  get unsentBytes(): number | undefined {
    return this.call.unsentBytes
  }

  override get cancelled(): boolean {
    return this.#isClosed || this.call.cancelled
  }

  /** Whether either side has ended the call, although responses may still be waiting for the hook. */
  get isOver(): boolean {
    return this.#isClosed || this.#finish !== undefined
  }

  write(message: Buffer): boolean {
    if (this.isOver) return true
    if (this.#queue === undefined) {
      if (!this.#hasHook) return this.#send(message)
      this.#queue = []
      queueMicrotask(() => void this.#flush())
    }
    this.#queue.push(message)
    this.#queueBytes += message.length + MESSAGE_OVERHEAD_BYTES
    this.memory.charge(message.length + MESSAGE_OVERHEAD_BYTES)
    this.#owesDrain ||= this.#isTransportFull || this.#queueBytes >= QUEUE_BYTES_MAX
    return !this.#owesDrain
  }

  writeBatch(batch: MessageBatch): boolean {
    if (this.isOver) return true
    if (this.#queue !== undefined || this.#hasHook) return writeEach(this, splitBatch(batch))
    if (!writeBatch(this.call, batch)) this.#isTransportFull = true
    return !this.#isTransportFull
  }

  end(): void {
    this.#finishAfterQueue(() => this.call.end())
  }

  fail(error: unknown): void {
    this.#finishAfterQueue(() => {
      this.#intercepted?.compensate(error)
      this.call.fail(error)
    })
  }

  pause(): void {
    this.call.pause()
  }

  resume(): void {
    this.call.resume()
  }

  onMessage(message: Buffer): void {
    this.#listener?.onMessage(message)
  }

  onHalfClose(): void {
    this.#listener?.onHalfClose()
  }

  onCancel(): void {
    const listener = this.#listener
    this.#isClosed = true
    listener?.onCancel()
  }

  onDrain(): void {
    this.#isTransportFull = false
    if (this.#queueBytes >= QUEUE_BYTES_MAX) return
    this.#owesDrain = false
    this.#listener?.onDrain?.()
  }

  *whileHolding(): Iterable<void> {
    yield* this.#listener?.whileHolding?.() ?? []
    // One batch is in the hook, and the queue becomes the next.
    const endBatches = this.#sentBatches + 2
    while (this.#queue !== undefined && this.#sentBatches < endBatches) yield
  }

  /** Called with each batch that has passed the hook. */
  protected onIntercepted(_responses: readonly Buffer[]): void {}

  /** Ends the underlying call after a hook has failed on a batch. */
  protected reportFailure(error: unknown, _batch: readonly Buffer[]): void {
    this.call.fail(error)
  }

  get #hasHook(): boolean {
    const { interception, hook } = this.options
    return interception.applies(this.context, hook === 'read' ? 'read' : 'query')
  }

  get #listener(): StreamListener | undefined {
    return this.isOver ? undefined : this.#service
  }

  #send(message: Buffer): boolean {
    if (!this.call.write(message)) this.#isTransportFull = true
    return !this.#isTransportFull
  }

  #finishAfterQueue(finish: () => void): void {
    if (this.#finish !== undefined) return
    this.#finish = finish
    if (this.#queue === undefined) finish()
  }

  async #flush(): Promise<void> {
    const { hook, envelope } = this.options
    let batch: Buffer[] = []
    try {
      while (this.#queue!.length > 0 && !this.#isClosed) {
        batch = this.#queue!.splice(0)
        this.memory.release(this.#queueBytes)
        this.#queueBytes = 0
        const responses = await this.intercepted.edit(hook, envelope, batch)
        if (this.#isClosed) return
        this.onIntercepted(responses)
        for (const response of responses) this.#send(response)
        this.#sentBatches++
        if (this.#owesDrain && !this.#isTransportFull) this.onDrain()
      }
      this.#queue = undefined
      this.#finish?.()
    } catch (error) {
      this.onCancel()
      this.intercepted.compensate(error)
      this.reportFailure(error, batch)
    }
  }
}
