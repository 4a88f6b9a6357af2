import { randomUUID } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { AccessAdministration, PasswordHasher } from '../../src/access/index.js'
import {
  Administration,
  Cluster,
  ClusterAccess,
  ClusterAdministration,
  ClusterToken,
  ComponentMonitor,
  FormationStatus,
  HasBackupSchedule,
  LastBackup,
  MarkerFiles,
  type NodeDescription,
  RecoveryFile
} from '../../src/cluster/index.js'
import { ConsensusToken } from '../../src/consensus/index.js'
import { CopySource, ErasureSurvey, erasureRoute } from '../../src/erasures/index.js'
import { EventStoreToken, ReplicaManager, Sequencer } from '../../src/eventstore/index.js'
import {
  Admission,
  all,
  Clock,
  contribute,
  definePlugin,
  Fatal,
  HealthCheck,
  KernelInfo,
  Logger,
  lazy,
  lookupAddresses,
  MetricsSource,
  optional,
  provide,
  type Resolved,
  Settings
} from '../../src/kernel/index.js'
import { MessagingToken } from '../../src/messaging/index.js'
import { NodeCalls, NodeService, PeerConnectivity, ReaderFlusher } from '../../src/peers/index.js'
import { FileSystem, LogStorage } from '../../src/storage/index.js'
import { ContextGate, GrpcService, waitForLeaderMs } from '../../src/wire/grpc/index.js'
import { findTlsEnablingProperty, HttpEndpoint, HttpRoutes } from '../../src/wire/index.js'
import { ClusterMember } from './cluster-member.js'
import { configurationHealth, restrictionsOf } from './configuration-health.js'
import { contextAdminService } from './context-admin-service.js'
import { diskMeters, diskSpaceHealth, storeDirectories } from './disk-space.js'
import { groupAdminService } from './group-admin-service.js'
import { clusterHealth, raftHealth, upgradeHealth } from './health.js'
import { licenseService } from './license-service.js'
import { quarantineMetrics, replicationMetrics, scrubMetrics, statusMetrics } from './metrics.js'
import { quotaHealth, quotaMetrics } from './quota-status.js'
import { retentionHealth, retentionMetrics } from './retention-status.js'
import { ROUTES_BINDING } from './routes/index.js'
import { statusService } from './routes/status-route.js'

const PREFIX = 'axoniq.axonserver'

const REPLICAS = { cluster: ClusterToken, eventStore: EventStoreToken }
const TRAFFIC = { messaging: MessagingToken, eventStore: EventStoreToken }
const DISKS = { administration: Administration, settings: Settings }

const CLUSTER_DEPENDENCIES = {
  eventStore: EventStoreToken,
  sequencer: Sequencer,
  consensus: ConsensusToken,
  calls: NodeCalls,
  link: PeerConnectivity,
  readers: ReaderFlusher,
  admission: Admission,
  formation: FormationStatus,
  monitor: ComponentMonitor,
  messaging: MessagingToken,
  storage: LogStorage,
  fs: FileSystem,
  // The plugins that provide these two depend on the cluster.
  http: lazy(optional(HttpEndpoint)),
  lastBackup: lazy(optional(LastBackup)),
  hasBackupSchedule: lazy(optional(HasBackupSchedule)),
  info: KernelInfo,
  settings: Settings,
  clock: Clock,
  log: Logger,
  fatal: Fatal
}

type Injected = Resolved<typeof CLUSTER_DEPENDENCIES>

