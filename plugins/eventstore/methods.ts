import {
  type AppendLimits,
  type ContextStore,
  type EventStore,
  EventStoreToken
} from '../../src/eventstore/index.js'
import {
  type Binding,
  Clock,
  contribute,
  type Measurement,
  MetricsSource,
  type Resolved,
  Settings
} from '../../src/kernel/index.js'
import {
  type GrpcMethod,
  GrpcService,
  listStreamMethod,
  messageBytesMax,
  type ServerCall,
  type StreamMethod,
  unaryMethod
} from '../../src/wire/grpc/index.js'
import {
  type Envelope,
  InterceptedStream,
  type Interception,
  InterceptionToken,
  type Operation
} from '../../src/wire/index.js'
import { FlowControlledStream, type FlowControlOptions, type Messages } from './flow-controlled-stream.js'

const PREFIX = 'axoniq.axonserver'

/** The options shared by the gRPC services of all features. */
export interface EventServiceOptions {
  readonly clock: Clock
  /** axoniq.axonserver.event.aggregate.timeout */
  readonly stallTimeoutMs: number
  readonly limits: AppendLimits
  /** axoniq.axonserver.max-message-size */
  readonly messageBytesMax: number
  readonly interception: Interception
}

export const SERVICE_DEPS = {
  eventStore: EventStoreToken,
  interception: InterceptionToken,
  settings: Settings,
  clock: Clock
}

/** Contributes a gRPC service of the event store. */
export function contributeService(
  create: (eventStore: EventStore, options: EventServiceOptions, settings: Settings) => GrpcService
): Binding {
  return contribute(GrpcService, SERVICE_DEPS, deps =>
    create(deps.eventStore, serviceOptionsOf(deps), deps.settings)
  )
}

export function serviceOptionsOf({
  interception,
  settings,
  clock
}: Resolved<typeof SERVICE_DEPS>): EventServiceOptions {
  return {
    clock,
    stallTimeoutMs: settings.number(`${PREFIX}.event.aggregate.timeout`),
    limits: readAppendLimits(settings),
    interception,
    messageBytesMax: messageBytesMax(settings)
  }
}

/** Contributes metrics that are collected for each open context. */
export function contributeContextMetrics(metrics: (store: ContextStore) => Iterable<Measurement>): Binding {
  return contribute(MetricsSource, EventStoreToken, eventStore => ({
    *measurements() {
      for (const store of eventStore.stores()) yield* metrics(store)
    }
  }))
}

export function readAppendLimits(settings: Settings): AppendLimits {
  return {
    eventsMax: settings.number(`${PREFIX}.max-events-per-transaction`),
    transactionBytesMax: settings.number('myelin.event.max-transaction-size')
  }
}

type Handler<Result> = (request: Buffer, call: ServerCall) => Result

/** Defines a unary method that is served by the context's leader. Pass `readBytesMax` if it loads stored data; see `unaryMethod`. */
export function leaderMethod(
  path: string,
  operation: Operation,
  handler: Handler<Promise<Buffer>>,
  readBytesMax?: number
): GrpcMethod {
  return unaryMethod(path, handler, { route: 'leader', operation, readBytesMax })
}

/** Defines a unary method that any node with a replica of the context can serve. */
export function replicaMethod(
  path: string,
  operation: Operation,
  handler: Handler<Promise<Buffer>>,
  readBytesMax?: number
): GrpcMethod {
  return unaryMethod(path, handler, { route: 'store', operation, readBytesMax })
}

/** Like `leaderMethod`, but the response is an empty stream, as the protocol requires for some calls. */
export function emptyResponseMethod(
  path: string,
  operation: Operation,
  handler: Handler<Promise<void>>
): GrpcMethod {
  return listStreamMethod(path, (request, call) => handler(request, call).then(() => []), {
    route: 'leader',
    operation
  })
}

/** Like `replicaMethod`, for a response that is streamed in batches, with flow control. */
export function flowControlledMethod(
  path: string,
  operation: Operation,
  options: FlowControlOptions,
  respond: Handler<AsyncIterable<Messages>>
): StreamMethod {
  return {
    path,
    operation,
    kind: 'serverStream',
    route: 'store',
    open: call => new FlowControlledStream(call, options, request => respond(request, call))
  }
}

/** Passes the events or snapshots in a method's responses through the read hooks. Every method that streams them must use this. */
export function withReadHooks(
  interception: Interception,
  envelope: Envelope,
  method: StreamMethod
): StreamMethod {
  const options = { interception, hook: 'read', envelope } as const
  return { ...method, open: call => new InterceptedStream(call, options).serve(method.open) }
}
