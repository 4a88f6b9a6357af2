import type { FastifyInstance, InjectOptions } from 'fastify'
import type { Test } from 'tap'
import { HttpListener, type HttpListenerOptions } from '../../../plugins/rest/http-listener.js'
import { createHttpServer, type HttpServerOptions, type Routes } from '../../../plugins/rest/http-server.js'
import { contributedRoutes } from '../../../plugins/rest/run-route.js'
import { type Logger, silentLogger } from '../../../src/kernel/index.js'
import type { HttpRoutes } from '../../../src/wire/index.js'

const server = {
  product: 'Product',
  version: '1.2.3',
  contextPath: '',
  trustProxy: false,
  log: silentLogger
}

/** An HTTP server without a port, closed when the test is over. */
export async function serve(
  t: Test,
  routes: readonly Routes[],
  changes: Partial<HttpServerOptions> = {}
): Promise<FastifyInstance> {
  const app = createHttpServer({ ...server, ...changes }, routes)
  await app.ready()
  t.teardown(() => app.close())
  return app
}

/** The routes of a plugin, without access control. */
export function contributed(routes: HttpRoutes): Routes {
  return contributedRoutes([routes], { log: silentLogger })
}

/** An HTTP port that does not listen yet, closed when the test is over. */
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

/** Status and body, parsed if it is JSON. */
export async function ask(app: FastifyInstance, request: InjectOptions | string) {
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
