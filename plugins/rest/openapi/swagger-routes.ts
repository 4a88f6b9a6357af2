import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { DOCUMENTATION } from '../descriptions/documentation.js'
import type { Routes } from '../http-server.js'
import { needs } from '../needs.js'
import { pathParameter } from '../parameters.js'

/** The style of Swagger UI has its icons as `data:` images. */
const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

const PAGE = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>REST API</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="swagger-ui.css">
<main id="api"><noscript>This page needs JavaScript. <a href="../v3/api-docs">The description as JSON</a></noscript></main>
<script src="swagger-ui-bundle.js"></script>
<script src="start.js"></script>
</html>
`

/** Only the browser knows the whole address of the server, with the prefix that a proxy may have added. */
const START = `const root = new URL('..', location.origin + location.pathname).href.slice(0, -1)
const domNode = document.getElementById('api')
fetch(root + '/v3/api-docs')
  .then(answer => (answer.ok ? answer.json() : Promise.reject(new Error('status ' + answer.status))))
  .then(spec => SwaggerUIBundle({ domNode, spec: { ...spec, servers: [{ url: root }] }, validatorUrl: null, deepLinking: true }))
  .catch(error => domNode.replaceChildren('The description could not be loaded (' + error.message + '). Reload the page.'))
`

const SCRIPT = 'text/javascript; charset=utf-8'
const FILE_TYPES: ReadonlyMap<string, string> = new Map([
  ['start.js', SCRIPT],
  ['swagger-ui-bundle.js', SCRIPT],
  ['swagger-ui.css', 'text/css; charset=utf-8'],
  ['swagger-ui-bundle.js.LICENSE.txt', 'text/plain; charset=utf-8']
])

/** Swagger UI. A file is read at the first request for it, and all callers share its bytes. */
export function swaggerRoutes(): Routes {
  const files = new Map<string, Promise<Buffer>>([['start.js', Promise.resolve(Buffer.from(START))]])
  return app => {
    app.get('/swagger-ui.html', needs('AUTHENTICATED', DOCUMENTATION.entrance), async (request, reply) =>
      reply.redirect(`swagger-ui/index.html${/\?.*/.exec(request.url)?.[0] ?? ''}`, 302)
    )
    app.get('/swagger-ui/index.html', needs('AUTHENTICATED', DOCUMENTATION.page), async (_request, reply) =>
      reply.type('text/html; charset=utf-8').header('Content-Security-Policy', POLICY).send(PAGE)
    )
    app.get('/swagger-ui/:file', needs('OPEN', DOCUMENTATION.file), async (request, reply) => {
      const name = pathParameter(request, 'file')
      const type = FILE_TYPES.get(name)
      if (type === undefined) return reply.callNotFound()
      if (!files.has(name)) files.set(name, readCopy(name))
      const content = await files.get(name)!.catch(cause => {
        files.delete(name)
        throw new Error(`${name} of Swagger UI cannot be read. In a checkout, run "npm run bundle"`, {
          cause
        })
      })
      return reply.type(type).header('Cache-Control', 'max-age=3600').send(content)
    })
  }
}

/** `scripts/packaging/swagger-ui.mjs` makes the copies. */
async function readCopy(name: string): Promise<Buffer> {
  const manifest = createRequire(import.meta.url).resolve('myelin/package.json')
  return readFile(join(manifest, '../dist/bundle/swagger-ui', name))
}
