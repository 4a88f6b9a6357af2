import { type Reservation, systemClock, yieldToEventLoop } from '../../src/kernel/index.js'
import type {
  GrpcMethod,
  LocalCaller,
  StreamCall,
  StreamListener,
  UnaryCall
} from '../../src/wire/grpc/index.js'
import { admit, type CallRights, ServerError } from '../../src/wire/index.js'

const UNSENT_BYTES_MAX = 64 * 1024

/** An in-process call, as its service sees it. */
export class LocalServerCall implements StreamCall, UnaryCall {
  readonly path: string
  readonly context: string
  readonly rights: CallRights
  readonly peer: string
  /** Created when the call starts, because only `#run` can close it. */
  memory!: Reservation
  readonly metadata = { get: () => undefined }
  cancelled = false
  unsentBytes = 0
  readonly #unsent: Buffer[] = []
  #listener: Pick<StreamListener, 'onCancel' | 'onDrain'> | undefined
  #failure: { readonly error: unknown } | undefined
  #isEnded = false
  #isFull = false
  #wake = () => {}

  /** Runs a call and yields its responses. See `LocalCalls.call`. */
  static run(method: GrpcMethod, requests: readonly Buffer[], caller: LocalCaller): AsyncGenerator<Buffer> {
    return new LocalServerCall(method, caller).#run(requests, caller)
  }

  /** Does not keep `caller`, which may be an entire HTTP request. A service may hold a cancelled call for minutes, without a charge. */
  private constructor(
    private readonly method: GrpcMethod,
    caller: LocalCaller
  ) {
    this.path = method.path
    this.context = caller.context
    this.rights = caller.rights
    this.peer = caller.from
  }

  async *#run(requests: readonly Buffer[], { signal, memory }: LocalCaller): AsyncGenerator<Buffer> {
    if (signal.aborted) return
    signal.addEventListener('abort', this.#cancel)
    this.memory = memory.fork()
    this.memory.onEvict(reason => {
      this.#evict(reason)
      // The consumer may be stuck on a response that it has already received.
      memory.evict(reason)
    })
    try {
      this.#send(requests)
      while (!signal.aborted) {
        const response = this.#unsent.shift()
        if (response !== undefined) {
          this.unsentBytes -= response.length
          yield response
          this.memory.release(response.length)
        } else if (this.#failure !== undefined) throw this.#failure.error
        else if (this.#isEnded) return
        else await this.#nextResponse()
      }
    } finally {
      signal.removeEventListener('abort', this.#cancel)
      this.#cancel()
      this.memory.close()
    }
  }

  write(message: Buffer): boolean {
    if (this.#isEnded) return false
    this.#unsent.push(message)
    this.unsentBytes += message.length
    this.memory.charge(message.length)
    this.#isFull ||= this.unsentBytes >= UNSENT_BYTES_MAX
    this.#wake()
    return !this.#isFull
  }

  reply(message: Buffer): void {
    this.write(message)
    this.end()
  }

  end(): void {
    this.#isEnded = true
    this.#wake()
  }

  fail(error: unknown): void {
    if (!this.#isEnded) this.#failure = { error }
    this.end()
  }

  onCancel(listener: () => void): void {
    this.#listener = { onCancel: listener }
  }

  /** Does nothing, because all requests are already in memory. */
  pause(): void {}

  resume(): void {}

  #send(requests: readonly Buffer[]): void {
    const { method } = this
    if (method.kind === 'unary') {
      method.handle(requests[0] ?? Buffer.alloc(0), this)
      return
    }
    if (!method.chargesRequest) for (const { length } of requests) admit(this.memory, length)
    const listener = method.open(this)
    this.#listener = listener
    for (const request of requests) if (!this.#isEnded) listener.onMessage(request)
    if (!this.#isEnded && method.kind !== 'bidiStream') listener.onHalfClose()
  }

  async #nextResponse(): Promise<void> {
    if (!this.#isFull)
      return new Promise(resolve => {
        this.#wake = resolve
      })
    // Yield to the event loop. Otherwise, a service that always has data and a consumer that never waits would starve other tasks.
    await yieldToEventLoop(systemClock)
    this.#isFull = false
    if (!this.#isEnded) this.#listener?.onDrain?.()
  }

  #evict(reason: string): void {
    this.#unsent.length = 0
    this.#failure = { error: new ServerError('AXONIQ-1900', reason) }
    this.#cancel()
  }

  readonly #cancel = (): void => {
    if (this.#isEnded) return
    this.cancelled = true
    this.end()
    this.#listener?.onCancel()
  }
}
