import { token } from '../kernel/index.js'
import { type ContextGate, type GrpcMethod, refusalOf } from '../wire/grpc/index.js'
import {
  type AccessGate,
  ALL_RIGHTS,
  type CallRights,
  forwardedRights,
  GrpcStatus,
  ServerError
} from '../wire/index.js'

/** Methods for clients. Other nodes call them, too, for their clients. The plugin that serves clients registers them when it is ready. */
export interface ClientMethods {
  serve(methods: readonly GrpcMethod[], gate?: ContextGate, access?: AccessGate): void
}

export const ClientMethods = token<ClientMethods>('peers/ClientMethods@1')

type MethodTable = ReadonlyMap<string, GrpcMethod>

/** Everything that other nodes may call on this one, by path. */
export class ServedMethods implements ClientMethods {
  #nodeMethods: () => readonly GrpcMethod[] | undefined = () => []
  #forNodes: MethodTable | undefined
  #forClients: MethodTable | undefined
  #access: AccessGate | undefined
  #gate: ContextGate | undefined

  constructor(private readonly node: string) {}

  /** Methods that only nodes may call. Undefined: not ready yet; `methods` runs again at the next call. */
  serveNodes(methods: () => readonly GrpcMethod[] | undefined): void {
    this.#nodeMethods = methods
    this.#forNodes = undefined
  }

  serve(methods: readonly GrpcMethod[], gate?: ContextGate, access?: AccessGate): void {
    this.#forClients = tableOf(methods)
    this.#gate = gate
    this.#access = access
  }

  /** Throws a `ServerError` if the method is missing or refused. The call has had no effect then. */
  find(path: string, context: string): GrpcMethod {
    this.#forNodes ??= tableOf(this.#nodeMethods())
    const method = this.#forNodes?.get(path) ?? this.#forClients?.get(path)
    if (method === undefined) throw this.#missing(path)
    const refusal = refusalOf(method, context, this.#gate)
    if (refusal !== undefined) throw refusal
    return method
  }

  /** A node that calls a method for nodes in its own name may do everything. All other calls have the rights of a client. */
  rightsOf(method: GrpcMethod, context: string, caller: string | undefined): CallRights {
    const { path, anyContext, operation = 'AUTHENTICATED' } = method
    if (caller === undefined && this.#forNodes?.has(path)) return ALL_RIGHTS
    return forwardedRights(caller, { operation, context: anyContext ? undefined : context }, this.#access)
  }

  #missing(path: string): ServerError {
    if (this.#forNodes === undefined || this.#forClients === undefined)
      return new ServerError('AXONIQ-1500', `Node ${this.node} does not serve calls yet, or not any more`)
    const words = `Node ${this.node} does not know ${path}; it may run another version`
    return new ServerError('AXONIQ-0001', words, { status: GrpcStatus.UNIMPLEMENTED })
  }
}

function tableOf(methods: readonly GrpcMethod[]): MethodTable
function tableOf(methods: readonly GrpcMethod[] | undefined): MethodTable | undefined
function tableOf(methods: readonly GrpcMethod[] | undefined): MethodTable | undefined {
  return methods === undefined ? undefined : new Map(methods.map(method => [method.path, method]))
}
