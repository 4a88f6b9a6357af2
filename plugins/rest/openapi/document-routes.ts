import { Type } from '../../../src/api/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { openApiDocument } from './document.js'

const COMMON = { method: 'GET', operation: 'OPEN', group: 'Documentation' } as const
const DOCUMENTS = [
  { path: '/v3/api-docs', root: '..', prefix: '/', summary: 'Get the OpenAPI document of this port' },
  { path: '/v3/api-docs/api', root: '../..', prefix: '/v1/', summary: 'Get the OpenAPI document of /v1' }
]
const SWAGGER_CONFIG = { url: '../v3/api-docs', validatorUrl: '' }

/** Returns the routes that serve the OpenAPI documents. Each document is built from `allRoutes` when it is first requested. */
export function openApiRoutes(
  { product, version }: { readonly product: string; readonly version: string },
  allRoutes: () => readonly HttpRoute[]
): HttpRoute[] {
  const documents = DOCUMENTS.map(({ path, root, prefix, summary }) => {
    const routes = () => allRoutes().filter(route => route.path.startsWith(prefix))
    let body: Buffer | undefined
    return defineRoute({
      ...COMMON,
      path,
      summary,
      responses: {
        200: {
          description: 'An OpenAPI 3.1 document',
          schema: Type.Object({ openapi: Type.String(), info: Type.Object({}), paths: Type.Object({}) })
        }
      },
      handle() {
        body ??= Buffer.from(JSON.stringify(openApiDocument(routes(), { product, version, root })))
        return { type: 'application/json', body }
      }
    })
  })
  const config = defineRoute({
    ...COMMON,
    path: '/v3/api-docs/swagger-config',
    summary: 'Get the configuration for Swagger UI',
    responses: {
      200: {
        description: '`url` is relative to the Swagger UI page',
        schema: Type.Object({ url: Type.String(), validatorUrl: Type.String() }),
        example: SWAGGER_CONFIG
      }
    },
    handle: () => ({ json: SWAGGER_CONFIG })
  })
  return [...documents, config]
}
