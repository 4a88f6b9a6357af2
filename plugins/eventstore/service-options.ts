import type { AppendLimits, ContextStore } from '../../src/eventstore/index.js'
import type { Clock, Measurement, ServiceRegistry, Services, Settings } from '../../src/kernel/index.js'
import type { InterceptorChains } from '../../src/wire/index.js'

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

/** The arguments with which each feature registers its services. */
export interface FeatureSetup {
  readonly services: ServiceRegistry
  readonly settings: Settings
  readonly serviceOptions: (bound: Services) => EventServiceOptions
  /** Registers metrics that are collected for each open context. */
  readonly addContextMetrics: (metrics: (store: ContextStore) => Iterable<Measurement>) => void
}
