import { Semaphore, yieldToEventLoop } from '../../../kernel/index.js'
import type { CachedEvent } from '../../cache/event-pages.js'
import type { CachePartition } from '../../cache/read-cache.js'
import type { TaskOutput } from '../../read-task.js'
import { FRAME_HEADER_BYTES, readU32 } from '../format/event-frames.js'
import { RECORD_HEADER_BYTES } from '../format/record-header.js'
import type { Segment } from '../segment.js'
import type { TransactionRecord } from '../types.js'
import { type EventEncoding, storedEventsTask } from './event-task.js'
import { type EventLocations, type JobReader, SHORT_JOB_EVENTS_MAX } from './job-reader.js'
import type { SegmentReadDeps } from './read-deps.js'

/** A transaction with more events is probably an import, whose events will not be read soon. */
const APPENDED_EVENTS_MAX = 32
/** Hits bypass the read scheduler. This limits the long ones of a context to about a millisecond per event loop tick. */
const BULK_READS_PER_TICK = 4
const STORED_EVENTS = { task: storedEventsTask, format: undefined }

/** Reads the events of an entity through the read cache. Like a job, it uses only segments that are intact and need no correction. */
export class CachedReader {
  /** Set by the first read. Until then, appends are not cached, so a replica that nobody reads from spends no memory on them. */
  #isUsed = false
  readonly #bulkReads = new Semaphore(BULK_READS_PER_TICK)

  constructor(
    private readonly source: SegmentReadDeps,
    private readonly jobs: JobReader,
    private readonly cache: CachePartition
  ) {}

  /** Like `JobReader.points`, but returns the leading events that are in memory. Only a miss of the first becomes a job. */
  points<Format, Output extends TaskOutput>(
    encoding: EventEncoding<Format, Output>,
    locations: EventLocations,
    bytesMax: number
  ): Output | Promise<Output | undefined> | undefined {
    if (locations.tokens.length <= SHORT_JOB_EVENTS_MAX) return this.#read(encoding, locations, bytesMax)
    const turn = this.#bulkReads.run(() => yieldToEventLoop(this.cache.shared.clock))
    return turn.then(() => this.#read(encoding, locations, bytesMax))
  }

  #read<Format, Output extends TaskOutput>(
    encoding: EventEncoding<Format, Output>,
    locations: EventLocations,
    bytesMax: number
  ) {
    const { segmentTokens, positions, tokens } = locations
    this.#isUsed = true
    const encoder = encoding.task.createEncoder(encoding.format)
    let count = 0
    for (let bytes = 0; count < tokens.length; count++) {
      const event = this.#find(segmentTokens[count]!, positions[count]!)
      if (event === undefined) break
      bytes += event.end - event.start
      if (bytes > bytesMax) break
      encoder.add(tokens[count]!, event.bytes, event.start, event.end)
    }
    this.cache.recordLookup(count > 0)
    if (count > 0) return encoder.finish()
    const { generation } = this.cache
    return this.jobs.points(STORED_EVENTS, locations, bytesMax)?.then(output => {
      if (output === undefined) return undefined
      const events = this.add(output.bytes, locations, generation, 1)
      for (const [i, event] of events.entries()) encoder.add(tokens[i]!, event, 0, event.length)
      return encoder.finish()
    })
  }

  /** Reads leading events into the cache, unless the first is there. That does not count as a use of them. */
  async prefetch(locations: EventLocations, bytesMax: number): Promise<void> {
    const { generation, shared } = this.cache
    const segment = locations.tokens.length > 0 && this.jobs.readableSegment(locations.segmentTokens[0]!)
    if (!segment || shared.bytesMax === 0 || shared.pages.has(segment.cacheId, locations.positions[0]!))
      return
    const output = await this.jobs.points(STORED_EVENTS, locations, bytesMax)
    if (output !== undefined) this.add(output.bytes, locations, generation, 0)
  }

  /** Caches and returns the events that a job has read (see `packEvents`). `generation` is that of the cache before the job. */
  add(packed: Buffer, locations: Omit<EventLocations, 'tokens'>, generation: number, uses: 0 | 1): Buffer[] {
    const events: Buffer[] = []
    for (let at = 0, i = 0; at < packed.length; i++) {
      const event = packed.subarray(at + 4, at + 4 + readU32(packed, at))
      const segment = this.jobs.readableSegment(locations.segmentTokens[i]!)
      if (segment !== undefined && generation === this.cache.generation)
        this.cache.addEvent(segment.cacheId, locations.positions[i]!, event, uses)
      events.push(event)
      at += 4 + event.length
    }
    return events
  }

  /** Caches the events of a new record, because the next command for their entity will read them. */
  appended(segment: Segment, position: number, { events, count }: TransactionRecord): void {
    if (!this.#isUsed || count > APPENDED_EVENTS_MAX) return
    for (let at = 0; at < events.length;) {
      const event = new Uint8Array(
        events.buffer,
        events.byteOffset + at + FRAME_HEADER_BYTES,
        readU32(events, at)
      )
      this.cache.addEvent(segment.cacheId, position + RECORD_HEADER_BYTES + at, event, 1, true)
      at += FRAME_HEADER_BYTES + event.length
    }
  }

  #find(segmentToken: number, position: number): CachedEvent | undefined {
    const segment = this.jobs.readableSegment(segmentToken)
    if (segment === undefined) return undefined
    const cached = this.cache.shared.pages.use(segment.cacheId, position)
    const { tail } = this.source
    if (cached !== undefined || position < (tail.firstPosition(segment) ?? Number.POSITIVE_INFINITY))
      return cached
    const bytes = tail.eventAt(segment, position)
    return bytes && { bytes, start: 0, end: bytes.length }
  }
}
