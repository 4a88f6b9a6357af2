import { unlimitedReservation } from '../../src/kernel/index.js'
import type { CallMetadata, StreamCall, StreamListener, UnaryCall } from '../../src/wire/grpc/index.js'
import { ALL_RIGHTS, ServerError } from '../../src/wire/index.js'

/** A client's call that records everything it receives. */
export class Caller implements StreamCall, UnaryCall {
  readonly context = 'default'
  readonly metadata: CallMetadata = { get: () => undefined }
  peer = 'client'
  memory = unlimitedReservation()
  readonly messages: Buffer[] = []
  cancelled = false
  isPaused = false
  /** Whether the client is reading. If not, writes report backpressure. */
  isReading = true
  /** `OK` or the error code, once the call has ended. */
  outcome: string | undefined
  error: Error | undefined
  #cancelListener: (() => void) | undefined
  readonly #listener: StreamListener | undefined

  constructor(
    readonly path: string,
    open?: (call: StreamCall) => StreamListener,
    readonly rights = ALL_RIGHTS
  ) {
    this.#listener = open?.(this)
  }

  /** The received messages, as strings. */
  get received(): string[] {
    return this.messages.map(message => message.toString())
  }

  get isOver(): boolean {
    return this.outcome !== undefined
  }

  send(message: string | Buffer): void {
    if (!this.isOver) this.#listener?.onMessage(Buffer.from(message))
  }

  halfClose(): void {
    if (!this.isOver) this.#listener?.onHalfClose()
  }

  cancel(): void {
    this.cancelled = true
    this.#listener?.onCancel()
    this.#cancelListener?.()
  }

  drain(): void {
    this.isReading = true
    this.#listener?.onDrain?.()
  }

  write(message: Buffer): boolean {
    this.messages.push(message)
    return this.isReading
  }

  reply(message: Buffer): void {
    this.write(message)
    this.end()
  }

  end(): void {
    this.outcome ??= 'OK'
  }

  fail(error: unknown): void {
    this.outcome ??= error instanceof ServerError ? error.code : String(error)
    this.error ??= error as Error
  }

  pause(): void {
    this.isPaused = true
  }

  resume(): void {
    this.isPaused = false
  }

  onCancel(listener: () => void): void {
    this.#cancelListener = listener
  }
}
