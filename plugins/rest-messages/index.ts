import { all, Clock, contribute, definePlugin } from '../../src/kernel/index.js'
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
  services: [
    contribute(
      HttpRoutes,
      { calls: LocalCalls, others: all(RestRouteFactory), clock: Clock },
      ({ calls, others, clock }) => ({
        routes: [readRoutes, appendRoutes, searchRoute, ...others, dispatchRoutes].flatMap(routes =>
          routes(calls, clock)
        )
      })
    )
  ]
})
