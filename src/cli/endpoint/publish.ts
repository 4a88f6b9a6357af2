import { hostname } from 'node:os'
import { systemTokenFile } from '../../access/index.js'
import { isWildcard, type Kernel, type Logger, localHostOf, optional, reasonOf } from '../../kernel/index.js'
import { GrpcEndpoint } from '../../wire/grpc/index.js'
import { HttpEndpoint, Tls } from '../../wire/index.js'
import { type NodeEndpoint, releaseEndpointFile, writeEndpointFile } from './endpoint-file.js'

/**
 * Records how commands in `directory` reach a node that has started, and updates the record when a certificate is renewed. The node
 * runs without the file if it cannot be written.
 */
export function publishEndpoint(kernel: Kernel, directory: string, log: Logger): void {
  const write = () => {
    const endpoint = describeEndpoint(kernel)
    if (endpoint === undefined) return
    try {
      writeEndpointFile(directory, endpoint)
    } catch (error) {
      log.warn(
        { directory, reason: reasonOf(error) },
        'cannot write the endpoint file, so commands in this directory need -S to find this node'
      )
    }
  }
  // Replace even the file of a running process: after a reboot, its PID may belong to any program.
  write()
  kernel.resolve(optional(Tls))?.onRenewal?.(write)
  process.once('exit', () => releaseEndpointFile(directory))
}

/** Returns undefined if the node has no HTTP port, which every command needs. */
export function describeEndpoint({ settings, resolve }: Kernel): NodeEndpoint | undefined {
  const { port: httpPort, actuatorPort } = resolve(optional(HttpEndpoint)) ?? {}
  if (httpPort === undefined) return undefined
  const grpc = resolve(optional(GrpcEndpoint))
  const tls = resolve(optional(Tls))
  const httpAddress = settings.string('server.address') ?? ''
  return {
    pid: process.pid,
    machine: hostname(),
    http: {
      host: localHostOf(httpAddress),
      port: httpPort,
      isWildcard: isWildcard(httpAddress),
      contextPath: (settings.string('server.servlet.context-path') ?? '').replace(/\/+$/, ''),
      tls: tls?.describeLocally?.('http')
    },
    grpc: grpc && {
      host: localHostOf(settings.string('myelin.grpc.bind-address')),
      port: grpc.port,
      tls: tls?.describeLocally?.('grpc')
    },
    actuator:
      actuatorPort === undefined
        ? undefined
        : {
            host: localHostOf(settings.string('management.server.address') || httpAddress),
            port: actuatorPort,
            tls: tls?.describeLocally?.('actuator')
          },
    tokenFile: settings.boolean('axoniq.axonserver.accesscontrol.enabled')
      ? systemTokenFile(settings)
      : undefined
  }
}
