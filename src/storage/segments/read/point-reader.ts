import { FRAME_HEADER_BYTES, readU32, verifyFrame } from '../format/event-frames.js'
import type { Segment } from '../segment.js'
import { corruptSegmentError } from '../segment-errors.js'
import type { EventTail } from '../write/event-tail.js'
import type { BlockReader } from './block-reader.js'
import { cacheKey } from './read-cache.js'
import type { SegmentBlock } from './segment-block.js'

/** Events that are at most this far apart are fetched in a single read. */
const GAP_BYTES_MAX = 16 * 1024
/** Number of bytes to read for the last frame in a span, because its length is not known in advance. */
const GUESS_BYTES = 4 * 1024
const SPAN_BYTES_MAX = 256 * 1024
/** Limits on the number and total size of synchronous reads per call. Each read from the page cache takes 2–3 µs. */
const SPANS_NOW_MAX = 32
const BYTES_NOW_MAX = 512 * 1024

/** A byte range that is fetched in one read. */
interface Span {
  readonly start: number
  end: number
  /** The range of result indexes that the span covers; `to` is exclusive. */
  readonly from: number
  to: number
}

/**
 * Reads individual events by position, for loading aggregates. A read from the page cache takes 2–3 µs synchronously and 25 µs through the
 * thread pool. Segments that this process has written or scanned are probably cached, so they are read synchronously. Older segments may be
 * on a slow disk, so they are read through the pool unless the same events have just been read.
 */
export class PointReader {
  constructor(
    private readonly blocks: BlockReader,
    private readonly tail: EventTail
  ) {}

  /** Returns the events at these ascending positions. Stops before an event would exceed `bytesMax`, so the result may be empty. */
  eventsAt(
    segment: Segment,
    positions: readonly number[],
    bytesMax: number,
    wereJustRead = false
  ): Buffer[] | Promise<Buffer[]> {
    const found = this.#find(segment, positions, bytesMax, wereJustRead)
    return found instanceof Promise
      ? found.then(events => truncateToBytes(events, bytesMax))
      : truncateToBytes(found, bytesMax)
  }

  /** The result is sparse where events were skipped because of `bytesMax`. */
  #find(
    segment: Segment,
    positions: readonly number[],
    bytesMax: number,
    wereJustRead: boolean
  ): Buffer[] | Promise<Buffer[]> {
    const events = new Array<Buffer>(positions.length)
    // Events before `limit` are in the file. Later ones may not be written yet, so they come from the tail.
    const limit = this.tail.firstPosition(segment) ?? segment.dataLength
    const inFile = this.#takeFromTail(segment, limit, positions, events)
    if (inFile === 0) return events
    const reader = new SpanReader(this.blocks, segment, limit, positions, events, bytesMax)
    const spans = firstSpans(
      this.#plan(segment, limit, positions.slice(0, inFile), events, bytesMax),
      bytesMax
    )
    if (spans.length === 0) return events
    const isInPageCache = wereJustRead || spans[0]!.start >= segment.cachedFromOffset
    return isInPageCache && isSmall(spans) && reader.readNow(spans) ? events : reader.readInPool(spans)
  }

  /** Fills in the events that are in the tail. Returns the number of positions that precede the tail. */
  #takeFromTail(segment: Segment, limit: number, positions: readonly number[], events: Buffer[]): number {
    let i = positions.length
    while (i > 0 && positions[i - 1]! >= limit) {
      const position = positions[--i]!
      if (position >= segment.dataLength) throwCorrupt(segment, position)
      events[i] = this.tail.eventAt(segment, position) ?? throwCorrupt(segment, position)
    }
    return i
  }

  /** Fills in the events that are in cached blocks, and coalesces the others into spans. Stops once the former exceed `bytesMax`. */
  #plan(
    segment: Segment,
    limit: number,
    positions: readonly number[],
    events: Buffer[],
    bytesMax: number
  ): Span[] {
    const spans: Span[] = []
    for (let i = 0, cachedBytes = 0; i < positions.length && cachedBytes <= bytesMax; i++) {
      const position = positions[i]!
      if (position > limit - FRAME_HEADER_BYTES) throwCorrupt(segment, position)
      const cached = this.#cachedBlock(segment, position)
      if (cached !== undefined) {
        events[i] =
          eventIn(cached.bytes, position - cached.location.position) ?? throwCorrupt(segment, position)
        cachedBytes += events[i]!.length
        continue
      }
      const end = Math.min(position + FRAME_HEADER_BYTES + GUESS_BYTES, limit)
      const last = spans[spans.length - 1]
      if (last !== undefined && last.to === i && canJoin(last, position, end)) {
        last.end = end
        last.to = i + 1
      } else spans.push({ start: position, end, from: i, to: i + 1 })
    }
    return spans
  }

  #cachedBlock(segment: Segment, position: number): SegmentBlock | undefined {
    const { cache } = this.blocks
    const index =
      segment.index ?? (cache.has(cacheKey(segment.cacheId, 0)) ? this.blocks.index(segment) : undefined)
    if (index === undefined || index instanceof Promise) return undefined
    const key = cacheKey(segment.cacheId, index.blockOfPosition(position) + 1)
    return cache.has(key) ? cache.get<SegmentBlock>(key) : undefined
  }
}

