import type { NodeDescription } from '../../src/cluster/index.js'
import type { Services, Settings } from '../../src/kernel/index.js'
import { MessagingToken } from '../../src/messaging/index.js'
import { LogStorage } from '../../src/storage/index.js'

/** Describes this node for other nodes and clients. Ports that the system chooses, and the disk, are known only after the start. */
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
