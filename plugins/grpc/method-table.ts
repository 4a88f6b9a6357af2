import type { GrpcMethod, GrpcService } from '../../src/wire/grpc/index.js'
import { requestBytesMaxOf } from './request-size.js'

export class MethodCounters {
  calls = 0
  active = 0
  /** Calls that the server ended with a status other than OK. */
  errors = 0
  /** Calls cancelled by the client or by a lost connection. */
  cancelled = 0
  messagesReceived = 0
  bytesReceived = 0
  messagesSent = 0
  bytesSent = 0
}

export interface ServedMethod {
  readonly method: GrpcMethod
  readonly counters: MethodCounters
  /** See `requestBytesMaxOf`. */
  readonly requestBytesMax: number | undefined
}

/** Legacy service names that very old clients use. */
const ALIASES: Readonly<Record<string, string>> = {
  'io.axoniq.axonserver.grpc.command.CommandService': 'io.axoniq.axonhub.grpc.CommandService',
  'io.axoniq.axonserver.grpc.query.QueryService': 'io.axoniq.axonhub.grpc.QueryService',
  'io.axoniq.axonserver.grpc.control.PlatformService': 'io.axoniq.platform.grpc.PlatformService',
  'io.axoniq.axonserver.grpc.event.EventStore': 'io.axoniq.axondb.grpc.EventStore'
}

/** All served methods, by path. A call to an alias is counted and reported under the method's canonical path. */
export class MethodTable {
  readonly #byPath = new Map<string, ServedMethod>()
  readonly #services = new Set<string>()

  constructor(services: readonly GrpcService[]) {
    for (const { methods } of services) for (const method of methods) this.#add(method)
  }

  /** Fully qualified service names, excluding aliases. */
  get services(): readonly string[] {
    return [...this.#services].sort()
  }

  /** The methods by path, including aliases. */
  get paths(): ReadonlyMap<string, ServedMethod> {
    return this.#byPath
  }

  /** The distinct methods, without duplicates for aliases. */
  get methods(): readonly ServedMethod[] {
    return [...new Set(this.#byPath.values())]
  }

  #add(method: GrpcMethod): void {
    const [, service, name] = /^\/([^/]+)\/([^/]+)$/.exec(method.path) ?? []
    if (service === undefined)
      throw new Error(`"${method.path}" is not a valid gRPC path; use the form /package.Service/Method`)
    if (this.#byPath.has(method.path)) {
      throw new Error(
        `Two plugins serve the gRPC method ${method.path}; remove one of them from myelin.plugins`
      )
    }
    const served = { method, counters: new MethodCounters(), requestBytesMax: requestBytesMaxOf(method) }
    this.#services.add(service)
    this.#byPath.set(method.path, served)
    const alias = ALIASES[service]
    if (alias !== undefined) this.#byPath.set(`/${alias}/${name}`, served)
  }
}
