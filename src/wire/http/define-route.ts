import type { Infer } from '../../api/index.js'
import type { AuditDetails } from '../access/audit.js'
import type { HttpRequest, HttpResponse, HttpRoute, RouteInput } from './http-routes.js'
import type { JsonSchema, ParameterDescription, RouteDescription } from './route-description.js'

type Responses = RouteDescription['answers']

/** A request whose `params`, `query` and `body` have been validated, and have the types of the route's schemas. */
export interface RouteRequest<Params = JsonSchema, Query = JsonSchema, Body = JsonSchema>
  extends Omit<HttpRequest, 'params' | 'query' | 'json'> {
  readonly params: Infer<Params>
  readonly query: Infer<Query>
  readonly body: Infer<Body>
}

/** A response whose `json` matches one of the schemas in `Declared`. */
type RouteResponse<Declared> = HttpResponse<
  {
    [Status in keyof Declared]: Declared[Status] extends { schema: infer Schema } ? Infer<Schema> : never
  }[keyof Declared]
>

/**
 * The argument of `defineRoute`. `params`, `query` and `headers` are object schemas with one property per parameter. The OpenAPI document
 * shows the `description` and the first example of each parameter and of `body`.
 */
export interface RouteDefinition<Params, Query, Body, Declared>
  extends Omit<HttpRoute, 'audit' | 'description' | 'handle'>,
    Omit<RouteDescription, 'parameters' | 'body' | 'answers'> {
  readonly params?: Params
  /**
   * A parameter with a `default` is optional for the client, and always present for the handler. An empty value for an optional parameter
   * is treated as absent. The exception is a string parameter that has neither constraints nor a default.
   */
  readonly query?: Query
  /** Headers are validated and documented, but not converted: the handler receives the raw values. */
  readonly headers?: JsonSchema
  /** If set, the request must have a body. Unknown members are accepted, and an optional member that is `null` is treated as absent. */
  readonly body?: Body
  /** The media type of `body`. A type other than JSON is documented but not parsed or validated, so the handler must read `text`. */
  readonly bodyType?: string
  /** The responses by HTTP status. They are documented and type-checked, but not validated at run time. */
  readonly responses: Declared
  /** See `HttpRoute.audit`. */
  readonly audit?: boolean | ((request: RouteRequest<Params, Query, Body>) => AuditDetails)
  /** May throw a `BadRequest` or a `ServerError`. The code of a `ServerError` determines the HTTP status. */
  handle(
    request: RouteRequest<Params, Query, Body>
  ): RouteResponse<Declared> | Promise<RouteResponse<Declared>>
}

/**
 * Defines an HTTP route for the `HttpRoutes` extension point. The route's schemas are used for request validation, the handler's types and
 * the OpenAPI document. Build them with `Type`, or write plain JSON Schema if you need no type inference. Each is compiled on first use.
 */
export function defineRoute<
  Params extends JsonSchema,
  Query extends JsonSchema,
  Body extends JsonSchema,
  Declared extends Responses
>(definition: RouteDefinition<Params, Query, Body, Declared>): HttpRoute {
  const {
    summary,
    details,
    group,
    errors,
    params,
    query,
    headers,
    body,
    bodyType,
    responses,
    audit,
    ...route
  } = definition
  const parameters = [
    ...describeParameters('path', params),
    ...describeParameters('query', query),
    ...describeParameters('header', headers)
  ]
  const typed = (request: HttpRequest, input: RouteInput) =>
    ({ ...request, ...input }) as unknown as RouteRequest<Params, Query, Body>
  return {
    ...route,
    ...(audit !== undefined && {
      audit: typeof audit === 'boolean' ? audit : (request, input) => audit(typed(request, input))
    }),
    description: {
      summary,
      details,
      group,
      parameters,
      body: body && { ...describeSchema(body), type: bodyType, required: true },
      answers: { ...responses },
      errors
    },
    handle: (request, input) => route.handle(typed(request, input))
  }
}

function describeParameters(
  location: ParameterDescription['in'],
  { properties = {}, required = [] }: JsonSchema = {}
): ParameterDescription[] {
  return Object.entries(properties as Record<string, JsonSchema>).map(([name, schema]) => ({
    name,
    in: location,
    ...describeSchema(schema),
    ...((required as string[]).includes(name) && schema.default === undefined && { required: true })
  }))
}

/** Splits the description and examples from a schema, because OpenAPI expects them next to the schema rather than inside it. */
function describeSchema({ description = '', examples = [], ...schema }: JsonSchema) {
  return { description: String(description), schema, example: (examples as unknown[])[0] }
}
