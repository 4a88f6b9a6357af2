import { PluginHostToken } from '../../src/activation/index.js'
import {
  ClusterToken,
  ContextRouter,
  createBalancingPlan,
  createEventLogs,
  createKnownProcessors,
  ReceiptLookups
} from '../../src/cluster/index.js'
import { aggregateFeature } from '../../src/eventstore/index.js'
import { Clock, contribute, definePlugin, provide, Settings } from '../../src/kernel/index.js'
import { MessagingCluster, MessagingToken } from '../../src/messaging/index.js'
import { NodeService, RpcClient } from '../../src/peers/index.js'
import { ContextGate, RouteResolver, waitForLeaderMs } from '../../src/wire/grpc/index.js'
import { CommandReceipts } from '../../src/wire/index.js'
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
    provide(RouteResolver, ContextRouter),
    provide(
      ReceiptLookups,
      { cluster: ClusterToken, routes: ContextRouter, settings: Settings, clock: Clock },
      ({ cluster: { options, view }, routes, settings, clock }) =>
        new ReceiptLookups({
          eventStore: view.eventStore,
          rpc: new RpcClient(options.calls, clock),
          routes,
          clock,
          waitForLeaderMs: waitForLeaderMs(settings)
        })
    ),
    provide(CommandReceipts, ReceiptLookups),
    contribute(NodeService, ReceiptLookups),
    provide(
      MessagingCluster,
      { cluster: ClusterToken, router: ContextRouter, servingNodes: ClientPlacement },
      ({ cluster, router, servingNodes }) => ({
        servingNodes,
        eventLogs: createEventLogs(cluster.view, router),
        autoBalanced: createBalancingPlan(cluster, router.node),
        knownProcessors: createKnownProcessors(cluster, router.node),
        prefetch: (context, routingKey) =>
          cluster.view.eventStore.peek(context)?.feature(aggregateFeature).prefetcher.commandSent(routingKey)
      })
    )
  ],
  // A node may serve a context only once it knows which plugins the context requires.
  inject: { placement: ClientPlacement, host: PluginHostToken, messaging: MessagingToken },
  start({ placement, messaging }) {
    placement.start()
    messaging.start()
  }
})
