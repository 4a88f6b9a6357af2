import { LRUCache } from 'lru-cache'
import type { Clock } from './clock.js'

export interface CacheExpiry {
  readonly clock: Pick<Clock, 'monotonicMs'>
  /** Time to live, measured from when an entry was last set. An expired entry counts towards `size` until it is evicted or purged. */
  readonly ttlMs: number
}

/** Creates an LRU cache that allocates memory as it fills, reads time only from the given clock, and starts no timers. */
export function lruCache<Key extends {}, Value extends {}>(
  entriesMax: number,
  expiry?: CacheExpiry
): LRUCache<Key, Value> {
  return new LRUCache({
    // Use `maxSize`, because the `max` option would preallocate every slot.
    maxSize: entriesMax,
    sizeCalculation: () => 1,
    ...(expiry && {
      // lru-cache treats a TTL of 0 as "never expires".
      ttl: Math.max(1, Math.ceil(expiry.ttlMs)),
      ttlResolution: 0,
      perf: { now: () => expiry.clock.monotonicMs() }
    })
  })
}
