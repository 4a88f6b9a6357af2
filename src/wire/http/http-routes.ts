import { extensionPoint, type Reservation, token } from '../../kernel/index.js'
import type { AuditDetails } from '../access/audit.js'
import type { CallRights } from '../access/call-rights.js'
import type { Operation } from '../access/operation.js'
import type { RouteDescription } from './route-description.js'

/** The extension point for HTTP routes. Any plugin can contribute routes; the `rest` plugin serves them. */
export interface HttpRoutes {
  readonly routes: readonly HttpRoute[]
}

export const HttpRoutes = extensionPoint<HttpRoutes>('wire/HttpRoutes@1')

/** The port on which the routes are served. */
export interface HttpEndpoint {
  /** The bound port, even if port 0 was configured. Set by the plugin that opens the port, once it is listening. */
  port?: number
  /** The bound port of the actuator, if it has one of its own. */
  actuatorPort?: number
}

export const HttpEndpoint = token<HttpEndpoint>('wire/HttpEndpoint@1')

/** An HTTP route as plain data, independent of any HTTP library. Use `defineRoute` to build one with a typed handler. */
export interface HttpRoute {
  /** A GET route also serves HEAD. */
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE' | 'OPTIONS'
  /** Relative to the server's context path, as in `/v1/moons/:name` or `/files/*`. `:name` matches one segment; `*` matches the rest. */
  readonly path: string
  /**
   * The operation that the caller must be permitted to perform in the request's `context`. It is checked before the body is read.
   * `AUTHENTICATED` admits every authenticated caller, regardless of context, and `OPEN` needs no credentials.
   */
  readonly operation: Operation
  /** Admits callers who have the permission in any context. The handler must then check `rights` for each context that it uses. */
  readonly anyContext?: boolean
  /**
   * Applies Axon Server's rule for administration routes. The query string or the `AxonIQ-Context` header may hold a comma-separated list
   * of contexts, and the caller needs the permission in each of them. Without a list, a GET request needs the permission in any context,
   * and other requests need it in `_admin`. A `:context` in the path is ignored.
   */
  readonly adminContext?: boolean
  /**
   * What the audit log records about a request, besides its caller, path and outcome. A function describes a valid request, `true` adds the
   * query parameters that the route declares, and `false` marks a route that changes nothing itself. By default, requests are audited unless
   * they are reads or messaging.
   */
  readonly audit?: boolean | ((request: HttpRequest, input: RouteInput) => AuditDetails)
  readonly description?: RouteDescription
  /** May throw a `BadRequest` or a `ServerError`, which determines the HTTP status. Any other error is logged and results in status 500. */
  handle(request: HttpRequest, input: RouteInput): HttpResponse | Promise<HttpResponse>
}

/** The request that a route's handler receives. */
export interface HttpRequest {
  /** The path and query string exactly as sent, including the context path. */
  readonly url: string
  /** The scheme that the client used, as reported by a trusted proxy if there is one. */
  readonly protocol: 'http' | 'https'
  /** The host and port that the client addressed, as reported by a trusted proxy if there is one. */
  readonly host: string
  /** The decoded values of `:name` and `*` in the route's path. They may contain slashes and `..`. */
  readonly params: Readonly<Record<string, string>>
  readonly query: URLSearchParams
  /** The request headers, by lowercase name. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>
  /**
   * Taken from `:context` in the path, the `context` parameter or the `AxonIQ-Context` header, in that order. Defaults to `default`. The
   * context is not guaranteed to exist.
   */
  readonly context: string
  readonly rights: CallRights
  /** The caller's IP address. */
  readonly from: string
  /** The memory that the request holds, including its body and its unsent response. Charge anything large that the handler retains. */
  readonly memory: Reservation
  /** Aborted when the response is complete, the caller disconnects or loses its permission, or the server stops. */
  readonly signal: AbortSignal
  /** The body, at most 1 MiB of UTF-8. Empty if there is none. */
  readonly text: string
  /** Parses the body as a JSON object. Throws a `BadRequest` if it is not one. */
  json(): Readonly<Record<string, unknown>>
}

/** The input of a request after validation against the route's description. */
export interface RouteInput {
  /** The path parameters, converted to the types of their schemas. */
  readonly params: Readonly<Record<string, unknown>>
  /** The query parameters that the route declares, converted to the types of their schemas. Defaults have been applied. */
  readonly query: Readonly<Record<string, unknown>>
  /** The parsed JSON body, without the optional members that were `null`. Undefined if the route describes no JSON body. */
  readonly body: unknown
}

/** The response of a route's handler. It has either `json` or `body`, or neither if it is empty. */
export interface HttpResponse<Json = unknown> {
  /** Defaults to 200. */
  readonly status?: number
  /** An array sends the header once for each element, as `Set-Cookie` requires. */
  readonly headers?: Readonly<Record<string, string | string[]>>
  readonly json?: Json
  /** The media type. Defaults to JSON for `json` and to plain text for `body`, both in UTF-8. */
  readonly type?: string
  /**
   * An iterable, such as a generator of server-sent events, is streamed with backpressure. The headers are sent with the first chunk. The
   * iterable must stop waiting for data when the request's `signal` is aborted.
   */
  readonly body?: string | Buffer | AsyncIterable<string | Buffer>
}

/** Rejects a request as invalid. The client receives the message with status 400, or with the given 4xx status. */
export class BadRequest extends Error {
  override readonly name = 'BadRequest'

  constructor(
    message: string,
    readonly statusCode = 400
  ) {
    super(message)
  }
}
