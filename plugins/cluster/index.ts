import { randomUUID } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { AccessAdministration, PasswordHasher } from '../../src/access/index.js'
import {
  Administration,
  Cluster,
  ClusterAccess,
  ClusterAdministration,
  ComponentMonitor,
  createBalancingPlan,
  createMessagingPeers,
  FormationStatus,
  LastBackup,
  MarkerFiles,
  type NodeDescription,
  RecoveryFile,
  scheduleContextScan
} from '../../src/cluster/index.js'
import { ConsensusToken } from '../../src/consensus/index.js'
import { EventStoreToken, Sequencer } from '../../src/eventstore/index.js'
import {
  Clock,
  definePlugin,
  Fatal,
  HealthCheck,
  KernelInfo,
  Logger,
  lookupAddresses,
  MetricsSource,
  type Services,
  type Settings,
  token
} from '../../src/kernel/index.js'
import { MessagingToken } from '../../src/messaging/index.js'
import { NodeCalls, NodeService, PeerConnectivity } from '../../src/peers/index.js'
import { FileSystem, LogStorage } from '../../src/storage/index.js'
import { ContextGate, GrpcService, RouteResolver, waitForLeaderMs } from '../../src/wire/grpc/index.js'
import { findTlsEnablingProperty, HttpEndpoint, type HttpRoute, HttpRoutes } from '../../src/wire/index.js'
import { clusterHealth } from './cluster-health.js'
import { clusterMetrics, quarantineMetrics } from './cluster-metrics.js'
import { contextAdminService } from './context-admin-service.js'
import { diskMeters, diskSpaceHealth, storeDirectories } from './disk-space.js'
import { startFormation } from './formation.js'
import { groupAdminService } from './group-admin-service.js'
import { HealthLog } from './health-log.js'
import { licenseService } from './license-service.js'
import { processorMetrics } from './processor-metrics.js'
import { quotaHealth, quotaMetrics } from './quota-status.js'
import { raftHealth } from './raft-health.js'
import { retentionHealth, retentionMetrics } from './retention-status.js'
import { accountRoutes } from './routes/account-routes.js'
import { clusterRoutes } from './routes/cluster-routes.js'
import { contextRoutes } from './routes/context-routes.js'
import { groupRoutes } from './routes/group-routes.js'
import { localTokenRoutes } from './routes/local-token-routes.js'
import { nodeRoutes } from './routes/node-routes.js'
import { quarantineRoutes } from './routes/quarantine-routes.js'
import { raftRoutes } from './routes/raft-routes.js'
import { recoveryRoutes } from './routes/recovery-routes.js'
import { scrubRoutes } from './routes/scrub-routes.js'
import { type StatusSources, statusRoute, statusService } from './routes/status-route.js'
import { scrubMetrics } from './scrub-metrics.js'
import { statusMetrics } from './status-metrics.js'
import { upgradeHealth } from './upgrade-health.js'
import { configurationHealth, warnOnEvenPrimaries, warnOnOpenFileLimit } from './warnings.js'

const PREFIX = 'axoniq.axonserver'
const ClusterToken = token<Cluster>('cluster/Cluster@1')
const MonitorToken = token<ComponentMonitor>('cluster/ComponentMonitor@1')
const HEALTH_POLL_MS = 1000

