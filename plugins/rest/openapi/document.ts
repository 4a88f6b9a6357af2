import {
  type ContentDescription,
  ERROR_CODES,
  type ErrorCode,
  type HttpRoute,
  OPERATIONS,
  type Operation,
  type ParameterDescription,
  type RouteDescription
} from '../../../src/wire/index.js'
import { SpringErrorJson, STATUS_CODES } from '../error-responses.js'
import { allowNulls, buildExample } from './schemas.js'

export interface OpenApiOptions {
  readonly product: string
  readonly version: string
  /** The URL of the server's root. It is relative to the document, so that it stays correct behind any proxy. */
  readonly root: string
}

const INTERNAL = { name: 'Internal', description: 'Not a public API: these paths may change without notice.' }
const UNDESCRIBED: RouteDescription = {
  summary: 'The plugin provides no description for this route',
  answers: { 200: { description: 'No description available' } }
}
const INTRODUCTION = `All routes on this port. Every GET route also serves HEAD. Unknown members of a request body are ignored, and optional ones may be null.
Error codes are also sent in the \`AxonIQ-ErrorCode\` header. Credentials and roles are required only if access control is enabled.`

/** Builds the OpenAPI 3.1 document for these routes. */
export function openApiDocument(
  routes: readonly HttpRoute[],
  { product, version, root }: OpenApiOptions
): object {
  const paths: Record<string, Record<string, object>> = {}
  for (const route of routes) {
    const path = route.path.replace(/:(\w+)/g, '{$1}').replace(/\*$/, '{rest}')
    paths[path] = { ...paths[path], [route.method.toLowerCase()]: operationObject(route) }
  }
  const groups = new Set(routes.map(groupName))
  const internal = groups.delete(INTERNAL.name) ? [INTERNAL] : []
  return {
    openapi: '3.1.0',
    info: { title: `${product} API`, version, description: INTRODUCTION },
    servers: [{ url: root }],
    tags: [...[...groups].sort().map(name => ({ name })), ...internal],
    paths,
    components: {
      securitySchemes: {
        token: { type: 'apiKey', in: 'header', name: 'AxonIQ-Access-Token' },
        user: { type: 'http', scheme: 'basic' }
      }
    }
  }
}

function operationObject(route: HttpRoute): object {
  const { method, path, operation, description = UNDESCRIBED } = route
  const { summary, details, body } = description
  const parameters = allParameters(route)
  const isInternal = groupName(route) === INTERNAL.name
  return {
    operationId: method.toLowerCase() + path.replaceAll(':', 'by-').replace('*', 'rest').replaceAll('/', '_'),
    tags: [groupName(route)],
    summary,
    description: [isInternal && `**${INTERNAL.description}**`, details, describeAccess(operation)]
      .filter(Boolean)
      .join('\n\n'),
    parameters,
    requestBody: body && {
      description: body.description,
      required: body.required,
      content: mediaTypes({ ...body, schema: allowNulls(body.schema ?? {}) })
    },
    responses: responsesObject(route, { ...description, parameters }),
    security: operation === 'OPEN' ? [] : [{ token: [] }, { user: [] }],
    'x-operation': operation,
    ...(isInternal && { 'x-internal': true }),
    ...(description === UNDESCRIBED && { 'x-undescribed': true })
  }
}

/** OpenAPI requires every path parameter to be listed, even if the route does not describe it. */
function allParameters({ path, description }: HttpRoute): ParameterDescription[] {
  const described = description?.parameters ?? []
  const inPath = [...path.matchAll(/:(\w+)|\*$/g)].map(([, name = '*']) => ({
    ...(described.find(parameter => parameter.in === 'path' && parameter.name === name) ??
      ({ in: 'path', description: 'A path segment', schema: { type: 'string' }, example: name } as const)),
    name: name === '*' ? 'rest' : name,
    required: true
  }))
  return [...inPath, ...described.filter(parameter => parameter.in !== 'path')]
}

function groupName({ path, description }: HttpRoute): string {
  return path.startsWith('/internal/') ? INTERNAL.name : (description?.group ?? 'Plugins')
}

function describeAccess(operation: Operation): string {
  if (operation === 'OPEN') return 'Requires no credentials.'
  if (operation === 'AUTHENTICATED') return 'Available to every authenticated caller.'
  return `Requires the role ${OPERATIONS[operation].join(' or ')}.`
}

/** Combines a route's declared responses, the responses for its error codes, and the generic errors that the server itself sends. */
function responsesObject({ operation, method }: HttpRoute, description: RouteDescription): object {
  const { answers: declared, errors = [] } = description
  const byStatus = new Map(Object.entries(declared).map(([status, response]) => [Number(status), [response]]))
  const add = (status: number, response: ContentDescription) =>
    byStatus.set(status, [...(byStatus.get(status) ?? []), response])
  const accessErrors: ErrorCode[] = operation === 'OPEN' ? [] : ['AXONIQ-1000', 'AXONIQ-1001']
  for (const code of new Set([...errors, ...accessErrors])) {
    const { summary, remedy, httpStatus } = ERROR_CODES[code]
    // The guard responds to missing credentials with 401.
    const status = code === 'AXONIQ-1000' ? 401 : httpStatus
    const text = { type: 'text/plain', schema: { type: 'string' }, example: `[${code}] ${summary}` }
    // A route that declares a schema for this status has its own error format.
    add(status, { description: `\`${code}\`: ${summary} ${remedy}`, ...(!declared[status]?.schema && text) })
  }
  for (const [status, message] of genericErrors(description, method)) {
    const example = {
      ...(buildExample(SpringErrorJson) as object),
      status,
      error: STATUS_CODES[status],
      message
    }
    add(status, { description: message, schema: SpringErrorJson, example })
  }
  return Object.fromEntries([...byStatus].map(([status, responses]) => [status, responseObject(responses)]))
}

function* genericErrors(
  { parameters = [], body }: RouteDescription,
  method: string
): Iterable<[status: number, message: string]> {
  if (parameters.length > 0 || body !== undefined)
    yield [400, 'A parameter or the body is missing or invalid. See the message for details.']
  if (method !== 'GET') yield [403, 'The request is a cross-origin request from a browser.']
  if (parameters.some(parameter => parameter.in === 'path')) yield [404, 'Nothing exists at this path.']
  if (body === undefined) return
  yield [413, 'The request body is too large.']
  yield [415, 'The request body has an unsupported media type.']
}

function responseObject(responses: readonly ContentDescription[]): object {
  const content = Object.assign({}, ...responses.toReversed().map(mediaTypes))
  const headers = responses
    .flatMap(response => Object.entries(response.headers ?? {}))
    .map(([name, description]) => [name, { description, schema: { type: 'string' } }])
  return {
    description: responses.map(({ description }) => description).join('\n\n'),
    ...(headers.length > 0 && { headers: Object.fromEntries(headers) }),
    ...(Object.keys(content).length > 0 && { content })
  }
}

/** Returns the Media Type Objects by type, or none for an empty body. */
function mediaTypes({ type, schema, example }: ContentDescription): object {
  if (type === undefined && schema === undefined) return {}
  return { [type ?? 'application/json']: { schema, example: example ?? (schema && buildExample(schema)) } }
}
