import { gauge, type Measurement, type MetricsSource } from '../../src/kernel/index.js'
import { MemoryQuota } from '../../src/wire/grpc/index.js'
import { FairLimiter } from './fair-limiter.js'

const READS_PER_CONTEXT = 128
const LARGE_EVENTS_PER_CONNECTION = 8
const STREAMED_EVENTS_PER_CONNECTION = 16
const BLACKLIST_BYTES_MAX = 64 * 1024 * 1024
const REQUEST_BYTES_MAX = 128 * 1024 * 1024

/** Bounds the memory that event reads use until their responses reach the transport. The transport has its own limits. */
export class ReadLimits implements MetricsSource {
  /** Limits concurrent batch reads, per context. */
  readonly reads = new FairLimiter(READS_PER_CONTEXT)
  /** Limits the large events that have been read but not yet consumed by the client, per connection. */
  readonly largeEvents = new FairLimiter(LARGE_EVENTS_PER_CONNECTION)
  /** Limits the memory used by the criteria and keys of open DCB reads. */
  readonly requests = new MemoryQuota(REQUEST_BYTES_MAX)
  /** Like `largeEvents`, but for event streams. It is separate so that a stalled stream does not block aggregate reads. */
  readonly streamedEvents = new FairLimiter(STREAMED_EVENTS_PER_CONNECTION)
  /** Limits the memory used by the lists of excluded payload types. */
  readonly blacklists = new MemoryQuota(BLACKLIST_BYTES_MAX);

  *measurements(): Iterable<Measurement> {
    const waiting = this.reads.waiting + this.largeEvents.waiting + this.streamedEvents.waiting
    yield gauge('myelin.event.reads.waiting', 'Event reads waiting for a concurrency slot', waiting)
    yield gauge(
      'myelin.dcb.criteria',
      'Memory used by the criteria of reads in progress',
      this.requests.usedBytes,
      {},
      'bytes'
    )
    yield gauge(
      'myelin.event.blacklists',
      "Memory used by the streams' lists of excluded payload types",
      this.blacklists.usedBytes,
      {},
      'bytes'
    )
  }
}
