import type { FastifyInstance, InjectOptions } from 'fastify'
import type { Test } from 'tap'
import { nodeRoutes } from '../../../plugins/cluster/routes/node-routes.js'
import { HttpListener, type HttpListenerOptions } from '../../../plugins/rest/http-listener.js'
import { createHttpServer, type HttpServerOptions } from '../../../plugins/rest/http-server.js'
import type { Administration } from '../../../src/cluster/index.js'
import { type Logger, silentLogger } from '../../../src/kernel/index.js'
import type { HttpRoute } from '../../../src/wire/index.js'

const server = {
  product: 'Product',
  version: '1.2.3',
  contextPath: '',
  trustProxy: false as const,
  log: silentLogger
}

/** Creates an HTTP server without a port, which is closed after the test. */
export async function serve(
  t: Test,
  routes: readonly (HttpRoute | readonly HttpRoute[])[],
  changes: Partial<HttpServerOptions> = {}
): Promise<FastifyInstance> {
  const app = createHttpServer({ ...server, ...changes }, routes.flat())
  await app.ready()
  t.teardown(() => app.close())
  return app
}

/** Returns a route that needs no credentials and responds with `body`. */
export function textRoute(path: string, body: string, changes: Partial<HttpRoute> = {}): HttpRoute {
  return { method: 'GET', path, operation: 'OPEN', handle: () => ({ body }), ...changes }
}

/** Creates an HTTP listener that is not listening yet, and is closed after the test. */
export function listener(t: Test, changes: Partial<HttpListenerOptions> = {}): HttpListener {
  const created = new HttpListener({
    ...server,
    hosts: ['127.0.0.1'],
    port: 0,
    portProperty: 'server.port',
    connectionsMax: 100,
    ...changes
  })
  t.teardown(() => created.close())
  return created
}

/** Injects a request and returns its response, with the body parsed if it is JSON. */
export async function inject(app: FastifyInstance, request: InjectOptions | string) {
  const { statusCode: status, headers, body } = await app.inject(request)
  const isJson = /json/.test(`${headers['content-type']}`)
  return { status, headers, body: (isJson ? JSON.parse(body) : body) as unknown, text: body }
}

export class ErrorLog implements Logger {
  readonly errors: unknown[] = []
  readonly trace = () => {}
  readonly debug = () => {}
  readonly info = () => {}
  readonly warn = () => {}
  readonly error = (fields: unknown) => void this.errors.push(fields)

  child(): Logger {
    return this
  }
}

/** Returns the routes that describe the nodes of `administration`, with every optional feature disabled. */
export function plainNodeRoutes(administration: Administration): HttpRoute[] {
  return nodeRoutes({
    administration,
    self: () => administration.nodes().find(({ name }) => name === administration.node)!,
    refreshHealth: async () => {},
    authentication: false,
    ssl: false,
    developmentMode: false,
    pluginsEnabled: true
  })
}
