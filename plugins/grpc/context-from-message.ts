import { ObservedStream } from '../../src/peers/index.js'
import {
  type ContextGate,
  contextRefusal,
  type GrpcMethod,
  type StreamCall,
  type StreamListener,
  type StreamMethod
} from '../../src/wire/grpc/index.js'
import { admit, ownerOf } from '../../src/wire/index.js'

/** Wraps a method that has `contextOf`. Authorization, forwarding and `open` are deferred until the first message supplies the context. */
export function withContextFromMessage(method: GrpcMethod, gate: ContextGate | undefined): GrpcMethod {
  if (method.kind === 'unary' || method.contextOf === undefined) return method
  return { ...method, anyContext: true, open: call => new NamedContextStream(method, call, gate) }
}

class NamedContextStream implements StreamListener {
  #target: StreamListener | undefined
  #unwatchRights = () => {}

  constructor(
    private readonly method: StreamMethod,
    private readonly call: StreamCall,
    private readonly gate: ContextGate | undefined
  ) {}

  onMessage(message: Buffer): void {
    this.#target ??= this.#open(this.method.contextOf?.(message) || this.call.context)
    this.#target.onMessage(message)
  }

  onHalfClose(): void {
    if (this.#target === undefined) this.call.end()
    else this.#target.onHalfClose()
  }

  onCancel(): void {
    this.#unwatchRights()
    this.#target?.onCancel()
  }

  onDrain(): void {
    this.#target?.onDrain?.()
  }

  whileHolding(): Iterable<void> {
    return this.#target?.whileHolding?.() ?? []
  }

  #open(context: string): StreamListener {
    const { call, method } = this
    call.rights.check(context)
    const refusal = contextRefusal(method, context, this.gate)
    if (refusal !== undefined) throw refusal
    call.memory.transfer(ownerOf(context, call.rights, call.memory.owner.client))
    admit(call.memory)
    this.#unwatchRights = call.rights.hold(context, error => {
      call.fail(error)
      this.onCancel()
    })
    return method.open(new ObservedStream(call, this.#unwatchRights, undefined, context))
  }
}
