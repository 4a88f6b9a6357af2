import type { ErrorCode } from '../error-codes.js'

/** A JSON Schema, such as `{ type: 'integer', minimum: 0 }`. */
export type JsonSchema = Readonly<Record<string, unknown>>

/** What an HTTP route takes and answers, as plain data. The members follow the Operation Object of OpenAPI 3. Requests are checked against it. */
export interface RouteDescription {
  /** One line: what the route does. */
  readonly summary: string
  /** Further text, in Markdown. */
  readonly details?: string
  /** The heading under which the route is listed, such as `Contexts`. */
  readonly group?: string
  readonly parameters?: readonly ParameterDescription[]
  readonly body?: BodyDescription
  /** By HTTP status. */
  readonly answers: Readonly<Record<number, ContentDescription>>
  /** The codes with which the route can fail, besides those of access control. The error table has the status of each. */
  readonly errors?: readonly ErrorCode[]
}

export interface ParameterDescription {
  readonly name: string
  readonly in: 'path' | 'query' | 'header'
  readonly description: string
  /** A parameter in the path is always required. */
  readonly required?: boolean
  /** Of the value that the text stands for: `{ type: 'integer' }` fits `?limit=10`. */
  readonly schema: JsonSchema
  readonly example?: unknown
}

/** The body of a request or of an answer. Without `type` and `schema` it is empty. */
export interface ContentDescription {
  readonly description: string
  /** Media type; `application/json`, unless given. */
  readonly type?: string
  /** Of an answer: what each of its own headers means, by name. */
  readonly headers?: Readonly<Record<string, string>>
  readonly schema?: JsonSchema
  readonly example?: unknown
}

export interface BodyDescription extends ContentDescription {
  readonly required?: boolean
}
