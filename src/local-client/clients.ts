import type { Client as AnyClient, Middleware, Schema } from '../client/index.js'
import { perContextToken, type Reservation, token } from '../kernel/index.js'
import type { CallRights, Role } from '../wire/index.js'

/** Someone on whose behalf a plugin makes calls. Every HTTP request is one. */
export interface Caller {
  readonly context: string
  readonly rights: CallRights
  /** The caller's address, for the audit log. */
  readonly from?: string | undefined
  /** The calls' memory is charged to the owner of this reservation. */
  readonly memory: Reservation
  /** Closes the client. */
  readonly signal: AbortSignal
}

export interface PluginClientOptions {
  /** Usually the plugin's name. Interceptors and the audit log see the caller `plugin/NAME`. */
  readonly name: string
  readonly context: string
  /** What the client may do in its context. They are enforced even if access control is disabled. */
  readonly roles: readonly Role[]
  /** Closes the client. Without it, the client is closed when the node stops. */
  readonly signal?: AbortSignal | undefined
  /** Receives each error after which a stream, a subscription or a handler is retried, and the bugs of handlers. Defaults to the log. */
  readonly onError?: ((error: unknown) => void) | undefined
  /** Returns the text that callers, or the status of a persistent stream, show for a handler's error. Defaults to its message. */
  readonly describeError?: ((error: unknown) => string) | undefined
  /** Records `causationId` and `correlationId`. Defaults to false. */
  readonly causation?: boolean | undefined
  /** Creates spans if an OpenTelemetry SDK is registered. Defaults to false. */
  readonly tracing?: boolean | undefined
  readonly middleware?: readonly Middleware[] | undefined
}

/**
 * Creates clients that call this node without a network connection. Their calls are authorized, intercepted, limited and forwarded like
 * those of any other client. A call that is made while the node is starting waits until the node serves clients.
 */
export interface Clients {
  /** Returns a client with the context and the rights of a request. It is closed when the request ends, and does not retry. */
  for<S extends Schema = Schema>(request: Caller): Client<S>
  /** Returns a client that acts in the plugin's own name. */
  open<S extends Schema = Schema>(options: PluginClientOptions): Client<S>
}

export const Clients = token<Clients>('Clients@1')

export type Client<S extends Schema = Schema> = AnyClient<S>

/** The client of an activation. It has the activation's context and the roles in `perContext.roles`. */
export const Client = perContextToken<Client>('Client@1')