/** Runs this node as a cluster member. Manages its contexts and peer connections, and serves the administration API. */
export default definePlugin({
  name: 'cluster',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(ClusterToken, CLUSTER_DEPENDENCIES, createCluster),
    provide(ReplicaManager, ClusterToken, cluster => cluster.replicaManager),
    provide(ClusterAdministration, ClusterToken, cluster => new ClusterAdministration(cluster)),
    provide(Administration, ClusterAdministration),
    provide(AccessAdministration, ClusterToken, cluster => new ClusterAccess(cluster, new PasswordHasher())),
    provide(
      ReaderFlusher,
      { calls: NodeCalls, link: PeerConnectivity, admission: Admission, clock: Clock },
      ({ admission: { memory }, ...others }) => new ReaderFlusher({ ...others, memory })
    ),
    provide(FormationStatus, {}, () => ({})),
    // Most contributors of health checks start after this plugin, so the checks run only while all plugins do.
    provide(
      ComponentMonitor,
      { checks: lazy(all(HealthCheck)), info: KernelInfo, clock: Clock },
      ({ checks, info, clock }) =>
        new ComponentMonitor(
          () => (info.phase === 'ready' ? checks() : []),
          clock,
          info.plugins.flatMap(({ findingKinds }) => findingKinds)
        )
    ),
    provide(
      ErasureSurvey,
      { cluster: ClusterToken, sources: lazy(all(CopySource)), clock: Clock },
      ({ cluster, sources, clock }) => new ErasureSurvey(cluster, sources, clock)
    ),

    contribute(NodeService, ErasureSurvey),
    contribute(NodeService, ReaderFlusher),
    contribute(NodeService, ClusterToken, ({ service }) => service),
    contribute(NodeService, TRAFFIC, statusService),
    contribute(GrpcService, {}, licenseService),
    contribute(GrpcService, Administration, contextAdminService),
    contribute(GrpcService, Administration, groupAdminService),
    ROUTES_BINDING,
    contribute(HttpRoutes, ErasureSurvey, survey => ({ routes: [erasureRoute(survey)] })),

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
    contribute(
      HealthCheck,
      { settings: Settings, info: KernelInfo, cluster: ClusterToken },
      ({ settings, info, cluster }) => configurationHealth(settings, info, cluster)
    ),

    contribute(MetricsSource, ClusterToken, ({ repair }) => scrubMetrics(repair)),
    contribute(MetricsSource, ClusterToken, retentionMetrics),
    contribute(MetricsSource, EventStoreToken, quotaMetrics),
    contribute(MetricsSource, REPLICAS, ({ cluster, eventStore }) =>
      quarantineMetrics(cluster.quarantine, eventStore)
    ),
    contribute(MetricsSource, DISKS, ({ administration, settings }) =>
      diskMeters(() => storeDirectories(settings, administration).values())
    ),
    contribute(MetricsSource, Administration, replicationMetrics),
    contribute(MetricsSource, Administration, statusMetrics)
  ],
  // Requiring the gate makes `routing` mandatory. Without it, this node would accept calls for any context, and forward none.
  inject: { member: ClusterMember, gate: lazy(ContextGate) },
  start: ({ member }) => member.start(),
  stop: ({ member }) => member.stop(),
  // Recovery takes as long as the data and the disk make it take. If it were cut short, every restart would fail in the same way.
  startDeadlineMs: 24 * 60 * 60_000
})

/** Creates the cluster components from the properties. They take plain arguments, so that the simulator can run them without a kernel. */
function createCluster(injected: Injected): Cluster {
  const { eventStore, sequencer, consensus, calls, link, formation, settings, clock } = injected
  return new Cluster({
    describe: nodeDescription(injected),
    eventStore,
    sequencer,
    consensus,
    calls,
    link,
    readers: injected.readers,
    clock,
    log: injected.log.child({ logger: 'io.axoniq.axonserver.cluster' }),
    randomId: randomUUID,
    resolve: lookupAddresses,
    problems: () => injected.monitor.problems,
    cutOff: (node, context) => injected.messaging.cutOff.leaderlessOn(node)?.get(context)?.cutOff,
    version: injected.info.version,
    restrictions: restrictionsOf(settings),
    hasBackupSchedule: () => injected.hasBackupSchedule() === true,
    http: {
      get port() {
        return injected.http()?.port
      },
      scheme: findTlsEnablingProperty(settings, 'http') === undefined ? 'http' : 'https',
      contextPath: (settings.string('server.servlet.context-path') ?? '').replace(/\/+$/, '')
    },
    waitForLeaderMs: waitForLeaderMs(settings),
    retentionMs: defaultRetentionMs(settings),
    secondaryTimeoutMs: settings.number('myelin.event.secondary-timeout'),
    isShortOfMemory: context => injected.admission.memory.hasWaiting(context),
    formsByItself:
      existsSync(settings.string(`${PREFIX}.clustertemplate.path`)!) ||
      Boolean(settings.string(`${PREFIX}.autocluster.first`)) ||
      settings.boolean(`${PREFIX}.standalone`) ||
      settings.boolean(`${PREFIX}.standalone-dcb`),
    formation,
    lastBackup: { of: group => injected.lastBackup()?.of(group) },
    recoveryFile: readRecoveryFile(settings),
    markers: new MarkerFiles(injected.fs, settings.string(`${PREFIX}.controldb-path`)!),
    exit: (reason, error) => injected.fatal.end(reason, error),
    continueAlone: settings.string('myelin.cluster.continue-alone') || undefined
  })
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
function nodeDescription({ messaging, storage, settings }: Injected): () => NodeDescription {
  const tags = Object.fromEntries(settings.map('axoniq.axonserver.tags'))
  return () => {
    const { name, hostName, grpcPort, httpPort, internalHostName, grpcInternalPort } = messaging.node
    return {
      name,
      host: hostName,
      grpcPort,
      httpPort,
      internalHost: internalHostName,
      internalPort: grpcInternalPort,
      tags,
      disk: storage.identity ?? 0
    }
  }
}
