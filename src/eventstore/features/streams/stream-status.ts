import type { ApiServices } from '../../core/feature.js'
import type { DeliveryManager } from './delivery/delivery-manager.js'
import type { StreamDefinition } from './stream-record.js'
import type { StreamState } from './stream-state.js'
import type { SegmentStatus } from './stream-summary.js'

/** A persistent stream's definition, client count and per-segment progress. */
export interface StreamStatus extends StreamDefinition {
  readonly id: string
  readonly clients: number
  readonly segments: readonly SegmentStatus[]
}

/** Returns the status of every stream, sorted by id. */
export function streamStatuses(
  store: Pick<ApiServices, 'firstToken' | 'lastToken'>,
  state: StreamState,
  deliveries: Pick<DeliveryManager, 'get'>
): StreamStatus[] {
  const records = [...state.records.values()].sort((a, b) => (a.id < b.id ? -1 : 1))
  return records.map(({ id, definition, generation, positions, errors }) => {
    const delivery = deliveries.get(id)
    const segments = positions.map((position, segment) => {
      const found = delivery?.leases.get(segment)
      const lease = found?.generation === generation ? found : undefined
      const passed = Math.max(lease?.processedToken ?? position, store.firstToken() - 1)
      const clientId = lease === undefined || lease.consumer.isDisconnected ? '' : lease.consumer.clientId
      const lag = Math.max(0, store.lastToken() - passed)
      return { segment, position, lag, clientId, error: errors[segment] ?? '' }
    })
    return { id, ...definition, clients: delivery?.clients ?? 0, segments }
  })
}
