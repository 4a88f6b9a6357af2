import { type Clock, Semaphore } from '../../../kernel/index.js'
import { CachePartition, ReadCache } from '../../cache/read-cache.js'
import { CacheBudget } from '../../cache-budget.js'
import { ReadScheduler } from '../../read-scheduler.js'
import type { ReadWorkers } from '../../read-task.js'
import { OpenFileCache } from './open-file-cache.js'

/** The bounded resources that the readers of all contexts on a node share. */
export interface ReadResources {
  /** Each context replaces this with its own partition of `cache.shared`. */
  readonly cache: CachePartition
  readonly openFiles: OpenFileCache
  /**
   * Limits concurrent reads in the thread pool, so that they never delay an fsync of the journal. The queue is bounded by the number of
   * readers, because each reader waits for its queued read. Each context reads through a queue of its own (see `Semaphore.newQueue`).
   */
  readonly readSlots: Semaphore
  readonly readScheduler: ReadScheduler
  readonly tailBudget: CacheBudget
}

export interface ReadResourceOptions {
  readonly clock?: Clock
  /** Maximum size of the read cache. Default: 48 MiB. */
  readonly cacheBytesMax?: number
  /** The capacity of the read cache until reads miss it. Default: `cacheBytesMax`. */
  readonly cacheInitialBytes?: number | undefined
  /** Maximum total size of the in-memory tails of all contexts. Default: unlimited. */
  readonly tailsBytesMax?: number
  /** Maximum number of segment files open for reading. Default: 128. */
  readonly openFilesMax?: number
  /** Maximum number of concurrent reads in the thread pool. Default: 8. */
  readonly readsMax?: number
  /** The threads for read jobs. Default: none, so that all jobs run in process. */
  readonly workers?: ReadWorkers | undefined
}

export function createReadResources(options: ReadResourceOptions = {}): ReadResources {
  const cache = new CachePartition(
    new ReadCache(options.cacheBytesMax, options.clock, options.cacheInitialBytes)
  )
  return {
    cache,
    openFiles: new OpenFileCache(options.openFilesMax ?? 128),
    readSlots: new Semaphore(options.readsMax ?? 8),
    readScheduler: new ReadScheduler(cache, options.workers),
    tailBudget: new CacheBudget(options.tailsBytesMax ?? Number.POSITIVE_INFINITY)
  }
}
