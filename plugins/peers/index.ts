import { randomInt, randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { TransportToken } from '../../src/consensus/index.js'
import {
  Clock,
  definePlugin,
  HealthCheck,
  KernelInfo,
  Logger,
  MetricsSource,
  nodeIdentity,
  parseBindAddress,
  type Settings,
  token
} from '../../src/kernel/index.js'
import {
  ClientMethods,
  NodeCalls,
  NodeService,
  type PeerAddress,
  PeerConnectivity
} from '../../src/peers/index.js'
import { createPortCheck, resolvePortTls, Tls } from '../../src/wire/index.js'
import { peersHealth } from './health.js'
import { peerMetrics } from './metrics.js'
import { PeerNetwork, type PeerNetworkOptions } from './peer-network.js'

const PREFIX = 'axoniq.axonserver'
const INCARNATION_MAX = 2 ** 47
const PeerNetworkToken = token<PeerNetwork>('peers/PeerNetwork@1')

/** Provides the internal port and the connections to other nodes. */
export default definePlugin({
  name: 'peers',
  version: '1.0.0',
  kernel: '*',
  provides: [PeerNetworkToken, PeerConnectivity, NodeCalls, ClientMethods, TransportToken],
  requires: [Logger, Clock, KernelInfo],
  optional: [Tls],
  extends: [HealthCheck, MetricsSource],
  register: ({ services, settings }) => {
    services.bind(PeerNetworkToken, bound => {
      const log = bound.get(Logger).child({ logger: 'io.axoniq.axonserver.cluster.transport' })
      const tls = resolvePortTls(bound, settings, 'internal')
      const openSocket = tls && ((address: PeerAddress) => bound.get(Tls).connect(address))
      return new PeerNetwork({ ...readOptions(settings), tls, openSocket, clock: bound.get(Clock), log })
    })
    services.bind(PeerConnectivity, bound => bound.get(PeerNetworkToken))
    services.bind(NodeCalls, bound => bound.get(PeerNetworkToken).calls)
    services.bind(ClientMethods, bound => bound.get(PeerNetworkToken).methods)
    services.bind(TransportToken, bound => bound.get(PeerNetworkToken).transport)
    services.add(HealthCheck, bound => peersHealth(bound.get(PeerNetworkToken)))
    services.add(MetricsSource, bound => peerMetrics(bound.get(PeerNetworkToken)))
  },
  check: createPortCheck('internal'),
  start: async ({ services }) => {
    const network = services.get(PeerNetworkToken)
    const info = services.get(KernelInfo)
    // Resolved lazily, because the plugins that provide a `NodeService` depend on this one and start after it.
    network.methods.serveNodes(() =>
      info.phase === 'starting' ? undefined : services.all(NodeService).flatMap(({ methods }) => methods)
    )
    await network.listen()
  },
  stop: ({ services }) => services.get(PeerNetworkToken).close()
})

function readOptions(settings: Settings): Omit<PeerNetworkOptions, 'clock' | 'log'> {
  const { name, internalAdvertisedHost } = nodeIdentity(settings, hostname())
  return {
    node: name,
    incarnation: randomInt(1, INCARNATION_MAX),
    advertisedHost: internalAdvertisedHost,
    tokens: internalTokens(settings),
    host: parseBindAddress(settings.string('myelin.cluster.bind-address')),
    port: settings.number(`${PREFIX}.internal-port`),
    keepAliveMs: settings.number(`${PREFIX}.keep-alive-time`),
    keepAliveTimeoutMs: settings.number(`${PREFIX}.keep-alive-timeout`),
    silentMsMax: settings.number(`${PREFIX}.replication.max-election-timeout`),
    queueBytesMax: settings.number('myelin.raft.peer-queue-bytes-max'),
    messageBytesMax: settings.number('myelin.raft.message-bytes-max')
  }
}

/**
 * Returns the accepted internal tokens. The previous token is included during a rotation, which takes two rolling restarts. If access
 * control is enabled but no token is set, returns a random token, so that no other node can connect.
 */
function internalTokens(settings: Settings): string[] {
  if (!settings.boolean(`${PREFIX}.accesscontrol.enabled`)) return []
  const names = [
    `${PREFIX}.accesscontrol.internal-token`,
    'myelin.accesscontrol.previous-internal-token'
  ] as const
  const tokens = names.flatMap(name => settings.string(name) ?? [])
  return tokens.length === 0 ? [randomUUID()] : tokens
}
