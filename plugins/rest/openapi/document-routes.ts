import { DOCUMENTATION } from '../descriptions/documentation.js'
import type { Routes } from '../http-server.js'
import { needs } from '../needs.js'
import { openApiDocument } from './document.js'

/** `/v3/api-docs`. Each document is made at the first request for it. */
export function documentRoutes({ product, version }: { product: string; version: string }): Routes {
  return app => {
    const documents = [
      { path: '/v3/api-docs', root: '..', covers: '/', description: DOCUMENTATION.whole },
      { path: '/v3/api-docs/api', root: '../..', covers: '/v1/', description: DOCUMENTATION.api }
    ]
    for (const { path, root, covers, description } of documents) {
      const routes = () => app.routeTable.routes.filter(route => route.path.startsWith(covers))
      let document: Buffer | undefined
      app.get(path, needs('OPEN', description), async (_request, reply) => {
        document ??= Buffer.from(JSON.stringify(openApiDocument(routes(), { product, version, root })))
        return reply.type('application/json').send(document)
      })
    }
    app.get('/v3/api-docs/swagger-config', needs('OPEN', DOCUMENTATION.config), async () => ({
      url: '../v3/api-docs',
      validatorUrl: ''
    }))
  }
}
