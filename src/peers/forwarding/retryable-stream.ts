import type {
  CallRoute,
  IdempotentRetry,
  StreamCall,
  StreamListener,
  StreamMethod
} from '../../wire/grpc/index.js'
import type { ForwardingState } from './forwarding-state.js'
import { RetryableCall } from './retryable-call.js'
import { TargetResolver } from './target-resolver.js'

/** Wraps a client-streaming method so that its calls are routed to the serving node and retried where that is safe. */
export function retryableClientStream(
  method: StreamMethod,
  route: CallRoute,
  forwarding: ForwardingState
): StreamMethod {
  return {
    ...method,
    open: call => new RetryableStream(method, call, new TargetResolver(call.context, route, forwarding))
  }
}

/**
 * A client stream whose messages are committed when the client half-closes it. The stream is therefore forwarded to a peer only once it is
 * complete. A local service receives each message immediately.
 */
class RetryableStream extends RetryableCall<StreamCall> implements StreamCall, StreamListener {
  protected readonly messages: Buffer[] = []
  #bytes = 0
  #isComplete = false
  #service: StreamListener | undefined
  readonly #repeatable: IdempotentRetry | undefined
  /** The error from the first attempt that ended with an unknown outcome. */
  #unknown: unknown

  constructor(
    private readonly method: StreamMethod,
    call: StreamCall,
    search: TargetResolver
  ) {
    super(call, search)
    this.#repeatable = method.repeatable?.(call)
    if (this.search.isLocal) this.#service = method.open(this)
  }

  onMessage(message: Buffer): void {
    if (this.isEnded) return
    this.messages.push(message)
    if (this.#service !== undefined) {
      this.#service.onMessage(message)
      return
    }
    this.#bytes += message.length
    const refusal = this.method.refuseSize?.(this.messages.length, this.#bytes)
    if (refusal === undefined) this.retain([message])
    else this.finish(refusal)
  }

  onHalfClose(): void {
    if (this.isEnded) return
    this.#isComplete = true
    if (this.#service === undefined) this.deliver()
    else this.#service.onHalfClose()
  }

  onCancel(): void {
    this.release()
    this.#service?.onCancel()
  }

  onDrain(): void {
    this.#service?.onDrain?.()
  }

  write(message: Buffer): boolean {
    return this.call.write(message)
  }

  end(): void {
    this.release()
    this.call.end()
  }

  override fail(error: unknown): void {
    if (this.#isComplete) super.fail(error)
    else this.finish(error)
  }

  pause(): void {
    this.call.pause()
  }

  resume(): void {
    this.call.resume()
  }

  protected override prepareRetry(unknown: unknown): boolean {
    if (this.#repeatable === undefined) return false
    if (this.#unknown === undefined) this.messages.push(this.#repeatable.mark())
    this.#unknown ??= unknown
    return true
  }

  /** If an earlier attempt had an unknown outcome, reports that error. A later "no leader" would wrongly imply that nothing was stored. */
  protected override finish(error: unknown): void {
    super.finish(
      this.#unknown === undefined || this.#repeatable?.provesFailure(error) ? error : this.#unknown
    )
  }

  protected serve(): void {
    const service = this.method.open(this)
    this.#service = service
    try {
      for (const message of this.messages) service.onMessage(message)
      if (!this.isEnded) service.onHalfClose()
    } catch (error) {
      // Cancel the call so that the service releases its resources. An unwrapped call is also cancelled when its service throws.
      this.#service = undefined
      service.onCancel()
      throw error
    }
  }

  protected respond(message: Buffer): void {
    this.call.write(message)
    this.call.end()
  }
}
