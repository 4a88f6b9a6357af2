import { BLOCK_BYTES } from '../format/block-index.js'
import { PositionKind } from '../format/shift-table.js'
import type { Segment } from '../segment.js'
import { corruptSegmentError } from '../segment-errors.js'
import { EventDeletedError } from '../segment-list.js'
import { EventCursor } from './event-cursor.js'
import type { JobReader } from './job-reader.js'
import { GUESS_BYTES, noEventError, readPoints, truncateToBytes } from './point-read.js'
import type { SegmentReadDeps } from './read-deps.js'
import { ShiftReader } from './shift-reader.js'

/** Reads events by their original positions, as stored in indexes. Works even if the segment is rewritten before or during the read. */
export class IndexedReader {
  constructor(
    private readonly source: SegmentReadDeps,
    private readonly jobs: JobReader
  ) {}

  /** See `EventSegments.eventsAt`. */
  eventsAt(token: number, positions: readonly number[], bytesMax: number): Buffer[] | Promise<Buffer[]> {
    const segment = this.source.segments.segmentForToken(token)
    const { corruption } = segment
    let found: Buffer[] | Promise<Buffer[]>
    try {
      found = this.#read(segment, positions, bytesMax)
    } catch (error) {
      found = Promise.reject(error)
    }
    if (!(found instanceof Promise)) return found
    return found.catch(async (error: unknown) => {
      await this.source.recover(segment, error, corruption)
      return this.eventsAt(token, positions, bytesMax)
    })
  }

  #read(segment: Segment, positions: readonly number[], bytesMax: number) {
    if (this.source.corrections?.mayAffect(segment.firstToken, segment.nextToken))
      return this.#corrected(segment, positions, bytesMax)
    if (segment.version === 0) return this.#stored(segment, positions, bytesMax)
    return this.#current(segment, positions).then(current => this.#stored(segment, current, bytesMax))
  }

  #stored(segment: Segment, positions: readonly number[], bytesMax: number): Buffer[] | Promise<Buffer[]> {
    const { tail, blocks } = this.source
    const file = blocks.fileOf(segment)
    // Events before `dataEnd` are in the file. Later ones may not be written yet, so they come from the tail.
    const dataEnd = tail.firstPosition(segment) ?? segment.dataLength
    const inFile = positions.filter(position => position < dataEnd)
    const inTail = positions.slice(inFile.length).map(position => {
      const event = position < segment.dataLength ? tail.eventAt(segment, position) : undefined
      if (event === undefined) throw noEventError(file, position)
      return event
    })
    if (inFile.length === 0) return truncateToBytes(inTail, bytesMax)
    const plan = {
      positions: inFile,
      groupEnds: [inFile.length],
      dataEnds: [dataEnd],
      guessBytes: GUESS_BYTES,
      bytesMax
    }
    return readPoints(plan, { files: [file], allocate: Buffer.allocUnsafe }).then(events =>
      events.length < inFile.length ? events : truncateToBytes([...events, ...inTail], bytesMax)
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
      const run = await new EventCursor(this.source, this.jobs, token).next(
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
