import {
  type AppendLimits,
  type ContextStore,
  type EventStore,
  EventStoreToken
} from '../../src/eventstore/index.js'
import {
  type Binding,
  type Clock,
  contribute,
  type Measurement,
  MetricsSource,
  type Settings
} from '../../src/kernel/index.js'
import { GrpcService, messageBytesMax } from '../../src/wire/grpc/index.js'
import {
  createInterceptorChains,
  INTERCEPTION_DEPENDENCIES,
  type InterceptorChains
} from '../../src/wire/index.js'

const PREFIX = 'axoniq.axonserver'

/** The options shared by the gRPC services of all features. */
export interface EventServiceOptions {
  readonly clock: Clock
  /** axoniq.axonserver.event.aggregate.timeout */
  readonly stallTimeoutMs: number
  readonly limits: AppendLimits
  /** axoniq.axonserver.max-message-size */
  readonly messageBytesMax: number
  readonly interception?: InterceptorChains
}

/** Contributes a gRPC service of the event store. */
export function contributeService(
  create: (eventStore: EventStore, options: EventServiceOptions, settings: Settings) => GrpcService
): Binding {
  return contribute(GrpcService, { ...INTERCEPTION_DEPENDENCIES, eventStore: EventStoreToken }, injected => {
    const { eventStore, settings, clock } = injected
    const options = {
      clock,
      stallTimeoutMs: settings.number(`${PREFIX}.event.aggregate.timeout`),
      limits: readAppendLimits(settings),
      interception: createInterceptorChains(injected),
      messageBytesMax: messageBytesMax(settings)
    }
    return create(eventStore, options, settings)
  })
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
