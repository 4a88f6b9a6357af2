import type { AppendLimits, ContextStore } from '../../src/eventstore/index.js'
import type { Clock, Measurement, ServiceRegistry, Services, Settings, Tags } from '../../src/kernel/index.js'
import type { MemoryQuota } from '../../src/wire/grpc/index.js'
import { type InterceptorChains, ServerError } from '../../src/wire/index.js'
import type { ReadLimits } from './read-limits.js'

/** The options shared by the gRPC services of all features. */
export interface EventServiceOptions {
  readonly clock: Clock
  /** axoniq.axonserver.event.aggregate.timeout */
  readonly stallTimeoutMs: number
  readonly budget: MemoryQuota
  readonly readLimits: ReadLimits
  readonly limits: AppendLimits
  /** axoniq.axonserver.max-message-size */
  readonly messageBytesMax: number
  readonly interception?: InterceptorChains
}

/** Maximum bytes added to an event on delivery: the token, snapshot flag and publication time, including protobuf overhead. */
const ADDED_BYTES_MAX = 32

/**
 * Throws AXONIQ-2001 if an event would not fit in a message once the delivery fields are added. Such an event would permanently block every
 * stream that reached it. Assumes that readers use the same message size limit as this server.
 */
export function checkDeliverableSize(event: Buffer, messageBytesMax: number): void {
  const bytesMax = messageBytesMax - ADDED_BYTES_MAX
  if (event.length <= bytesMax) return
  throw new ServerError(
    'AXONIQ-2001',
    `An event may have at most ${bytesMax} bytes, but this one has ${event.length}. Together with its token, it would exceed the message size that readers accept (axoniq.axonserver.max-message-size)`
  )
}

/** The arguments with which each feature registers its services. */
export interface FeatureSetup {
  readonly services: ServiceRegistry
  readonly settings: Settings
  readonly serviceOptions: (bound: Services) => EventServiceOptions
  /** Registers metrics that are collected for each open context. */
  readonly addContextMetrics: (metrics: (store: ContextStore, tags: Tags) => Iterable<Measurement>) => void
}
