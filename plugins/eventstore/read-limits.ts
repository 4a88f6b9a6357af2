import { gauge, type Measurement, type MetricsSource } from '../../src/kernel/index.js'
import { MemoryQuota } from '../../src/wire/grpc/index.js'
import { Turns } from './turns.js'

const READS_PER_CONTEXT = 128
const LARGE_EVENTS_PER_CONNECTION = 8
const STREAMED_EVENTS_PER_CONNECTION = 16
const BLACKLIST_BYTES_MAX = 64 * 1024 * 1024
const REQUEST_BYTES_MAX = 128 * 1024 * 1024

/** Bounds the memory that readers of events take before the transport counts it as an unsent answer. */
export class ReadLimits implements MetricsSource {
  /** Pieces of aggregates that are being read, by context. */
  readonly reads = new Turns(READS_PER_CONTEXT)
  /** Large events from their read until the client has taken them, by connection. */
  readonly largeEvents = new Turns(LARGE_EVENTS_PER_CONNECTION)
  /** The criteria and keys of open DCB reads. */
  readonly requests = new MemoryQuota(REQUEST_BYTES_MAX)
  /** The same for event streams, which all get a new event at once. A stream that stalls does not hold up reads of aggregates. */
  readonly streamedEvents = new Turns(STREAMED_EVENTS_PER_CONNECTION)
  /** The payload types that event streams exclude. */
  readonly blacklists = new MemoryQuota(BLACKLIST_BYTES_MAX);

  *measurements(): Iterable<Measurement> {
    const waiting = this.reads.waiting + this.largeEvents.waiting + this.streamedEvents.waiting
    yield gauge('myelin.event.reads.waiting', 'Reads of events that wait for their turn', waiting)
    yield gauge(
      'myelin.dcb.criteria',
      'Memory of the criteria of open reads',
      this.requests.usedBytes,
      {},
      'bytes'
    )
    yield gauge(
      'myelin.event.blacklists',
      'Memory of the payload types that streams exclude',
      this.blacklists.usedBytes,
      {},
      'bytes'
    )
  }
}
