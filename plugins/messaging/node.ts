import { hostname } from 'node:os'
import { type Logger, nodeIdentity, type Services, type Settings } from '../../src/kernel/index.js'
import type { MessagingNode } from '../../src/messaging/index.js'
import { GrpcEndpoint } from '../../src/wire/grpc/index.js'

const PREFIX = 'axoniq.axonserver'

/**
 * Returns the name and addresses that this node advertises to clients. If the gRPC port is configured as 0, the actual port is known only
 * once the listener has started.
 */
export function messagingNode(settings: Settings, services: Services, log: Logger): MessagingNode {
  const { name, advertisedHost, internalAdvertisedHost, warnings } = nodeIdentity(settings, hostname())
  for (const warning of warnings) log.warn(warning)
  const configuredPort = settings.number(`${PREFIX}.port`)
  return {
    name,
    hostName: advertisedHost,
    get grpcPort() {
      return configuredPort === 0 ? (services.find(GrpcEndpoint)?.port ?? 0) : configuredPort
    },
    httpPort: settings.number('server.port'),
    internalHostName: internalAdvertisedHost,
    grpcInternalPort: settings.number(`${PREFIX}.internal-port`)
  }
}
