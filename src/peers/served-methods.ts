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
import { withCurrentNames } from './forwarding/call-forwarder.js'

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

/** A call from a peer that this node is going to serve. */
export interface AcceptedCall {
  /** Name of the calling node. */
  readonly node: string
  readonly method: GrpcMethod
  readonly context: string
  /** The rights of the client on whose behalf the peer calls. A peer that calls a node method on its own behalf has all rights. */
  readonly rights: CallRights
  /** Set if the peer has forwarded the call for a client, who is then charged for it. */
  readonly memory: Reservation | undefined
}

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
    this.#forClients = indexByPath(methods.map(withCurrentNames))
    this.#gate = gate
    this.#access = access
  }

  /** Accepts a call from `node`. Throws a `ServerError` if the method is unknown or the context is rejected. Nothing has run yet. */
  accept(node: string, path: string, context: string, caller: string | undefined): AcceptedCall {
    this.#forNodes ??= indexByPath(this.#nodeMethods())
    const nodeMethod = this.#forNodes?.get(path)
    const method = nodeMethod ?? this.#forClients?.get(path)
    if (method === undefined) throw this.#missing(path)
    const refusal = contextRefusal(method, context, this.#gate)
    if (refusal !== undefined) throw refusal
    const { anyContext, operation = 'AUTHENTICATED' } = method
    const authorized = { operation, context: anyContext ? undefined : context }
    const isForwarded = nodeMethod === undefined
    const rights =
      isForwarded || caller !== undefined ? forwardedRights(caller, authorized, this.#access) : ALL_RIGHTS
    const memory = isForwarded
      ? this.#memory?.reserve(ownerOf(authorized.context, rights, clientOf(`node ${node}`, method)))
      : undefined
    return { node, method, context, rights, memory }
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
  if (methods === undefined) return undefined
  const table = new Map(methods.map(method => [method.path, method]))
  for (const method of methods)
    if (method.kind === 'unary' && method.extension) table.set(method.extension.path, method)
  return table
}
