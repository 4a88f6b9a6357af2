import assert from 'node:assert'
import type { TaskOutput } from '../../read-task.js'
import { BlockIndex } from '../format/block-index.js'
import { PositionKind } from '../format/shift-table.js'
import type { Segment } from '../segment.js'
import type { EventOverlay, EventRun } from '../types.js'
import type { TailPosition } from '../write/event-tail.js'
import { READ_AHEAD_BLOCKS } from './block-reader.js'
import type { EventEncoding } from './event-task.js'
import type { JobReader } from './job-reader.js'
import { truncateToBytes } from './point-read.js'
import type { SegmentReadDeps } from './read-deps.js'
import type { SegmentBlock } from './segment-block.js'
import { ShiftReader } from './shift-reader.js'

export interface EncodedReadLimits {
  readonly jobCountMax: number
  /** The arguments of `next`. */
  readonly countMax: number
  readonly bytesMax: number
}

type Bounds = [countMax: number, bytesMax: number, positions: number[] | undefined]

/** A job reads and verifies whole blocks. For fewer events than this, the block cache is cheaper. */
const JOB_EVENTS_MIN = 64

/**
 * Reads events in token order, from the in-memory tail if possible and otherwise from file blocks. A cursor holds no block between calls,
 * so a thousand cursors need hardly any memory.
 */
export class EventCursor {
  readonly #position: TailPosition
  #reading = false
  #closed = false
  /** The token at which the last read from a file ended. A read that starts here is sequential. */
  #sequentialAt = -1

  constructor(
    private readonly source: SegmentReadDeps,
    private readonly jobs: JobReader,
    fromToken: number
  ) {
    this.#position = { token: Math.max(fromToken, source.segments.firstToken), record: -1, offset: 0 }
  }

  /** Token of the next event to be returned. */
  get token(): number {
    return this.#position.token
  }

  /**
   * Returns up to `countMax` events. The result is empty only if the cursor has caught up or is closed. The total size is at most
   * `bytesMax`, unless the first event alone is larger. Calls must not overlap. If `positions` is given, the original file offset of each
   * event's frame is appended to that array.
   */
  next(countMax: number, bytesMax: number, positions?: number[]): EventRun | Promise<EventRun> {
    assert(
      countMax >= 1 && !this.#reading,
      'cursor reads must not overlap and must request at least one event'
    )
    const { tail, corrections } = this.source
    const { token } = this.#position
    if (token >= tail.nextToken || this.#closed) return { firstToken: token, events: [] }
    const run = corrections?.mayAffect(token, token + countMax)
      ? this.#readCorrected(corrections, countMax, bytesMax, positions)
      : this.#readStored(countMax, bytesMax, positions)
    if (!(run instanceof Promise)) return run
    this.#reading = true
    return run.finally(() => {
      this.#reading = false
    })
  }

  /**
   * Like `next`, but lets a read worker read, verify and encode up to `jobCountMax` events if it can. A job covers about 256 KiB. Otherwise
   * returns what `next` returns, and the caller must encode those events itself.
   */
  nextEncoded<Format, Output extends TaskOutput & { readonly nextToken: number }>(
    encoding: EventEncoding<Format, Output>,
    { jobCountMax, countMax, bytesMax }: EncodedReadLimits
  ): EventRun | Promise<EventRun | Output> {
    const { token } = this.#position
    const isWorthwhile = jobCountMax >= JOB_EVENTS_MIN && !this.#closed && !this.#reading
    const job = isWorthwhile ? this.jobs.range(encoding, token, token + jobCountMax) : undefined
    if (job === undefined) return this.next(countMax, bytesMax)
    this.#reading = true
    return job.then(output => {
      this.#reading = false
      if (output === undefined || this.#closed) return this.next(countMax, bytesMax)
      this.#moveTo(output.nextToken)
      return output
    })
  }

  close(): void {
    this.#closed = true
  }

  async #readCorrected(
    corrections: EventOverlay,
    ...[countMax, bytesMax, positions]: Bounds
  ): Promise<EventRun> {
    const { token: firstToken } = this.#position
    for (;;) {
      const { replacements } = this.source.segments
      const found: number[] = []
      const run = await this.#readStored(countMax, bytesMax, positions && found)
      if (run.events.length === 0) return run
      this.#moveTo(firstToken)
      const corrected = await corrections.correct(run)
      if (this.#closed) return { firstToken, events: [] }
      // Retry if a segment was replaced in the meantime, because the corrections for its old version may have been discarded.
      if (replacements !== this.source.segments.replacements) continue
      const events = truncateToBytes(corrected, Math.max(bytesMax, corrected[0]!.length))
      positions?.push(...found.slice(0, events.length))
      this.#moveTo(firstToken + events.length)
      return { firstToken, events }
    }
  }

  #readStored(
    countMax: number,
    bytesMax: number,
    positions: number[] | undefined
  ): EventRun | Promise<EventRun> {
    const { tail, segments, blocks } = this.source
    const { token } = this.#position
    if (token >= tail.firstToken) return tail.run(this.#position, countMax, bytesMax, positions)
    const segment = segments.segmentForToken(token)
    const index = blocks.index(segment)
    if (index instanceof Promise) return this.#wait(segment, index, countMax, bytesMax, positions)
    const block = this.#block(segment, index)
    if (block instanceof Promise || (positions !== undefined && segment.version > 0))
      return this.#wait(segment, block, countMax, bytesMax, positions)
    return this.#advancePast(block.run(token, countMax, bytesMax, positions))
  }

  async #wait(
    segment: Segment,
    waiting: SegmentBlock | Promise<BlockIndex | SegmentBlock>,
    ...[countMax, bytesMax, positions]: Bounds
  ): Promise<EventRun> {
    const { corruption } = segment
    try {
      const loaded = await waiting
      const block = loaded instanceof BlockIndex ? await this.#block(segment, loaded) : loaded
      if (this.#closed) return { firstToken: this.#position.token, events: [] }
      const current: number[] = []
      const run = block.run(this.#position.token, countMax, bytesMax, positions && current)
      positions?.push(
        ...(await new ShiftReader(this.source.blocks, segment).translate(current, PositionKind.current))
      )
      return this.#advancePast(run)
    } catch (error) {
      await this.source.recover(segment, error, corruption)
      return this.#readStored(countMax, bytesMax, positions)
    }
  }

  #block(segment: Segment, index: BlockIndex): SegmentBlock | Promise<SegmentBlock> {
    const { token } = this.#position
    const number = index.blockOfToken(token)
    const block = this.source.blocks.block(segment, index, number)
    if (this.#sequentialAt === token && index.firstToken(number) === token)
      this.#readAhead(segment, index, number)
    return block
  }

  #readAhead(segment: Segment, index: BlockIndex, number: number): void {
    const end = Math.min(number + READ_AHEAD_BLOCKS, index.length - 1)
    for (let next = number + 1; next <= end; next++) {
      const nextToken = next + 1 < index.length ? index.firstToken(next + 1) : segment.nextToken
      // Blocks that are incomplete or unwritten are always in the tail.
      if (nextToken > this.source.tail.firstToken) return
      this.source.blocks.readAhead(segment, index, next)
    }
  }

  #advancePast(run: EventRun): EventRun {
    this.#moveTo(run.firstToken + run.events.length)
    return run
  }

  #moveTo(token: number): void {
    this.#position.token = token
    this.#position.record = -1
    this.#sequentialAt = token
  }
}
