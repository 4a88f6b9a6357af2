import { PluginHostToken } from '../../src/activation/index.js'
import { ClusterToken, ContextRouter } from '../../src/cluster/index.js'
import { definePlugin, provide, Settings } from '../../src/kernel/index.js'
import { ContextGate, RouteResolver } from '../../src/wire/grpc/index.js'
import { ClientPlacement } from './client-placement.js'

/** Routes clients and their calls by the role of each node: PRIMARY, MESSAGING_ONLY, ACTIVE_BACKUP or PASSIVE_BACKUP. */
export default definePlugin({
  name: 'routing',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(ContextRouter, { cluster: ClusterToken, settings: Settings }, ({ cluster, settings }) => {
      const backupsServeMessages = !settings.boolean(
        'axoniq.axonserver.force-connection-to-primary-or-messaging-node'
      )
      return new ContextRouter({ ...cluster.view, backupsServeMessages })
    }),
    provide(ContextGate, ContextRouter),
    provide(RouteResolver, ContextRouter)
  ],
  // A node may serve a context only once it knows which plugins the context requires.
  inject: { placement: ClientPlacement, host: PluginHostToken },
  start: ({ placement }) => placement.start()
})