/** Runs this node as a cluster member. Manages its contexts and peer connections, and serves the administration API. */
export default definePlugin({
  name: 'cluster',
  version: '1.0.0',
  kernel: '*',
  provides: [
    ClusterToken,
    MonitorToken,
    FormationStatus,
    Administration,
    AccessAdministration,
    ContextGate,
    RouteResolver
  ],
  requires: [
    EventStoreToken,
    Sequencer,
    ConsensusToken,
    LogStorage,
    FileSystem,
    Fatal,
    MessagingToken,
    NodeCalls,
    PeerConnectivity,
    KernelInfo,
    Logger,
    Clock
  ],
  extends: [NodeService, GrpcService, HttpRoutes, HealthCheck, MetricsSource],
  startDeadlineMs: 10 * 60_000,
  register: ({ services, settings }) => {
    services.bind(MonitorToken, createMonitor)
    services.bind(ClusterToken, bound => makeCluster(bound, settings))
    services.bind(Administration, bound => new ClusterAdministration({ cluster: bound.get(ClusterToken) }))
    services.bind(
      AccessAdministration,
      bound => new ClusterAccess(bound.get(ClusterToken), new PasswordHasher())
    )
    services.bind(ContextGate, bound => bound.get(ClusterToken).router)
    services.bind(RouteResolver, bound => bound.get(ClusterToken).router)
    services.add(NodeService, bound => bound.get(ClusterToken).service)
    services.add(NodeService, bound => statusService(statusSources(bound)))
    services.add(HttpRoutes, bound => ({ routes: httpRoutes(bound, settings) }))
    services.add(MetricsSource, bound => scrubMetrics(bound.get(ClusterToken).repair))
    services.add(HealthCheck, bound => retentionHealth(bound.get(ClusterToken)))
    services.add(MetricsSource, bound => retentionMetrics(bound.get(ClusterToken)))
    services.add(MetricsSource, bound =>
      processorMetrics(bound.get(MessagingToken), bound.get(EventStoreToken))
    )
    services.add(HealthCheck, bound => quotaHealth(bound.get(ClusterToken), bound.get(EventStoreToken)))
    services.add(MetricsSource, bound => quotaMetrics(bound.get(EventStoreToken)))
    services.add(GrpcService, licenseService)
    services.add(GrpcService, bound => contextAdminService(bound.get(Administration)))
    services.add(GrpcService, bound => groupAdminService(bound.get(Administration)))
    services.add(MetricsSource, bound =>
      quarantineMetrics(bound.get(ClusterToken).quarantine, bound.get(EventStoreToken))
    )
    services.add(HealthCheck, bound => raftHealth(bound.get(Administration)))
    services.bind(FormationStatus, () => ({}))
    services.add(HealthCheck, bound => clusterHealth(bound.get(Administration), bound.get(FormationStatus)))
    services.add(HealthCheck, bound => upgradeHealth(bound.get(ClusterToken)))
    const stores = (bound: Services) => () => storeDirectories(settings, bound.get(Administration))
    const thresholdBytes = settings.number('management.health.diskspace.threshold')
    services.add(HealthCheck, bound => diskSpaceHealth({ stores: stores(bound), thresholdBytes }))
    services.add(MetricsSource, bound => diskMeters(() => stores(bound)().values()))
    services.add(HealthCheck, () => configurationHealth(settings))
    services.add(MetricsSource, bound => clusterMetrics(bound.get(Administration)))
    services.add(MetricsSource, bound => statusMetrics(bound.get(Administration)))
  },
  start: async ({ services, settings, log }) => {
    const cluster = services.get(ClusterToken)
    await cluster.open()
    const administration = services.get(Administration) as ClusterAdministration
    const messaging = services.get(MessagingToken)
    warnOnEvenPrimaries(administration, log)
    warnOnOpenFileLimit(administration, () => services.get(EventStoreToken).stores().length, log)
    const healthLog = new HealthLog(administration, services.get(Clock), log)
    messaging.follow(createMessagingPeers(cluster))
    messaging.processorBalancer.follow(createBalancingPlan(cluster, administration.node))
    await startFormation(administration, {
      applyTemplate: template => administration.applyTemplate(template),
      settings,
      fs: services.get(FileSystem),
      log,
      clock: services.get(Clock),
      guard: cluster.bootstrapGuard,
      own: cluster.options.describe(),
      hasLeft: cluster.admin.membershipState?.kind === 'left',
      wait: services.get(FormationStatus)
    })
    const healthPoll = scheduleContextScan(
      services.get(Clock),
      HEALTH_POLL_MS,
      () => cluster.admin.metadata.contexts.length,
      () => void services.get(MonitorToken).refresh()
    )
    return { healthLog, healthPoll }
  },
  stop: async ({ services }, { healthLog, healthPoll }) => {
    healthPoll.cancel()
    healthLog.stop()
    services.get(ClusterToken).stop()
    await services.get(EventStoreToken).close()
  }
})

/** The checks run only while all plugins do. This plugin cannot declare `collects`, because most contributors start after it. */
function createMonitor(services: Services): ComponentMonitor {
  const info = services.get(KernelInfo)
  return new ComponentMonitor(
    () => (info.phase === 'ready' ? services.all(HealthCheck) : []),
    services.get(Clock)
  )
}

