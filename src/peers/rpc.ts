import { type Clock, formatAddress, systemClock } from '../kernel/index.js'
import { type UnaryMethod, unaryMethod } from '../wire/grpc/index.js'
import { GrpcStatus, ServerError } from '../wire/index.js'
import type { NodeCallRequest, NodeCalls, PeerTarget } from './node-calls.js'

interface Codec<T> {
  encode(value: T): Buffer
  decode(message: Buffer): T
}

/**
 * A unary method that nodes call on each other. Messages are not validated, because peers are authenticated. A cluster runs mixed releases
 * during an upgrade, so new message fields must be optional, and fields and paths must never be renamed.
 */
export interface RpcMethod<Request, Response> extends Pick<NodeCallRequest, 'path' | 'lane'> {
  /** Default: 2 seconds. */
  readonly timeoutMs: number
  /** If set, a call by address succeeds even if the node at that address belongs to another cluster. */
  readonly inAnyCluster?: true
  readonly request: Codec<Request>
  readonly response: Codec<Response>
}

/** The outcome of `RpcClient.broadcast`. */
export interface BroadcastResult<Response> {
  /** The responses, by node name. */
  readonly responses: ReadonlyMap<string, Response>
  /** The nodes whose call failed or timed out. */
  readonly failed: readonly string[]
  /** The nodes in `failed` that lack this method, because of their release or their plugins. */
  readonly unsupported: readonly string[]
}

/** The codec of a response that is sent as is, without JSON encoding. */
export const RAW_BYTES: Codec<Buffer> = { encode: bytes => bytes, decode: bytes => bytes }

/** Defines a method for `RpcClient` and `rpcHandler`. By default both messages are JSON, and an empty message stands for `undefined`. */
export function defineRpc<Request, Response>(
  path: string,
  options: Partial<Omit<RpcMethod<Request, Response>, 'path'>> = {}
): RpcMethod<Request, Response> {
  return { path, timeoutMs: 2000, request: json(), response: json(), ...options }
}

/** Implements a method for a `NodeService`. The handler also receives the calling node's name. An error that it throws fails the call. */
export function rpcHandler<Request, Response>(
  { path, request, response }: RpcMethod<Request, Response>,
  handle: (request: Request, node: string) => NoInfer<Response> | Promise<NoInfer<Response>>
): UnaryMethod {
  return unaryMethod(
    path,
    async (message, call) => response.encode(await handle(request.decode(message), call.peer)),
    { anyContext: true }
  )
}

/** Calls methods on other nodes. */
export class RpcClient {
  constructor(
    private readonly calls: NodeCalls,
    private readonly clock: Clock
  ) {}

  /** Calls one node. Rejects with a `NodeCallError`: the handler's error, or AXONIQ-1500 if the node is unreachable or times out. */
  async call<Request, Response>(
    target: PeerTarget,
    method: RpcMethod<Request, Response>,
    request: NoInfer<Request>,
    timeoutMs = method.timeoutMs
  ): Promise<Response> {
    const { path, lane = 'messages', inAnyCluster } = method
    const peer = inAnyCluster && typeof target !== 'string' ? { ...target, inAnyCluster } : target
    const options = { timeoutMs, clock: this.clock }
    return method.response.decode(
      await callNode(this.calls, peer, { path, lane }, method.request.encode(request), options)
    )
  }

  /** Calls several nodes concurrently and waits for all of them. Never rejects. */
  async broadcast<Request, Response>(
    nodes: readonly string[],
    method: RpcMethod<Request, Response>,
    request: NoInfer<Request>,
    timeoutMs = method.timeoutMs
  ): Promise<BroadcastResult<Response>> {
    const responses = new Map<string, Response>()
    const failed: string[] = []
    const unsupported: string[] = []
    await Promise.all(
      nodes.map(node =>
        this.call(node, method, request, timeoutMs).then(
          response => responses.set(node, response),
          error => {
            failed.push(node)
            if (error instanceof ServerError && error.status === GrpcStatus.UNIMPLEMENTED)
              unsupported.push(node)
          }
        )
      )
    )
    return { responses, failed, unsupported }
  }
}

function json<T>(): Codec<T> {
  return {
    encode: value => Buffer.from(JSON.stringify(value) ?? ''),
    decode: message => (message.length === 0 ? undefined : JSON.parse(String(message))) as T
  }
}

export interface CallNodeOptions {
  readonly timeoutMs: number
  readonly clock?: Clock
}

/** A failed call to another node. Carries the remote service's code and message, or AXONIQ-1500 if the node did not respond. */
export class NodeCallError extends ServerError {
  constructor(
    error: ServerError,
    /** Whether the request is guaranteed to have had no effect. See `NodeCallListener.onFail`. */
    readonly isUnprocessed: boolean
  ) {
    const { status } = error
    super(error.code, error.message, status === undefined ? { cause: error } : { cause: error, status })
  }
}

/** Sends one request to another node and resolves with its response. Rejects with a `NodeCallError`. */
export function callNode(
  calls: NodeCalls,
  target: PeerTarget,
  request: NodeCallRequest,
  message: Buffer,
  { timeoutMs, clock = systemClock }: CallNodeOptions
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    let response: Buffer | undefined
    const fail = (error: ServerError, isUnprocessed = false) => {
      timer.cancel()
      reject(new NodeCallError(error, isUnprocessed))
    }
    const call = calls.open(target, request, {
      onMessage: received => {
        response = received
      },
      onEnd: () => {
        timer.cancel()
        if (response !== undefined) resolve(response)
        else fail(new ServerError('AXONIQ-0001', 'The peer ended the call without a response'))
      },
      onFail: fail
    })
    const timer = clock.after(timeoutMs, () => {
      call.cancel()
      const node = typeof target === 'string' ? target : formatAddress(target.host, target.port)
      fail(new ServerError('AXONIQ-1500', `Node ${node} did not respond within ${timeoutMs} ms`))
    })
    call.write(message)
    call.end()
  })
}
