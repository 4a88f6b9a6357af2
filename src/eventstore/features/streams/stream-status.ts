import type { ApiServices } from '../../core/feature.js'
import type { DeliveryManager } from './delivery-manager.js'
import type { StreamDelivery } from './stream-delivery.js'
import type { StreamDefinition, StreamRecord } from './stream-record.js'
import type { StreamState } from './stream-state.js'
import type { SegmentStatus } from './stream-summary.js'

/** A persistent stream's definition, client count and per-segment progress. */
export interface StreamStatus extends StreamDefinition {
  readonly id: string
  readonly clients: number
  readonly segments: readonly SegmentStatus[]
}

/**
 * Yields the status of every stream, sorted by id. Each status is read when it is requested, because all of them together can take tens of
 * megabytes. A stream that has been deleted by then is skipped.
 */
export function* streamStatuses(
  store: Pick<ApiServices, 'firstToken' | 'lastToken'>,
  state: StreamState,
  deliveries: Pick<DeliveryManager, 'get'>
): Iterable<StreamStatus> {
  for (const id of [...state.records.keys()].sort()) {
    const record = state.records.get(id)
    if (record !== undefined) yield statusOf(record, store, deliveries.get(id))
  }
}

function statusOf(
  { id, definition, generation, positions, errors }: StreamRecord,
  store: Pick<ApiServices, 'firstToken' | 'lastToken'>,
  delivery: StreamDelivery | undefined
): StreamStatus {
  const segments = positions.map((position, segment) => {
    const lease = currentLease(delivery, segment, generation)
    const clientId = lease === undefined || lease.consumer.isDisconnected ? '' : lease.consumer.clientId
    const lag = lagAfter(store, lease?.processedToken ?? position)
    return { segment, position, lag, clientId, error: errors[segment] ?? '' }
  })
  return { id, ...definition, clients: delivery?.clients ?? 0, segments }
}

/** The totals of one persistent stream over its segments. */
export interface StreamTotals {
  readonly id: string
  readonly clients: number
  readonly failingSegments: number
  /** The lag of the slowest segment, in events. */
  readonly lag: number
}

/** Yields the totals of every stream. Unlike `streamStatuses`, this allocates nothing per segment. */
export function* streamTotals(
  store: Pick<ApiServices, 'firstToken' | 'lastToken'>,
  state: StreamState,
  deliveries: Pick<DeliveryManager, 'get'>
): Iterable<StreamTotals> {
  for (const { id, generation, positions, errors } of state.records.values()) {
    const delivery = deliveries.get(id)
    let slowest = Number.POSITIVE_INFINITY
    let failingSegments = 0
    for (let segment = 0; segment < positions.length; segment++) {
      slowest = Math.min(
        slowest,
        currentLease(delivery, segment, generation)?.processedToken ?? positions[segment]!
      )
      if (errors[segment]) failingSegments++
    }
    yield { id, clients: delivery?.clients ?? 0, failingSegments, lag: lagAfter(store, slowest) }
  }
}

function currentLease(delivery: StreamDelivery | undefined, segment: number, generation: number) {
  const lease = delivery?.leases.get(segment)
  return lease?.generation === generation ? lease : undefined
}

/** Returns the number of stored events after a token. */
function lagAfter(store: Pick<ApiServices, 'firstToken' | 'lastToken'>, token: number): number {
  return Math.max(0, store.lastToken() - Math.max(token, store.firstToken() - 1))
}
