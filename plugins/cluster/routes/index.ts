import { AccessAdministration } from '../../../src/access/index.js'
import { Administration, ClusterToken, ComponentMonitor } from '../../../src/cluster/index.js'
import { EventStoreToken } from '../../../src/eventstore/index.js'
import { contribute, lazy, optional, Settings } from '../../../src/kernel/index.js'
import { MessagingToken } from '../../../src/messaging/index.js'
import { HttpEndpoint, HttpRoutes } from '../../../src/wire/index.js'
import { accountRoutes } from './account-routes.js'
import { clusterRoutes } from './cluster-routes.js'
import { contextRoutes } from './context-routes.js'
import { groupRoutes } from './group-routes.js'
import { localTokenRoutes, nodeRoutes } from './node-routes.js'
import { quarantineRoutes } from './quarantine-routes.js'
import { raftRoutes } from './raft-routes.js'
import { recoveryRoutes } from './recovery-routes.js'
import { restoreRoutes } from './restore-routes.js'
import { scrubRoutes } from './scrub-routes.js'
import { statusRoute } from './status-route.js'
import { switchOverRoute } from './switch-over-route.js'

const PREFIX = 'axoniq.axonserver'

/** The HTTP routes for administration. */
export const ROUTES_BINDING = contribute(
  HttpRoutes,
  {
    cluster: ClusterToken,
    administration: Administration,
    access: AccessAdministration,
    monitor: ComponentMonitor,
    messaging: MessagingToken,
    eventStore: EventStoreToken,
    http: lazy(optional(HttpEndpoint)),
    settings: Settings
  },
  ({ cluster, administration, access, monitor, messaging, eventStore, http, settings }) => {
    const { repair, quorumRecovery, quarantine } = cluster
    const { node } = messaging
    const developmentMode = settings.boolean(`${PREFIX}.devmode.enabled`)
    const routes = [
      ...nodeRoutes({
        administration,
        refreshHealth: monitor.refresh,
        self: () => ({ ...node, httpPort: http()?.port ?? node.httpPort }),
        authentication: settings.boolean(`${PREFIX}.accesscontrol.enabled`),
        ssl: settings.boolean(`${PREFIX}.ssl.enabled`),
        developmentMode,
        pluginsEnabled: settings.boolean(`${PREFIX}.plugins-enabled`)
      }),
      ...clusterRoutes(administration, access),
      ...contextRoutes(administration, { developmentMode }),
      switchOverRoute(administration, messaging),
      statusRoute({ messaging, eventStore }, () => administration.contexts().map(({ context }) => context)),
      ...localTokenRoutes(eventStore),
      ...groupRoutes(administration),
      ...accountRoutes(access),
      ...scrubRoutes(repair, settings.string(`${PREFIX}.controldb-backup-location`)!),
      ...recoveryRoutes(quorumRecovery),
      ...restoreRoutes(administration),
      ...quarantineRoutes(quarantine),
      ...raftRoutes(administration)
    ]
    return { routes }
  }
)
