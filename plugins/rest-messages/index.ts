import { Clock, definePlugin } from '../../src/kernel/index.js'
import { LocalCalls, RestRouteFactory } from '../../src/wire/grpc/index.js'
import { HttpRoutes } from '../../src/wire/index.js'
import { appendRoutes } from './append-routes.js'
import { dispatchRoutes } from './dispatch-routes.js'
import { readRoutes } from './read-routes.js'
import { searchRoute } from './search-route.js'

/** Serves events, snapshots, searches, commands and queries over HTTP. Each route calls a gRPC method of this node. */
export default definePlugin({
  name: 'rest-messages',
  version: '1.0.0',
  kernel: '*',
  requires: [LocalCalls, Clock],
  extends: [HttpRoutes],
  register: ({ services }) => {
    services.add(HttpRoutes, bound => ({
      routes: [readRoutes, appendRoutes, searchRoute, ...bound.all(RestRouteFactory), dispatchRoutes].flatMap(
        routes => routes(bound.get(LocalCalls), bound.get(Clock))
      )
    }))
  }
})
