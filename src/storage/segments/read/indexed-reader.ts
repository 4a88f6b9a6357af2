import { BLOCK_BYTES } from '../format/block-index.js'
import { PositionKind } from '../format/shift-table.js'
import type { Segment } from '../segment.js'
import { corruptSegmentError } from '../segment-errors.js'
import { EventDeletedError } from '../segment-list.js'
import { EventCursor, type SegmentReadDeps } from './event-cursor.js'
import { PointReader } from './point-reader.js'
import { ShiftReader } from './shift-reader.js'

/** Reads events by their original positions, as stored in indexes. Works even if the segment is rewritten before or during the read. */
export class IndexedReader {
  readonly #points: PointReader

  constructor(private readonly source: SegmentReadDeps) {
    this.#points = new PointReader(source.blocks, source.tail)
  }

  /** Like `PointReader.eventsAt`, for the segment that contains `token`. */
  eventsAt(
    token: number,
    positions: readonly number[],
    bytesMax: number,
    wereJustRead = false
  ): Buffer[] | Promise<Buffer[]> {
    const segment = this.source.segments.segmentForToken(token)
    const { corruption } = segment
    let found: Buffer[] | Promise<Buffer[]>
    try {
      found = this.#read(segment, positions, bytesMax, wereJustRead)
    } catch (error) {
      found = Promise.reject(error)
    }
    if (!(found instanceof Promise)) return found
    return found.catch(async (error: unknown) => {
      await this.source.recover(segment, error, corruption)
      return this.eventsAt(token, positions, bytesMax)
    })
  }

  #read(segment: Segment, positions: readonly number[], bytesMax: number, wereJustRead: boolean) {
    if (this.source.corrections?.mayAffect(segment.firstToken, segment.nextToken))
      return this.#corrected(segment, positions, bytesMax)
    if (segment.version === 0) return this.#points.eventsAt(segment, positions, bytesMax, wereJustRead)
    return this.#current(segment, positions).then(current =>
      this.#points.eventsAt(segment, current, bytesMax, wereJustRead)
    )
  }

  #current(segment: Segment, positions: readonly number[]): Promise<readonly number[]> {
    return new ShiftReader(this.source.blocks, segment).translate(positions, PositionKind.original)
  }

  /** Reads whole blocks, because corrections are keyed by token and only a cursor can map a position to its token. */
  async #corrected(segment: Segment, positions: readonly number[], bytesMax: number): Promise<Buffer[]> {
    const index = await this.source.blocks.index(segment)
    const current = await this.#current(segment, positions)
    const events: Buffer[] = []
    let bytes = 0
    for (
      let token = Math.max(segment.firstToken, this.source.segments.firstToken);
      events.length < positions.length;
    ) {
      const position = current[events.length]!
      token = Math.max(token, index.firstToken(index.blockOfPosition(position)))
      if (token >= segment.nextToken)
        throw corruptSegmentError(
          segment.path,
          position,
          'the index points to this position, but no event starts here'
        )
      const found: number[] = []
      const run = await new EventCursor(this.source, token).next(
        segment.nextToken - token,
        BLOCK_BYTES,
        found
      )
      if (run.firstToken !== token) throw new EventDeletedError(token, run.firstToken)
      token += run.events.length
      for (const [i, event] of run.events.entries()) {
        if (found[i] !== positions[events.length]) continue
        bytes += event.length
        if (bytes > bytesMax) return events
        events.push(Buffer.from(event))
      }
    }
    return events
  }
}
