import type { CallRoute, UnaryCall, UnaryMethod } from '../../wire/grpc/index.js'
import type { ForwardingState } from './forwarding-state.js'
import { RetryableCall } from './retryable-call.js'
import { TargetResolver } from './target-resolver.js'

/** Wraps a unary method so that its calls are routed to the serving node and retried where that is safe. */
export function retryableUnary(
  method: UnaryMethod,
  route: CallRoute,
  forwarding: ForwardingState
): UnaryMethod {
  return {
    ...method,
    handle(request, call) {
      const search = new TargetResolver(call.context, route, forwarding)
      // The local replica can respond, so the call never needs to be forwarded.
      if (route === 'store' && search.isLocal) method.handle(request, call)
      else new RetryableUnary(method, call, search, request).start()
    }
  }
}

class RetryableUnary extends RetryableCall<UnaryCall> implements UnaryCall {
  protected readonly messages: readonly Buffer[]

  constructor(
    private readonly method: UnaryMethod,
    call: UnaryCall,
    search: TargetResolver,
    request: Buffer
  ) {
    super(call, search)
    this.messages = [request]
  }

  start(): void {
    this.call.onCancel(() => this.release())
    this.deliver()
  }

  reply(message: Buffer): void {
    this.release()
    this.call.reply(message)
  }

  onCancel(listener: () => void): void {
    this.call.onCancel(() => {
      this.release()
      listener()
    })
  }

  protected serve(): void {
    this.method.handle(this.messages[0]!, this)
  }

  protected respond(message: Buffer): void {
    this.call.reply(message)
  }
}
