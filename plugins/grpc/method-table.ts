import { counter, diagnostic, gauge, type Measurement, type Tags } from '../../src/kernel/index.js'
import {
  type CallHost,
  type GrpcMethod,
  MethodCounters,
  type ServedMethod,
  serveCall,
  type TransportCall
} from '../../src/wire/grpc/index.js'
import { isAuditedMethod } from '../../src/wire/index.js'

/** For a method that requires no token. */
const ANONYMOUS_BYTES_MAX = 12 * 1024
/** Their requests hold only names and settings, and are decoded in full. Decoding this many bytes takes a few milliseconds at worst. */
const ADMINISTRATIVE_BYTES_MAX = 64 * 1024
const ADMINISTRATIVE_PATH =
  /^\/(grpc\.reflection\.|io\.axoniq\.axonserver\.grpc\.(admin\.|license\.|control\.PlatformService\/GetPlatformServer$))/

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

  /** Hands a call to its method. Returns false for an unknown path. */
  dispatch(path: string, call: TransportCall, host: CallHost): boolean {
    const served = this.#byPath.get(path)
    if (served !== undefined) serveCall(call, served, host)
    return served !== undefined
  }

  /** Yields the metrics of every method that has been called at least once. */
  *measurements(): Iterable<Measurement> {
    for (const { method, counters } of this.methods)
      if (counters.calls > 0) yield* methodMeasurements(counters, { method: method.path.slice(1) })
  }

  add(method: GrpcMethod): void {
    const [, service, name] = /^\/([^/]+)\/([^/]+)$/.exec(method.path) ?? []
    if (service === undefined)
      throw new Error(`"${method.path}" is not a valid gRPC path; use the form /package.Service/Method`)
    if (this.#byPath.has(method.path)) {
      throw new Error(
        `Two plugins serve the gRPC method ${method.path}; remove one of them from myelin.plugins`
      )
    }
    const served = {
      method,
      counters: new MethodCounters(),
      requestBytesMax: requestBytesMaxOf(method),
      isAudited: isAuditedMethod(method)
    }
    this.#services.add(service)
    this.#byPath.set(method.path, served)
    const alias = ALIASES[service]
    if (alias !== undefined) this.#byPath.set(`/${alias}/${name}`, served)
  }
}

/**
 * Returns the maximum size of a method's request messages, before and after decompression, if it is lower than
 * `axoniq.axonserver.max-message-size`. A method without such a limit must validate its requests before it decodes them.
 */
export function requestBytesMaxOf({
  path,
  operation
}: Pick<GrpcMethod, 'path' | 'operation'>): number | undefined {
  if (operation === 'OPEN') return ANONYMOUS_BYTES_MAX
  return ADMINISTRATIVE_PATH.test(path) ? ADMINISTRATIVE_BYTES_MAX : undefined
}

function* methodMeasurements(counters: MethodCounters, tags: Tags): Iterable<Measurement> {
  yield counter('grpc.server.calls', 'Calls started', counters.calls, tags)
  yield diagnostic(gauge('grpc.server.calls.active', 'Calls in progress', counters.active, tags))
  yield counter('grpc.server.errors', 'Calls that ended with an error status', counters.errors, tags)
  yield diagnostic(counter('grpc.server.messages.sent', 'Messages sent', counters.messagesSent, tags))
}
