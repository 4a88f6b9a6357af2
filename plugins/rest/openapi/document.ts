import {
  OPERATIONS,
  type Operation,
  type ParameterDescription,
  type RouteDescription
} from '../../../src/wire/index.js'
import { inPath } from '../descriptions/shapes.js'
import type { ListedRoute } from '../route-table.js'
import { contentOf, responsesOf } from './responses.js'
import { allowNulls } from './schemas.js'

export interface DocumentOptions {
  readonly product: string
  readonly version: string
  /** The way from the document to the root of the server. It is relative, so that it holds behind any proxy. */
  readonly root: string
}

const INTERNAL = { name: 'Internal', description: 'No public API: these paths change without notice.' }
const UNDESCRIBED: RouteDescription = {
  summary: 'The plugin of this route does not describe it',
  answers: { 200: { description: 'Not described' } }
}
const INTRODUCTION = `Everything that this port answers. Each GET also answers HEAD. Unknown members of a body are ignored, and optional ones may be null.
An error with a code has it in the header \`AxonIQ-ErrorCode\` too. Credentials and roles are needed only if access control is on.`

/** The routes as a document of OpenAPI 3.1, whose schemas are plain JSON Schema. */
export function openApiDocument(
  routes: readonly ListedRoute[],
  { product, version, root }: DocumentOptions
): object {
  const paths: Record<string, Record<string, object>> = {}
  for (const route of routes) {
    const path = route.path.replace(/:(\w+)/g, '{$1}').replace(/\*$/, '{rest}')
    paths[path] = { ...paths[path], [route.method.toLowerCase()]: operationOf(route) }
  }
  const groups = new Set(routes.map(groupOf))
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

function operationOf(route: ListedRoute): object {
  const { method, path, operation, description = UNDESCRIBED } = route
  const { summary, details, body } = description
  const parameters = parametersOf(route)
  const isInternal = groupOf(route) === INTERNAL.name
  return {
    operationId: method.toLowerCase() + path.replaceAll(':', 'by-').replace('*', 'rest').replaceAll('/', '_'),
    tags: [groupOf(route)],
    summary,
    description: [isInternal && `**${INTERNAL.description}**`, details, rightsOf(operation)]
      .filter(Boolean)
      .join('\n\n'),
    parameters,
    requestBody: body && {
      description: body.description,
      required: body.required,
      content: contentOf({ ...body, schema: allowNulls(body.schema ?? {}) })
    },
    responses: responsesOf({ ...description, parameters }, route),
    security: operation === 'OPEN' ? [] : [{ token: [] }, { user: [] }],
    'x-operation': operation,
    ...(isInternal && { 'x-internal': true }),
    ...(description === UNDESCRIBED && { 'x-undescribed': true })
  }
}

/** OpenAPI wants every parameter of the path, also those that the description leaves out. */
function parametersOf({ path, description }: ListedRoute): ParameterDescription[] {
  const described = description?.parameters ?? []
  const ofPath = [...path.matchAll(/:(\w+)|\*$/g)].map(([, name = '*']) => ({
    ...(described.find(parameter => parameter.in === 'path' && parameter.name === name) ??
      inPath(name, 'A part of the path', name)),
    name: name === '*' ? 'rest' : name,
    required: true
  }))
  return [...ofPath, ...described.filter(parameter => parameter.in !== 'path')]
}

function groupOf({ path, description }: ListedRoute): string {
  return path.startsWith('/internal/') ? INTERNAL.name : (description?.group ?? 'Plugins')
}

function rightsOf(operation: Operation): string {
  if (operation === 'OPEN') return 'Needs no credentials.'
  if (operation === 'AUTHENTICATED') return 'For every known caller.'
  return `Needs the role ${OPERATIONS[operation].join(' or ')}.`
}
