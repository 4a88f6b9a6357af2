import type {
  GrpcMethod,
  ServerCall,
  StreamCall,
  StreamListener,
  StreamMethod,
  UnaryCall,
  UnaryMethod
} from './service-api.js'

type MethodOptions = Pick<GrpcMethod, 'anyContext' | 'place' | 'operation'>

type ListHandler = (request: Buffer, call: ServerCall) => Iterable<Buffer> | Promise<Iterable<Buffer>>

/** Creates a unary method from a handler that returns the reply. If the handler throws, the call fails with that error. */
export function unaryMethod(
  path: string,
  handler: (request: Buffer, call: UnaryCall) => Buffer | Promise<Buffer>,
  options: MethodOptions = {}
): UnaryMethod {
  return {
    ...options,
    kind: 'unary',
    path,
    handle(request, call) {
      const reply = handler(request, call)
      if (Buffer.isBuffer(reply)) call.reply(reply)
      else reply.then(message => call.reply(message)).catch((error: unknown) => call.fail(error))
    }
  }
}

/** Creates a server-streaming method from a handler that returns a finite list of messages, which are sent with backpressure. */
export function listStreamMethod(
  path: string,
  handler: ListHandler,
  options: MethodOptions = {}
): StreamMethod {
  return { ...options, kind: 'serverStream', path, open: call => new ListResponder(call, handler) }
}

class ListResponder implements StreamListener {
  #messages: Iterator<Buffer> | undefined

  constructor(
    private readonly call: StreamCall,
    private readonly handler: ListHandler
  ) {}

  onMessage(request: Buffer): void {
    const { call } = this
    Promise.resolve(this.handler(request, call))
      .then(messages => {
        if (call.cancelled) return
        this.#messages = messages[Symbol.iterator]()
        this.onDrain()
      })
      .catch((error: unknown) => call.fail(error))
  }

  onHalfClose(): void {}

  onCancel(): void {
    this.#messages = undefined
  }

  onDrain(): void {
    const messages = this.#messages
    if (messages === undefined) return
    for (;;) {
      const next = messages.next()
      if (next.done) break
      if (!this.call.write(next.value)) return
    }
    this.#messages = undefined
    this.call.end()
  }
}
