import { type Loan, systemScheduler } from '../../kernel/index.js'
import { isReadOnly } from '../access/operation.js'
import { overloadError } from '../admission.js'
import type {
  GrpcMethod,
  ServerCall,
  StreamCall,
  StreamListener,
  StreamMethod,
  UnaryCall,
  UnaryMethod
} from './service-api.js'

type MethodOptions = Pick<GrpcMethod, 'anyContext' | 'route' | 'place' | 'operation' | 'audit'>

interface UnaryOptions extends MethodOptions {
  /** Set if the handler may load much more than it receives. Calls then wait until this many bytes can be borrowed. */
  readonly readBytesMax?: number | undefined
}

/**
 * Returns whether a method's request takes effect as a whole, so that its client needs to know whether it did. That excludes bidirectional
 * streams, which acknowledge their messages one by one.
 */
export function isWrite({ kind, route, operation }: GrpcMethod): boolean {
  if (kind === 'bidiStream' || route === 'store') return false
  return kind === 'clientStream' || (operation !== undefined && !isReadOnly(operation))
}

/** The `audit` of a service's methods, by method name. */
export type AuditTable = Readonly<Record<string, NonNullable<GrpcMethod['audit']>>>

/** Sets the `audit` of the methods that the table names. */
export function withAudit(table: AuditTable, methods: readonly GrpcMethod[]): GrpcMethod[] {
  return methods.map(method => {
    const audit = table[method.path.slice(method.path.lastIndexOf('/') + 1)]
    return audit === undefined ? method : { ...method, audit }
  })
}

type UnaryHandler = (request: Buffer, call: UnaryCall) => Buffer | Promise<Buffer>
type ListHandler = (request: Buffer, call: ServerCall) => Iterable<Buffer> | Promise<Iterable<Buffer>>

/**
 * Creates a unary method from a handler that returns the reply. If the handler throws, the call fails with that error. The request is
 * charged to the caller until the handler has finished, even if the call is cancelled, and is refused with AXONIQ-1900 if it does not fit.
 */
export function unaryMethod(
  path: string,
  handler: UnaryHandler,
  { readBytesMax, ...options }: UnaryOptions = {}
): UnaryMethod {
  return {
    ...options,
    kind: 'unary',
    path,
    handle(request, call) {
      const requestBytes = REQUEST_COPIES * request.length
      if (!call.memory.fits(requestBytes)) throw overloadError(call.memory, requestBytes)
      const memory = call.memory.fork()
      // The call's own reservation closes when the client cancels, but the handler still refers to the call.
      memory.charge(requestBytes + HANDLER_BYTES)
      let loan: Loan | undefined
      const release = () => {
        loan?.repay()
        memory.close()
      }
      const run = () => void respond(handler, request, call, release)
      if (readBytesMax !== undefined) loan = call.memory.borrow(readBytesMax, run)
      if (loan === undefined || loan.isGranted) run()
      else call.onCancel(() => loan.isGranted || release())
    }
  }
}

/** Estimated memory of a running handler, including the call that it refers to. */
export const HANDLER_BYTES = 6 * 1024
/** A handler also holds the request in decoded form, or in a log entry. */
const REQUEST_COPIES = 2

async function respond(
  handler: UnaryHandler,
  request: Buffer,
  call: UnaryCall,
  release: () => void
): Promise<void> {
  try {
    const reply = handler(request, call)
    call.reply(Buffer.isBuffer(reply) ? reply : await reply)
  } catch (error) {
    call.fail(error)
  } finally {
    release()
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

/** Encoding a list takes up to about 100 ns per byte, so it is sent in turns. */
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
        // The messages of an array exist already, whereas a generator creates each one when it is sent.
        if (Array.isArray(messages)) for (const { length } of messages as Buffer[]) call.memory.charge(length)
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
    systemScheduler.run(this.call.memory.owner, this.#send)
  }

  readonly #send = (): void => {
    try {
      for (let next = this.#messages?.next(); next !== undefined; next = this.#messages?.next()) {
        if (next.done) {
          this.#messages = undefined
          this.call.end()
          return
        }
        if (!this.call.write(next.value)) return
        if (!systemScheduler.isSpent) continue
        systemScheduler.enqueue(this.call.memory.owner, this.#send)
        return
      }
    } catch (error) {
      this.#messages = undefined
      this.call.fail(error)
    }
  }
}
