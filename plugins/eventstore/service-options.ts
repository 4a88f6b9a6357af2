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
  Settings
} from '../../src/kernel/index.js'
import { GrpcService, messageBytesMax } from '../../src/wire/grpc/index.js'
import { type Interception, InterceptionToken } from '../../src/wire/index.js'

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

/** Contributes a gRPC service of the event store. */
export function contributeService(
  create: (eventStore: EventStore, options: EventServiceOptions, settings: Settings) => GrpcService
): Binding {
  const dependencies = {
    eventStore: EventStoreToken,
    interception: InterceptionToken,
    settings: Settings,
    clock: Clock
  }
  return contribute(GrpcService, dependencies, ({ eventStore, interception, settings, clock }) => {
    const options = {
      clock,
      stallTimeoutMs: settings.number(`${PREFIX}.event.aggregate.timeout`),
      limits: readAppendLimits(settings),
      interception,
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
