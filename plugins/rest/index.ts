import { all, DashboardAddress, definePlugin, provide } from '../../src/kernel/index.js'
import { createPortCheck, HttpEndpoint, Interceptor } from '../../src/wire/index.js'
import { HttpPort } from './http-port.js'

/** Opens the HTTP port, and serves the routes of all plugins along with login, OpenAPI and the actuator. */
export default definePlugin({
  name: 'rest',
  version: '1.0.0',
  kernel: '*',
  // `HttpPort` fills these in once it is listening. It cannot be these services itself, because its routes depend on them.
  services: [provide(DashboardAddress, {}, () => ({})), provide(HttpEndpoint, {}, () => ({}))],
  // Routes run the interceptors, so the plugins that contribute them must start before the first request.
  inject: { port: HttpPort, interceptors: all(Interceptor) },
  start: ({ port }) => port.open(),
  stop: ({ port }) => port.close(),
  check: createPortCheck('http')
})
