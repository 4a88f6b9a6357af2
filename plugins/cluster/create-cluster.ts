import { randomUUID } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import {
  Cluster,
  ComponentMonitor,
  FormationStatus,
  LastBackup,
  MarkerFiles,
  type NodeDescription,
  RecoveryFile
} from '../../src/cluster/index.js'
import { ConsensusToken } from '../../src/consensus/index.js'
import { EventStoreToken, Sequencer } from '../../src/eventstore/index.js'
import {
  Clock,
  Fatal,
  KernelInfo,
  Logger,
  lazy,
  lookupAddresses,
  optional,
  type Resolved,
  Settings
} from '../../src/kernel/index.js'
import { MessagingToken } from '../../src/messaging/index.js'
import { NodeCalls, PeerConnectivity } from '../../src/peers/index.js'
import { FileSystem, LogStorage } from '../../src/storage/index.js'
import { waitForLeaderMs } from '../../src/wire/grpc/index.js'
import { findTlsEnablingProperty, HttpEndpoint } from '../../src/wire/index.js'

const PREFIX = 'axoniq.axonserver'

export const CLUSTER_DEPENDENCIES = {
  eventStore: EventStoreToken,
  sequencer: Sequencer,
  consensus: ConsensusToken,
  calls: NodeCalls,
  link: PeerConnectivity,
  formation: FormationStatus,
  monitor: ComponentMonitor,
  messaging: MessagingToken,
  storage: LogStorage,
  fs: FileSystem,
  // The plugins that provide these two depend on the cluster.
  http: lazy(optional(HttpEndpoint)),
  lastBackup: lazy(optional(LastBackup)),
  info: KernelInfo,
  settings: Settings,
  clock: Clock,
  log: Logger,
  fatal: Fatal
}

type Injected = Resolved<typeof CLUSTER_DEPENDENCIES>

/** Creates the cluster components from the properties. They take plain arguments, so that the simulator can run them without a kernel. */
export function createCluster(injected: Injected): Cluster {
  const { eventStore, sequencer, consensus, calls, link, formation, settings, clock } = injected
  return new Cluster({
    describe: nodeDescription(injected),
    eventStore,
    sequencer,
    consensus,
    calls,
    link,
    clock,
    log: injected.log.child({ logger: 'io.axoniq.axonserver.cluster' }),
    randomId: randomUUID,
    resolve: lookupAddresses,
    problems: () => injected.monitor.problems,
    version: injected.info.version,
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
