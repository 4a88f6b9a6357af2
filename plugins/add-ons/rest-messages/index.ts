import { Clients, Clock, contribute, definePlugin, HttpRoutes, Scheduler } from '../../../src/plugin-api.js'
import { appendRoutes } from './append-routes.js'
import { dcbRoutes } from './dcb-routes.js'
import { dispatchRoutes } from './dispatch-routes.js'
import { readRoutes } from './read-routes.js'
import { scheduleRoute } from './schedule-route.js'
import { searchRoute } from './search-route.js'
import { streamRoutes } from './stream-routes.js'

/** Serves events, snapshots, searches, persistent streams, commands and queries over HTTP. Each route calls a gRPC method of this node. */
export default definePlugin({
  name: 'rest-messages',
  version: '1.0.0',
  kernel: '*',
  services: [
    contribute(
      HttpRoutes,
      { clients: Clients, clock: Clock, scheduler: Scheduler },
      ({ clients, clock, scheduler }) => ({
        routes: [
          readRoutes,
          appendRoutes,
          dcbRoutes,
          scheduleRoute,
          searchRoute,
          streamRoutes,
          dispatchRoutes
        ].flatMap(routes => routes(clients, clock, scheduler))
      })
    )
  ]
})
