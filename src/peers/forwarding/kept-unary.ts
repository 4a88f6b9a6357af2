import type { CallPlace, UnaryCall, UnaryMethod } from '../../wire/grpc/index.js'
import type { ForwardingContext } from './forwarding.js'
import { KeptCall } from './kept-call.js'
import { NodeSearch } from './node-search.js'

/** Wraps a unary method so that its calls are routed to the serving node and retried where that is safe. */
export function keptUnary(method: UnaryMethod, place: CallPlace, forwarding: ForwardingContext): UnaryMethod {
  return {
    ...method,
    handle(request, call) {
      const search = new NodeSearch(call.context, place, forwarding)
      // The local replica can respond, so the call never needs to be forwarded.
      if (place === 'store' && search.isHere) method.handle(request, call)
      else new KeptUnary(method, call, { request, search, forwarding }).begin()
    }
  }
}

interface KeptUnaryOptions {
  readonly request: Buffer
  readonly search: NodeSearch
  readonly forwarding: ForwardingContext
}

class KeptUnary extends KeptCall<UnaryCall> implements UnaryCall {
  protected readonly messages: readonly Buffer[]

  constructor(
    private readonly method: UnaryMethod,
    call: UnaryCall,
    { request, search, forwarding }: KeptUnaryOptions
  ) {
    super(call, search, forwarding)
    this.messages = [request]
  }

  begin(): void {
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

  protected answer(message: Buffer): void {
    this.call.reply(message)
  }
}