function makeCluster(services: Services, settings: Settings): Cluster {
  return new Cluster({
    describe: nodeDescription(services, settings),
    eventStore: services.get(EventStoreToken),
    sequencer: services.get(Sequencer),
    consensus: services.get(ConsensusToken),
    calls: services.get(NodeCalls),
    link: services.get(PeerConnectivity),
    messaging: services.get(MessagingToken),
    clock: services.get(Clock),
    log: services.get(Logger).child({ logger: 'io.axoniq.axonserver.cluster' }),
    randomId: randomUUID,
    resolve: lookupAddresses,
    problems: () => services.get(MonitorToken).problems,
    version: services.get(KernelInfo).version,
    http: {
      get port() {
        return services.find(HttpEndpoint)?.port
      },
      scheme: findTlsEnablingProperty(settings, 'http') === undefined ? 'http' : 'https',
      contextPath: (settings.string('server.servlet.context-path') ?? '').replace(/\/+$/, '')
    },
    waitForLeaderMs: waitForLeaderMs(settings),
    retentionMs: defaultRetentionMs(settings),
    secondaryTimeoutMs: settings.number('myelin.event.secondary-timeout'),
    formsByItself:
      existsSync(settings.string(`${PREFIX}.clustertemplate.path`)!) ||
      Boolean(settings.string(`${PREFIX}.autocluster.first`)) ||
      settings.boolean(`${PREFIX}.standalone`) ||
      settings.boolean(`${PREFIX}.standalone-dcb`),
    formation: services.get(FormationStatus),
    lastBackup: { of: group => services.find(LastBackup)?.of(group) },
    recoveryFile: readRecoveryFile(settings),
    markers: new MarkerFiles(services.get(FileSystem), settings.string(`${PREFIX}.controldb-path`)!),
    exit: (reason, error) => services.get(Fatal).end(reason, error),
    continueAlone: settings.string('myelin.cluster.continue-alone') || undefined,
    backupsServeMessages: !settings.boolean(`${PREFIX}.force-connection-to-primary-or-messaging-node`)
  })
}

function httpRoutes(services: Services, settings: Settings): HttpRoute[] {
  const { repair, quorumRecovery, quarantine } = services.get(ClusterToken)
  const administration = services.get(Administration)
  const access = services.get(AccessAdministration)
  const { node } = services.get(MessagingToken)
  const developmentMode = settings.boolean(`${PREFIX}.devmode.enabled`)
  return [
    ...nodeRoutes({
      administration,
      refreshHealth: services.get(MonitorToken).refresh,
      self: () => ({ ...node, httpPort: services.find(HttpEndpoint)?.port ?? node.httpPort }),
      authentication: settings.boolean(`${PREFIX}.accesscontrol.enabled`),
      ssl: settings.boolean(`${PREFIX}.ssl.enabled`),
      developmentMode,
      pluginsEnabled: settings.boolean(`${PREFIX}.plugins-enabled`)
    }),
    ...clusterRoutes(administration, access),
    ...contextRoutes(administration, { developmentMode }),
    statusRoute(statusSources(services), () => administration.contexts().map(({ context }) => context)),
    ...localTokenRoutes(services.get(EventStoreToken)),
    ...groupRoutes(administration),
    ...accountRoutes(access),
    ...scrubRoutes(repair, settings.string(`${PREFIX}.controldb-backup-location`)!),
    ...recoveryRoutes(quorumRecovery),
    ...quarantineRoutes(quarantine),
    ...raftRoutes(administration)
  ]
}

function statusSources(services: Services): StatusSources {
  return { messaging: services.get(MessagingToken), eventStore: services.get(EventStoreToken) }
}

function defaultRetentionMs(settings: Settings): number {
  const times = settings.list(`${PREFIX}.event.retention-time`).map(Number)
  return times.length === 0 ? Number.POSITIVE_INFINITY : times.reduce((sum, ms) => sum + ms)
}

function readRecoveryFile(settings: Settings): RecoveryFile | undefined {
  const path = settings.string(`${PREFIX}.recoveryfile`)
  return path && existsSync(path) ? new RecoveryFile(path, readFileSync(path, 'utf8')) : undefined
}

/**
 * Returns a function that describes this node to peers and clients. The description is computed lazily, because dynamically assigned ports
 * and the disk identity are known only after startup.
 */
function nodeDescription(services: Services, settings: Settings): () => NodeDescription {
  const tags = Object.fromEntries(settings.map('axoniq.axonserver.tags'))
  return () => {
    const { name, hostName, grpcPort, httpPort, internalHostName, grpcInternalPort } =
      services.get(MessagingToken).node
    return {
      name,
      host: hostName,
      grpcPort,
      httpPort,
      internalHost: internalHostName,
      internalPort: grpcInternalPort,
      tags,
      disk: services.get(LogStorage).identity ?? 0
    }
  }
}
