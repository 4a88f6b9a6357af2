import { PluginStates, ReplicatedStates } from '../../src/activation/index.js'
import { ClusterToken } from '../../src/cluster/index.js'
import { Clock, contribute, definePlugin, provide } from '../../src/kernel/index.js'
import { NodeService } from '../../src/peers/index.js'

/** Gives each plugin a replicated key-value store in each context. */
export default definePlugin({
  name: 'plugin-state',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(
      ReplicatedStates,
      { cluster: ClusterToken, clock: Clock },
      ({ cluster, clock }) => new ReplicatedStates(cluster, clock)
    ),
    provide(PluginStates, ReplicatedStates),
    contribute(NodeService, ReplicatedStates)
  ]
})
