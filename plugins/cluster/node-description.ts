import type { NodeDescription } from '../../src/cluster/index.js'
import type { Services, Settings } from '../../src/kernel/index.js'
import { MessagingToken } from '../../src/messaging/index.js'
import { LogStorage } from '../../src/storage/index.js'

/**
 * Returns a function that describes this node to peers and clients. Dynamically assigned ports and the disk identity are known only after
 * startup.
 */
export function nodeDescription(services: Services, settings: Settings): () => NodeDescription {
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
