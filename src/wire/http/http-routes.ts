import { token } from '../../kernel/index.js'
import type { CallRights } from '../access/call-rights.js'
import type { Operation } from '../access/operation.js'
import type { RouteDescription } from './route-description.js'

/** Routes on the HTTP port, contributed by a plugin, served by the plugin `rest`. Nothing here depends on an HTTP library. */
export interface HttpRoutes {
  readonly routes: readonly HttpRoute[]
}

export const HttpRoutes = token<HttpRoutes>('wire/HttpRoutes@1')

export interface HttpRoute {
  /** A route for GET answers HEAD too. */
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  /** Below the context path of the server. `:name` stands for one segment, `*` at the end for the rest: `/v1/moons/:name`, `/files/*`. */
  readonly path: string
  /**
   * What the caller must be allowed to do in the context of the request; checked before the body is read. `AUTHENTICATED` admits
   * every known caller, whatever the context, and `OPEN` everybody.
   */
  readonly operation: Operation
  /** True: the route is about several contexts, so the right in any one admits the caller. Check `rights` for each that you use. */
  readonly anyContext?: boolean
  readonly description?: RouteDescription
  /** May throw a `BadRequest`, or a `ServerError`, whose code decides the status. Any other error is logged and answered with 500. */
  handle(request: HttpRequest): HttpResponse | Promise<HttpResponse>
}

export interface HttpRequest {
  /** The decoded values of `:name` and `*` in the path of the route. They may contain slashes and `..`. */
  readonly params: Readonly<Record<string, string>>
  readonly query: URLSearchParams
  /** By their names in lower case. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>
  /** `:context` of the path, else the parameter `context` or the header `AxonIQ-Context`, else `default`. It need not exist. */
  readonly context: string
  readonly rights: CallRights
  /** Address of the caller. */
  readonly from: string
  /** Aborted when the answer is sent, the caller has gone or lost its right, or the server stops. */
  readonly signal: AbortSignal
  /** The body, at most 1 MiB of UTF-8; empty if there is none. */
  readonly text: string
  /** The body as a JSON object. Throws a `BadRequest` if it is none. */
  json(): Readonly<Record<string, unknown>>
}

/** Has `json` or `body`, or neither for an empty answer. */
export interface HttpResponse {
  /** 200, unless given. */
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
  readonly json?: unknown
  /** Media type of `body`; plain text in UTF-8, unless given. */
  readonly type?: string
  /**
   * An iterable, such as a generator of server-sent events, is sent piece by piece and only as fast as the caller reads. The headers
   * go out with its first piece. Whatever it waits for must end with `signal`.
   */
  readonly body?: string | Buffer | AsyncIterable<string | Buffer>
}

/** A request with a missing or wrong part. The client gets the message with status 400, or with another 4xx. */
export class BadRequest extends Error {
  override readonly name = 'BadRequest'

  constructor(
    message: string,
    readonly statusCode = 400
  ) {
    super(message)
  }
}
