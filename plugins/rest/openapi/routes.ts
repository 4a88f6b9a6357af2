import { Type } from '../../../src/api/index.js'
import { readBundledFile } from '../../../src/kernel/index.js'
import { BadRequest, defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import { HTML_RESPONSE_DOC, redirect } from '../page-route.js'
import { openApiDocument } from './document.js'

const DOCUMENTATION = { method: 'GET', operation: 'OPEN', group: 'Documentation' } as const
/** The paths below `/internal`, except for Axon Server's. Only the dashboard and the command line call them (ADR 24). */
const PRIVATE_PATH = /^\/internal\/(?!raft\/|context\/:context\/stepdown$)/
const DOCUMENTS = [
  {
    path: '/v3/api-docs',
    root: '..',
    includes: (path: string) => !PRIVATE_PATH.test(path),
    summary: 'Get the OpenAPI document of this port'
  },
  {
    path: '/v3/api-docs/api',
    root: '../..',
    includes: (path: string) => path.startsWith('/v1/'),
    summary: 'Get the OpenAPI document of /v1'
  },
  // The fuzzers and the tests of access control find the routes in this one.
  {
    path: '/internal/api-docs',
    root: '..',
    includes: () => true,
    summary: 'Get the OpenAPI document of all routes, including the internal ones'
  }
]
const SWAGGER_CONFIG = { url: '../v3/api-docs', validatorUrl: '' }

/** Returns the routes that serve the OpenAPI documents. Each document is built from `allRoutes` when it is first requested. */
export function openApiRoutes(
  { product, version }: { readonly product: string; readonly version: string },
  allRoutes: () => readonly HttpRoute[]
): HttpRoute[] {
  const documents = DOCUMENTS.map(({ path, root, includes, summary }) => {
    const routes = () => allRoutes().filter(route => includes(route.path))
    let body: Buffer | undefined
    return defineRoute({
      ...DOCUMENTATION,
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
    ...DOCUMENTATION,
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

/** The Content Security Policy. It allows `data:` images, because Swagger UI's stylesheet embeds its icons that way. */
const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

const PAGE = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>REST API</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="swagger-ui.css">
<main id="api"><noscript>This page requires JavaScript. <a href="../v3/api-docs">View the OpenAPI document as JSON</a></noscript></main>
<script src="swagger-ui-bundle.js"></script>
<script src="start.js"></script>
</html>
`

/** The script that starts Swagger UI. It computes the server's URL, because only the browser knows the prefix that a proxy has added. */
const START = `const root = new URL('..', location.origin + location.pathname).href.slice(0, -1)
const domNode = document.getElementById('api')
fetch(root + '/v3/api-docs')
  .then(response => (response.ok ? response.json() : Promise.reject(new Error('status ' + response.status))))
  .then(spec => SwaggerUIBundle({ domNode, spec: { ...spec, servers: [{ url: root }] }, validatorUrl: null, deepLinking: true }))
  .catch(error => domNode.replaceChildren('The OpenAPI document could not be loaded (' + error.message + '). Reload the page.'))
`

const SCRIPT = 'text/javascript; charset=utf-8'
const FILE_TYPES: ReadonlyMap<string, string> = new Map([
  ['start.js', SCRIPT],
  ['swagger-ui-bundle.js', SCRIPT],
  ['swagger-ui.css', 'text/css; charset=utf-8'],
  ['swagger-ui-bundle.js.LICENSE.txt', 'text/plain; charset=utf-8']
])

const SWAGGER = { method: 'GET', operation: 'AUTHENTICATED', group: 'Documentation' } as const

/** Returns the routes of Swagger UI. Each file is read when it is first requested, and then cached. */
export function swaggerRoutes(): HttpRoute[] {
  const files = new Map<string, Buffer>([['start.js', Buffer.from(START)]])
  return [
    defineRoute({
      ...SWAGGER,
      path: '/swagger-ui.html',
      summary: 'Redirect to Swagger UI',
      responses: { 302: { description: 'Redirects to `swagger-ui/index.html`' } },
      handle: ({ url }) => redirect(`swagger-ui/index.html${/\?.*/.exec(url)?.[0] ?? ''}`)
    }),
    defineRoute({
      ...SWAGGER,
      path: '/swagger-ui/index.html',
      summary: 'Show Swagger UI',
      responses: {
        200: HTML_RESPONSE_DOC,
        302: { description: 'Redirects to the login page if the user is not logged in' }
      },
      handle: () => ({
        type: 'text/html; charset=utf-8',
        headers: { 'Content-Security-Policy': POLICY },
        body: PAGE
      })
    }),
    defineRoute({
      ...SWAGGER,
      path: '/swagger-ui/:file',
      operation: 'OPEN',
      summary: 'Get a script or stylesheet of Swagger UI',
      params: Type.Object({ file: Type.String({ description: 'File name', examples: ['swagger-ui.css'] }) }),
      responses: { 200: { description: 'The file', type: 'text/*', schema: Type.String() } },
      async handle({ params: { file } }) {
        const type = FILE_TYPES.get(file)
        if (type === undefined) throw new BadRequest('No such file', 404)
        const body = files.get(file) ?? (await readBundledFile(`swagger-ui/${file}`))
        files.set(file, body)
        return { type, headers: { 'Cache-Control': 'max-age=3600' }, body }
      }
    })
  ]
}
