import { LRUCache } from 'lru-cache'
import type { Clock } from './clock.js'

export interface CacheExpiry {
  readonly clock: Pick<Clock, 'monotonicMs'>
  /** An entry expires once it was last set more than this long ago. It counts towards `size` until it is evicted or purged. */
  readonly ttlMs: number
}

/** Creates an LRU cache that allocates memory as it fills, reads time only from the given clock, and starts no timers. */
export function lruCache<Key extends {}, Value extends {}>(
  entriesMax: number,
  expiry?: CacheExpiry
): LRUCache<Key, Value> {
  return new LRUCache({
    // The option `max` would allocate all slots in advance.
    maxSize: entriesMax,
    sizeCalculation: () => 1,
    ...(expiry && {
      // The library takes 0 to mean that entries never expire.
      ttl: Math.max(1, Math.ceil(expiry.ttlMs)),
      ttlResolution: 0,
      perf: { now: () => expiry.clock.monotonicMs() }
    })
  })
}
