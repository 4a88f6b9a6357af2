import { extensionPoint, type Reservation, type SharedResource, token } from '../kernel/index.js'
import { type ContextGate, contextRefusal, type GrpcMethod } from '../wire/grpc/index.js'
import {
  type AccessGate,
  ALL_RIGHTS,
  type CallRights,
  clientOf,
  forwardedRights,
  GrpcStatus,
  ownerOf,
  ServerError
} from '../wire/index.js'

/**
 * A service that only other nodes may call. Its methods are ordinary `GrpcMethod`s, with `call.peer` set to the name of the calling node.
 * All of them are `anyContext`, so the service interprets the context itself. They become available once all plugins have started; until
 * then, calls fail with AXONIQ-1500 and `isUnprocessed`.
 */
export interface NodeService {
  readonly methods: readonly GrpcMethod[]
}

export const NodeService = extensionPoint<NodeService>('peers/NodeService@1')

/** Exposes the client-facing methods to peers, so that peers can forward client calls. The gRPC plugin registers the methods when ready. */
export interface ClientMethods {
  serve(
    methods: readonly GrpcMethod[],
    gate?: ContextGate,
    access?: AccessGate,
    memory?: SharedResource
  ): void
}

export const ClientMethods = token<ClientMethods>('peers/ClientMethods@1')

type MethodTable = ReadonlyMap<string, GrpcMethod>

/** All methods that peers may call on this node, by path. */
export class ServedMethods implements ClientMethods {
  #nodeMethods: () => readonly GrpcMethod[] | undefined = () => []
  #forNodes: MethodTable | undefined
  #forClients: MethodTable | undefined
  #access: AccessGate | undefined
  #gate: ContextGate | undefined
  #memory: SharedResource | undefined

  constructor(private readonly node: string) {}

  /** Registers the methods that only nodes may call. While `methods` returns undefined, it is called again on each lookup. */
  serveNodes(methods: () => readonly GrpcMethod[] | undefined): void {
    this.#nodeMethods = methods
    this.#forNodes = undefined
  }

  serve(
    methods: readonly GrpcMethod[],
    gate?: ContextGate,
    access?: AccessGate,
    memory?: SharedResource
  ): void {
    this.#memory = memory
    this.#forClients = indexByPath(methods)
    this.#gate = gate
    this.#access = access
  }

  /** Returns the method for a call. Throws a `ServerError` if the method is unknown or the context is rejected. Nothing has run yet. */
  find(path: string, context: string): GrpcMethod {
    this.#forNodes ??= indexByPath(this.#nodeMethods())
    const method = this.#forNodes?.get(path) ?? this.#forClients?.get(path)
    if (method === undefined) throw this.#missing(path)
    const refusal = contextRefusal(method, context, this.#gate)
    if (refusal !== undefined) throw refusal
    return method
  }

  /** Returns the rights of the client on whose behalf a peer calls. A peer that calls a node method on its own behalf has all rights. */
  rightsOf(method: GrpcMethod, context: string, caller: string | undefined): CallRights {
    const { path, anyContext, operation = 'AUTHENTICATED' } = method
    if (caller === undefined && this.#forNodes?.has(path)) return ALL_RIGHTS
    return forwardedRights(caller, { operation, context: anyContext ? undefined : context }, this.#access)
  }

  /** Opens the reservation of a call that `node` has forwarded for a client. Returns undefined for a call that `node` makes for itself. */
  reserveFor(
    method: GrpcMethod,
    context: string,
    readRights: () => CallRights,
    node: string
  ): Reservation | undefined {
    if (this.#forNodes?.has(method.path)) return undefined
    const client = clientOf(`node ${node}`, method)
    return this.#memory?.reserve(ownerOf(method.anyContext ? undefined : context, readRights(), client))
  }

  #missing(path: string): ServerError {
    if (this.#forNodes === undefined || this.#forClients === undefined)
      return new ServerError(
        'AXONIQ-1500',
        `Node ${this.node} is not serving calls because it is starting or stopping`
      )
    const message = `Node ${this.node} does not implement ${path}; it may be running a different version`
    return new ServerError('AXONIQ-0001', message, { status: GrpcStatus.UNIMPLEMENTED })
  }
}

function indexByPath(methods: readonly GrpcMethod[] | undefined): MethodTable | undefined {
  return methods && new Map(methods.map(method => [method.path, method]))
}
