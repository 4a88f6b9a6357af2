import { randomInt, randomUUID } from 'node:crypto'
import { hostname } from 'node:os'
import { TransportToken } from '../../src/consensus/index.js'
import {
  all,
  Clock,
  contribute,
  definePlugin,
  HealthCheck,
  KernelInfo,
  Logger,
  lazy,
  nodeIdentity,
  optional,
  parseBindAddress,
  provide,
  SchedulerToken,
  Settings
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
import { PeerNetwork, type PeerNetworkOptions } from './peer-network.js'

const PREFIX = 'axoniq.axonserver'
const INCARNATION_MAX = 2 ** 47

/** Provides the internal port and the connections to other nodes. */
export default definePlugin({
  name: 'peers',
  version: '1.0.0',
  kernel: '*',
  services: [
    provide(
      PeerNetwork,
      { provider: optional(Tls), settings: Settings, clock: Clock, scheduler: SchedulerToken, log: Logger },
      ({ provider, settings, clock, scheduler, log }) => {
        const tls = resolvePortTls(provider, settings, 'internal')
        return new PeerNetwork({
          ...readOptions(settings),
          tls,
          openSocket: tls && ((address: PeerAddress) => provider!.connect(address)),
          clock,
          scheduler,
          log: log.child({ logger: 'io.axoniq.axonserver.cluster.transport' })
        })
      }
    ),
    provide(PeerConnectivity, PeerNetwork),
    provide(NodeCalls, PeerNetwork, network => network.calls),
    provide(ClientMethods, PeerNetwork, network => network.methods),
    provide(TransportToken, PeerNetwork, network => network.transport),
    contribute(HealthCheck, PeerNetwork, peersHealth)
  ],
  // The plugins that contribute a `NodeService` depend on this one, and start after it.
  inject: { network: PeerNetwork, services: lazy(all(NodeService)), info: KernelInfo },
  start: async ({ network, services, info }) => {
    network.methods.serveNodes(() =>
      info.phase === 'starting' ? undefined : services().flatMap(({ methods }) => methods)
    )
    await network.listen()
  },
  stop: ({ network }) => network.close(),
  check: createPortCheck('internal')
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
