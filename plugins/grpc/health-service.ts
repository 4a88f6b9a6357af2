import { type Clock, coalesced, type HealthCheck, type Logger, type Timer } from '../../src/kernel/index.js'
import {
  HealthCheckRequest,
  HealthCheckResponse,
  HealthCheckResponse_ServingStatus as ServingStatus
} from '../../src/wire/generated/grpc/health/v1/health.js'
import {
  type GrpcService,
  GrpcStatusError,
  type StreamCall,
  type StreamListener,
  unaryMethod
} from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage, GrpcStatus } from '../../src/wire/index.js'

export interface HealthServiceOptions {
  /** Returns whether a service with this fully qualified name is served. */
  readonly isServed: (service: string) => boolean
  readonly checks: readonly HealthCheck[]
  readonly clock: Clock
  readonly log: Logger
}

const PATH = '/grpc.health.v1.Health'
const RECHECK_MS = 5000

/**
 * Implements `grpc.health.v1.Health`. Every service is SERVING from startup until shutdown. The empty service name stands for the whole
 * server, which is NOT_SERVING while any health check is down. Watchers are notified of a change within five seconds. Each run of the
 * health checks is shared by all callers.
 */
export class HealthService implements GrpcService {
  readonly methods = [
    unaryMethod(`${PATH}/Check`, async request => this.#check(readServiceName(request)), {
      anyContext: true,
      operation: 'OPEN',
      audit: false
    }),
    {
      kind: 'serverStream' as const,
      isEndless: true,
      path: `${PATH}/Watch`,
      anyContext: true,
      operation: 'OPEN' as const,
      audit: false,
      open: (call: StreamCall) => this.#watch(call)
    }
  ]

  readonly #watches = new Set<Watch>()
  readonly #checksPass: () => Promise<boolean>
  #serving = false
  #isStopping = false
  #timer: Timer | undefined

  constructor(private readonly options: HealthServiceOptions) {
    this.#checksPass = coalesced(options.clock, () => this.#runChecks())
  }

  /** Sends watchers the final status and ends their streams, which would otherwise delay shutdown. */
  drain(): void {
    this.#isStopping = true
    for (const watch of this.#watches) watch.end()
    this.#watches.clear()
    this.#stopRechecking()
  }

  setServing(serving: boolean): void {
    this.#serving = serving
    this.#recheck()
  }

  async #check(service: string): Promise<Buffer> {
    const status = await this.#statusOf(service)
    if (status !== ServingStatus.SERVICE_UNKNOWN) return encodeMessage(HealthCheckResponse, { status })
    throw new GrpcStatusError(GrpcStatus.NOT_FOUND, `Unknown gRPC service "${service}"`)
  }

  #watch(call: StreamCall): StreamListener {
    let watch: Watch | undefined
    return {
      onMessage: request => {
        const service = readServiceName(request)
        watch = new Watch(call, () => this.#statusOf(service))
        if (this.#isStopping) {
          watch.end()
          return
        }
        this.#watches.add(watch)
        this.#timer ??= this.options.clock.every(RECHECK_MS, () => this.#recheck())
        watch.refresh()
      },
      onHalfClose: () => {},
      onCancel: () => {
        if (watch !== undefined) this.#watches.delete(watch)
        if (this.#watches.size === 0) this.#stopRechecking()
      }
    }
  }

  async #statusOf(service: string): Promise<ServingStatus> {
    if (service !== '' && !this.options.isServed(service)) return ServingStatus.SERVICE_UNKNOWN
    if (!this.#serving) return ServingStatus.NOT_SERVING
    const isUp = service !== '' || (await this.#checksPass())
    return isUp && this.#serving ? ServingStatus.SERVING : ServingStatus.NOT_SERVING
  }

  async #runChecks(): Promise<boolean> {
    const passes = await Promise.all(this.options.checks.map(check => this.#passes(check)))
    return passes.every(pass => pass)
  }

  async #passes(check: HealthCheck): Promise<boolean> {
    try {
      const { status } = await check.check()
      return status !== 'DOWN' && status !== 'OUT_OF_SERVICE'
    } catch (error) {
      this.options.log.warn({ err: error, check: check.name }, 'health check threw an error')
      return false
    }
  }

  #recheck(): void {
    for (const watch of this.#watches) watch.refresh()
  }

  #stopRechecking(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }
}

/** One `Watch` call. It receives the current status immediately, and again whenever the status changes. */
class Watch {
  #lastSent: ServingStatus | undefined
  #isChecking = false
  #isStale = false
  #isLast = false

  constructor(
    private readonly call: StreamCall,
    private readonly getStatus: () => Promise<ServingStatus>
  ) {}

  /** Sends the current status, then ends the stream. */
  end(): void {
    this.#isLast = true
    this.refresh()
  }

  refresh(): void {
    this.#isStale = true
    if (this.#isChecking) return
    this.#isChecking = true
    this.#checkWhileStale().catch((error: unknown) => this.call.fail(error))
  }

  async #checkWhileStale(): Promise<void> {
    while (this.#isStale) {
      this.#isStale = false
      const status = await this.getStatus()
      if (status === this.#lastSent) continue
      this.#lastSent = status
      this.call.write(encodeMessage(HealthCheckResponse, { status }))
    }
    this.#isChecking = false
    if (this.#isLast) this.call.end()
  }
}

function readServiceName(request: Buffer): string {
  return decodeMessage(HealthCheckRequest, request).service
}
