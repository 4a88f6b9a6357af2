import type { AppendLimits, ContextStore } from '../../src/eventstore/index.js'
import type { Clock, Measurement, ServiceRegistry, Services, Settings, Tags } from '../../src/kernel/index.js'
import type { MemoryQuota } from '../../src/wire/grpc/index.js'
import { type Interception, ServerError } from '../../src/wire/index.js'
import type { ReadLimits } from './read-limits.js'

/** What the gRPC services of all features share. */
export interface EventServiceOptions {
  readonly clock: Clock
  /** axoniq.axonserver.event.aggregate.timeout */
  readonly stallTimeoutMs: number
  readonly budget: MemoryQuota
  readonly readLimits: ReadLimits
  readonly limits: AppendLimits
  /** axoniq.axonserver.max-message-size */
  readonly messageBytesMax: number
  readonly interception?: Interception
}

/** Bytes that are added to an event before a reader gets it: token, snapshot flag and time of publication, with their tags and lengths. */
const ADDED_BYTES_MAX = 32

/**
 * Refuses an event that would not fit in a message together with the added bytes: every stream would fail at this event forever. Assumes
 * that readers have the same limit as this server.
 */
export function checkReadable(event: Buffer, messageBytesMax: number): void {
  const bytesMax = messageBytesMax - ADDED_BYTES_MAX
  if (event.length <= bytesMax) return
  throw new ServerError(
    'AXONIQ-2001',
    `An event may have at most ${bytesMax} bytes, this one has ${event.length}: with its token it would not fit in a message of a reader (axoniq.axonserver.max-message-size)`
  )
}

/** What the directory of a feature receives to register its services. */
export interface FeatureSetup {
  readonly services: ServiceRegistry
  readonly settings: Settings
  readonly serviceOptions: (bound: Services) => EventServiceOptions
  /** Adds metrics that each open context has. */
  readonly addContextMetrics: (metrics: (store: ContextStore, tags: Tags) => Iterable<Measurement>) => void
}
