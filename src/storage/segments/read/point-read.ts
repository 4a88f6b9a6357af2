import type { TaskContext, TaskFile } from '../../read-task.js'
import { FRAME_HEADER_BYTES, readU32, verifyFrame } from '../format/event-frames.js'

/** Events that are at most this far apart are fetched in a single read. */
const GAP_BYTES_MAX = 16 * 1024
const SPAN_BYTES_MAX = 256 * 1024
const LARGE_READ_BYTES = 512 * 1024
/** The default and the maximum of `PointPlan.guessBytes`. */
export const GUESS_BYTES = 4 * 1024

/** Events to read by position, from one or more segment files. */
export interface PointPlan {
  /** The offset of each event's frame. They are grouped by file, and ascend within each file. */
  readonly positions: readonly number[]
  /** For each file, the index in `positions` at which its group ends. */
  readonly groupEnds: readonly number[]
  /** For each file, the offset at which its written records end. */
  readonly dataEnds: readonly number[]
  /** The assumed length of an event. A longer one may take a second read. */
  readonly guessBytes: number
  /** Limits the bytes that are read, and the total size of the events. */
  readonly bytesMax: number
}

/** A byte range that is fetched in one read. */
interface Span {
  readonly file: number
  readonly start: number
  end: number
  /** The range of indexes in `positions` that the span covers; `to` is exclusive. */
  readonly from: number
  to: number
}

/** Reads and verifies the events of a plan. Stops before an event that would exceed `bytesMax`, so the result may be empty. */
export async function readPoints(
  plan: PointPlan,
  { files, allocate }: Pick<TaskContext, 'files' | 'allocate'>
): Promise<Buffer[]> {
  const read = new PointRead(plan, files)
  const pending = read.start(allocate)
  // Wait for all reads even if one fails, because the files may be closed afterwards.
  for (const outcome of pending.length > 0 ? await Promise.allSettled(pending) : [])
    if (outcome.status === 'rejected') throw outcome.reason
  return truncateToBytes(read.events, plan.bytesMax)
}

class PointRead {
  /** Sparse where events were skipped because of `bytesMax`. */
  readonly events: Buffer[] = []
  /** Remaining byte budget for events that turn out to be longer than guessed. */
  #spareBytes: number

  constructor(
    private readonly plan: PointPlan,
    private readonly files: readonly TaskFile[]
  ) {
    this.#spareBytes = plan.bytesMax
  }

  /** Reads all spans concurrently, and returns the reads that have not succeeded at once. */
  start(allocate: TaskContext['allocate']): Promise<void>[] {
    const spans = this.#spans()
    const buffer = allocate(spans.reduce((sum, { start, end }) => sum + end - start, 0))
    let at = 0
    const pending: Promise<void>[] = []
    for (const span of spans) {
      const start = at
      at += span.end - span.start
      try {
        const reading = this.#read(span, buffer.subarray(start, at))
        if (reading !== undefined) pending.push(reading)
      } catch (error) {
        pending.push(Promise.reject(error))
      }
    }
    return pending
  }

  #spans(): Span[] {
    const { positions, groupEnds, dataEnds, guessBytes, bytesMax } = this.plan
    const spans: Span[] = []
    for (let i = 0, file = 0, bytes = 0; i < positions.length; i++) {
      if (i === groupEnds[file]) file++
      const position = positions[i]!
      if (position > dataEnds[file]! - FRAME_HEADER_BYTES) throw noEventError(this.files[file]!, position)
      const end = Math.min(position + FRAME_HEADER_BYTES + guessBytes, dataEnds[file]!)
      const last = spans.at(-1)
      const isJoined = last?.file === file && canJoin(last, position, end)
      bytes += end - (isJoined ? last.end : position)
      if (bytes > bytesMax && i > 0) break
      if (isJoined) {
        last.end = end
        last.to = i + 1
      } else spans.push({ file, start: position, end, from: i, to: i + 1 })
    }
    return spans
  }

  /** Returns a promise only if a read has to wait. */
  #read(span: Span, target: Buffer | number): void | Promise<void> {
    const file = this.files[span.file]!
    const length = typeof target === 'number' ? target : target.length
    if (length > LARGE_READ_BYTES && file.readLarge)
      return file.readLarge(length, span.start).then(bytes => this.#take(span, bytes))
    const bytes = typeof target === 'number' ? Buffer.allocUnsafe(length) : target
    const reading = file.read(bytes, span.start)
    return reading === undefined ? this.#take(span, bytes) : reading.then(() => this.#take(span, bytes))
  }

  /** Extracts the events of a span. If the last one is longer than guessed, reads the span again. */
  #take(span: Span, bytes: Buffer): void | Promise<void> {
    const file = this.files[span.file]!
    for (let i = span.from; i < span.to; i++) {
      const position = this.plan.positions[i]!
      const offset = position - span.start
      const end = offset + FRAME_HEADER_BYTES + readU32(bytes, offset)
      if (span.start + end > this.plan.dataEnds[span.file]!) throw noEventError(file, position)
      if (end > bytes.length && i + 1 === span.to) {
        if (end - bytes.length > this.#spareBytes) return
        this.#spareBytes -= end - bytes.length
        return this.#read(span, end)
      }
      if (!verifyFrame(bytes, offset)) throw noEventError(file, position)
      this.events[i] = bytes.subarray(offset + FRAME_HEADER_BYTES, end)
    }
  }
}

function canJoin(span: Span, position: number, end: number): boolean {
  return position - span.end <= GAP_BYTES_MAX - GUESS_BYTES && end - span.start <= SPAN_BYTES_MAX
}

/** Returns the leading events that fit in `bytesMax`, stopping at the first missing element. */
export function truncateToBytes(events: Buffer[], bytesMax: number): Buffer[] {
  let bytes = 0
  for (let i = 0; i < events.length; i++) {
    bytes += events[i]?.length ?? 0
    if (events[i] === undefined || bytes > bytesMax) return events.slice(0, i)
  }
  return events
}

export function noEventError(file: Pick<TaskFile, 'corruptionAt'>, position: number): Error {
  return file.corruptionAt(
    position,
    'the index points to this position, but there is no event with a valid checksum'
  )
}