class SpanReader {
  constructor(
    private readonly blocks: BlockReader,
    private readonly segment: Segment,
    private readonly limit: number,
    private readonly positions: readonly number[],
    private readonly events: Buffer[],
    /** Remaining byte budget for events that turn out to be longer than `GUESS_BYTES`. */
    private spareBytes: number
  ) {}

  /** Reads the spans synchronously. Returns false if the file is not open yet or an event is too large for a synchronous read. */
  readNow(spans: readonly Span[]): boolean {
    for (const span of spans) {
      const bytes = Buffer.allocUnsafe(span.end - span.start)
      if (!this.blocks.readFullyNow(this.segment, bytes, span.start)) return false
      const whole = this.#take(span, bytes)
      if (whole !== undefined) {
        if (whole.length > BYTES_NOW_MAX) return false
        if (!this.blocks.readFullyNow(this.segment, whole, span.start)) return false
        this.#take(span, whole)
      }
    }
    return true
  }

  async readInPool(spans: readonly Span[]): Promise<Buffer[]> {
    await Promise.all(spans.map(span => this.blocks.limiterFor(this.segment).run(() => this.#read(span))))
    return this.events
  }

  async #read(span: Span): Promise<void> {
    const bytes = Buffer.allocUnsafe(span.end - span.start)
    await this.blocks.readFully(this.segment, bytes, span.start)
    const whole = this.#take(span, bytes)
    if (whole === undefined) return
    await this.blocks.readFully(this.segment, whole, span.start)
    this.#take(span, whole)
  }

  /** Extracts the events of a span. If the last one is longer than guessed, returns a larger buffer for rereading the span. */
  #take(span: Span, bytes: Buffer): Buffer | undefined {
    for (let i = span.from; i < span.to; i++) {
      const position = this.positions[i]!
      const offset = position - span.start
      const end = offset + FRAME_HEADER_BYTES + readU32(bytes, offset)
      if (span.start + end > this.limit) throwCorrupt(this.segment, position)
      if (end > bytes.length && i + 1 === span.to) {
        if (end - bytes.length > this.spareBytes) return undefined
        this.spareBytes -= end - bytes.length
        return Buffer.allocUnsafe(end)
      }
      this.events[i] = eventIn(bytes, offset) ?? throwCorrupt(this.segment, position)
    }
    return undefined
  }
}

function firstSpans(spans: Span[], bytesMax: number): Span[] {
  let bytes = 0
  const over = spans.findIndex(({ start, end }) => {
    bytes += end - start
    return bytes > bytesMax
  })
  return over < 0 ? spans : spans.slice(0, over)
}

/** Returns the leading events that fit in `bytesMax`, stopping at the first missing element. */
export function truncateToBytes(events: Buffer[], bytesMax: number): Buffer[] {
  let bytes = 0
  for (let i = 0; i < events.length; i++) {
    bytes += events[i]?.length ?? Number.POSITIVE_INFINITY
    if (bytes > bytesMax) return events.slice(0, i)
  }
  return events
}

function canJoin(span: Span, position: number, end: number): boolean {
  return position - span.end <= GAP_BYTES_MAX - GUESS_BYTES && end - span.start <= SPAN_BYTES_MAX
}

function isSmall(spans: readonly Span[]): boolean {
  if (spans.length > SPANS_NOW_MAX) return false
  let bytes = 0
  for (const span of spans) bytes += span.end - span.start
  return bytes <= BYTES_NOW_MAX
}

function eventIn(bytes: Buffer, offset: number): Buffer | undefined {
  if (!verifyFrame(bytes, offset)) return undefined
  const start = offset + FRAME_HEADER_BYTES
  return bytes.subarray(start, start + readU32(bytes, offset))
}

function throwCorrupt(segment: Segment, position: number): never {
  throw corruptSegmentError(
    segment.path,
    position,
    'the index points to this position, but there is no event with a valid checksum'
  )
}
