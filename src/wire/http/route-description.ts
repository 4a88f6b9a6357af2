import type { ErrorCode } from '../error-codes.js'

/** A JSON Schema, such as `{ type: 'integer', minimum: 0 }` or `Type.Integer({ minimum: 0 })`. */
export type JsonSchema = Readonly<Record<string, unknown>>

/** The input and responses of an HTTP route, modeled on OpenAPI's Operation Object. Requests are validated against it. */
export interface RouteDescription {
  /** What the route does, in one line. */
  readonly summary: string
  /** A longer explanation, in Markdown. */
  readonly details?: string | undefined
  /** The heading under which the route is listed, such as `Contexts`. */
  readonly group?: string | undefined
  readonly parameters?: readonly ParameterDescription[]
  readonly body?: BodyDescription | undefined
  /** The responses by HTTP status. */
  readonly answers: Readonly<Record<number, ContentDescription>>
  /** The error codes that the route can fail with, apart from those of access control. Each code implies an HTTP status. */
  readonly errors?: readonly ErrorCode[] | undefined
}

export interface ParameterDescription {
  readonly name: string
  readonly in: 'path' | 'query' | 'header'
  readonly description: string
  /** Path parameters are always required. */
  readonly required?: boolean
  /** The schema applies to the value after type conversion. For example, `{ type: 'integer' }` matches `?limit=10`. */
  readonly schema: JsonSchema
  readonly example?: unknown
}

/** The body of a request or response. It is empty if it has neither `type` nor `schema`. */
export interface ContentDescription {
  readonly description: string
  /** The media type. Defaults to `application/json`. */
  readonly type?: string | undefined
  /** For a response: the meaning of each custom header, by name. */
  readonly headers?: Readonly<Record<string, string>>
  readonly schema?: JsonSchema
  /** Defaults to a value assembled from the `examples` within `schema`. */
  readonly example?: unknown
}

export interface BodyDescription extends ContentDescription {
  readonly required?: boolean
}
