import { extensionPoint, type Reservation, token } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import type { HttpRoute } from '../http/http-routes.js'

/** The caller on whose behalf an in-process call is made. An `HttpRequest` satisfies this interface. */
export interface LocalCaller {
  readonly context: string
  readonly rights: CallRights
  /** Network address of the caller. */
  readonly from: string
  /** The call's memory is charged to the owner of this reservation. */
  readonly memory: Reservation
  /** Cancels the call. The response iterator then ends without an error. */
  readonly signal: AbortSignal
}

/** Invokes this node's gRPC methods in-process, with the same authorization, interceptors and forwarding as a client's call. */
export interface LocalCalls {
  /**
   * Calls a method and yields its encoded responses. The requests are sent when iteration starts. The call is then half-closed, unless the
   * method is bidirectional. A slow consumer applies backpressure to the service. Iteration throws if the call fails, and breaking out of
   * the loop cancels the call.
   */
  call(path: string, requests: readonly Buffer[], caller: LocalCaller): AsyncIterable<Buffer>
}

export const LocalCalls = token<LocalCalls>('wire/LocalCalls@1')

/**
 * An extension point through which a plugin exposes its gRPC methods as HTTP routes. The `rest-messages` plugin serves these routes, so
 * they exist only on nodes that run it.
 */
export const RestRouteFactory = extensionPoint<(calls: LocalCalls) => HttpRoute[]>('wire/LocalCallRoutes@1')
