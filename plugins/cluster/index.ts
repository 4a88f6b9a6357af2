import { AccessAdministration, PasswordHasher } from '../../src/access/index.js'
import {
  Administration,
  ClusterAccess,
  ClusterAdministration,
  ClusterToken,
  ComponentMonitor,
  FormationStatus
} from '../../src/cluster/index.js'
import { EventStoreToken } from '../../src/eventstore/index.js'
import {
  all,
  Clock,
  contribute,
  definePlugin,
  HealthCheck,
  KernelInfo,
  lazy,
  MetricsSource,
  provide,
  Settings
} from '../../src/kernel/index.js'
import { MessagingToken } from '../../src/messaging/index.js'
import { NodeService } from '../../src/peers/index.js'
import { ContextGate, GrpcService } from '../../src/wire/grpc/index.js'
import { ClusterMember } from './cluster-member.js'
import { contextAdminService } from './context-admin-service.js'
import { CLUSTER_DEPENDENCIES, createCluster } from './create-cluster.js'
import { diskMeters, diskSpaceHealth, storeDirectories } from './disk-space.js'
import { groupAdminService } from './group-admin-service.js'
import { clusterHealth, configurationHealth, raftHealth, upgradeHealth } from './health.js'
import { licenseService } from './license-service.js'
import {
  clusterMetrics,
  processorMetrics,
  quarantineMetrics,
  scrubMetrics,
  statusMetrics
} from './metrics.js'
import { quotaHealth, quotaMetrics } from './quota-status.js'
import { retentionHealth, retentionMetrics } from './retention-status.js'
import { ROUTES_BINDING } from './routes/index.js'
import { statusService } from './routes/status-route.js'

const REPLICAS = { cluster: ClusterToken, eventStore: EventStoreToken }
const TRAFFIC = { messaging: MessagingToken, eventStore: EventStoreToken }
const DISKS = { administration: Administration, settings: Settings }

/** Runs this node as a cluster member. Manages its contexts and peer connections, and serves the administration API. */
export default definePlugin({
  name: 'cluster',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(ClusterToken, CLUSTER_DEPENDENCIES, createCluster),
    provide(ClusterAdministration, ClusterToken, cluster => new ClusterAdministration(cluster)),
    provide(Administration, ClusterAdministration),
    provide(AccessAdministration, ClusterToken, cluster => new ClusterAccess(cluster, new PasswordHasher())),
    provide(FormationStatus, {}, () => ({})),
    // Most contributors of health checks start after this plugin, so the checks run only while all plugins do.
    provide(
      ComponentMonitor,
      { checks: lazy(all(HealthCheck)), info: KernelInfo, clock: Clock },
      ({ checks, info, clock }) => new ComponentMonitor(() => (info.phase === 'ready' ? checks() : []), clock)
    ),

    contribute(NodeService, ClusterToken, ({ service }) => service),
    contribute(NodeService, TRAFFIC, statusService),
    contribute(GrpcService, {}, licenseService),
    contribute(GrpcService, Administration, contextAdminService),
    contribute(GrpcService, Administration, groupAdminService),
    ROUTES_BINDING,

    contribute(HealthCheck, ClusterToken, retentionHealth),
    contribute(HealthCheck, REPLICAS, ({ cluster, eventStore }) => quotaHealth(cluster, eventStore)),
    contribute(HealthCheck, Administration, raftHealth),
    contribute(
      HealthCheck,
      { administration: Administration, formation: FormationStatus },
      ({ administration, formation }) => clusterHealth(administration, formation)
    ),
    contribute(HealthCheck, ClusterToken, upgradeHealth),
    contribute(HealthCheck, DISKS, ({ administration, settings }) =>
      diskSpaceHealth({
        stores: () => storeDirectories(settings, administration),
        thresholdBytes: settings.number('management.health.diskspace.threshold')
      })
    ),
    contribute(HealthCheck, Settings, configurationHealth),

    contribute(MetricsSource, ClusterToken, ({ repair }) => scrubMetrics(repair)),
    contribute(MetricsSource, ClusterToken, retentionMetrics),
    contribute(MetricsSource, TRAFFIC, ({ messaging, eventStore }) =>
      processorMetrics(messaging, eventStore)
    ),
    contribute(MetricsSource, EventStoreToken, quotaMetrics),
    contribute(MetricsSource, REPLICAS, ({ cluster, eventStore }) =>
      quarantineMetrics(cluster.quarantine, eventStore)
    ),
    contribute(MetricsSource, DISKS, ({ administration, settings }) =>
      diskMeters(() => storeDirectories(settings, administration).values())
    ),
    contribute(MetricsSource, Administration, clusterMetrics),
    contribute(MetricsSource, Administration, statusMetrics)
  ],
  // Requiring the gate makes `routing` mandatory. Without it, this node would accept calls for any context, and forward none.
  inject: { member: ClusterMember, gate: lazy(ContextGate) },
  start: ({ member }) => member.start(),
  stop: ({ member }) => member.stop(),
  startDeadlineMs: 10 * 60_000
})
