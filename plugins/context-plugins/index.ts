import {
  PluginActivations,
  PluginAdministration,
  PluginHost,
  PluginHostToken,
  pluginHealth
} from '../../src/activation/index.js'
import { ClusterToken } from '../../src/cluster/index.js'
import {
  Clock,
  contribute,
  definePlugin,
  HealthCheck,
  KernelInfo,
  Logger,
  provide,
  Settings
} from '../../src/kernel/index.js'
import { NodeService } from '../../src/peers/index.js'
import { HttpRoutes, InterceptionToken } from '../../src/wire/index.js'
import { ActivationServices } from './activation-services.js'
import { pluginRoutes } from './plugin-routes.js'

const NODE = { services: ActivationServices, cluster: ClusterToken }

/** Runs the plugins that operators activate per context, and serves the routes that manage them. */
export default definePlugin({
  name: 'context-plugins',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(
      PluginHostToken,
      { ...NODE, interception: InterceptionToken, info: KernelInfo, log: Logger },
      ({ services, info, ...others }) => {
        const added = info.plugins.filter(({ isDefault }) => !isDefault)
        const loaded = added.map(({ name, version, isNodeWide, isPerContext }) => ({
          name,
          version,
          isNodeWide,
          isPerContext
        }))
        return new PluginHost({ ...services, ...others, loaded })
      }
    ),
    provide(
      PluginAdministration,
      { ...NODE, host: PluginHostToken },
      ({ services, ...others }) => new PluginAdministration({ ...services, ...others })
    ),
    provide(PluginActivations, PluginHostToken),
    contribute(NodeService, PluginHostToken),
    contribute(NodeService, PluginAdministration),
    contribute(
      HttpRoutes,
      { ...NODE, administration: PluginAdministration, host: PluginHostToken, settings: Settings },
      ({ services, cluster, administration, host, settings }) => ({
        routes: pluginRoutes({
          administration,
          plugins: services.plugins,
          cluster,
          host,
          isEnabled: settings.boolean('axoniq.axonserver.plugins-enabled')
        })
      })
    ),
    contribute(
      HealthCheck,
      { cluster: ClusterToken, settings: Settings, clock: Clock },
      ({ cluster, settings, clock }) =>
        pluginHealth(cluster, settings.list('myelin.node-local-plugins'), clock)
    )
  ],
  inject: PluginHostToken,
  start: host => host.start(),
  stop: host => host.stop()
})
