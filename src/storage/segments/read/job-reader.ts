import type { RunJob } from '../../read-scheduler.js'
import type { JobFile, JobKind, TaskOutput } from '../../read-task.js'
import { BLOCK_BYTES } from '../format/block-index.js'
import { PositionKind } from '../format/shift-table.js'
import type { Segment } from '../segment.js'
import { locateBlock } from './block-reader.js'
import type { EventEncoding, EventTaskInput } from './event-task.js'
import { GUESS_BYTES } from './point-read.js'
import type { SegmentReadDeps } from './read-deps.js'
import type { ReadResources } from './read-resources.js'
import type { BlockExtent } from './segment-block.js'
import { ShiftReader } from './shift-reader.js'

/** Events that an index has located, in token order. */
export interface EventLocations {
  /** A token in the segment of each event. */
  readonly segmentTokens: readonly number[]
  /** The original offset of each event's frame in that segment. */
  readonly positions: readonly number[]
  /** The number that the encoder gets for each event, usually its token. */
  readonly tokens: readonly number[]
  /** An upper bound on the size of the events, if one is known. */
  readonly eventBytesMax?: number
}

/** The size of a range job: two blocks, each of which may overshoot its target size. */
const RANGE_BYTES_MAX = 2.5 * BLOCK_BYTES
/** Limit the files that one job opens, and those that it borrows because they are open anyway. */
const SEGMENTS_PER_JOB_MAX = 16
const LENT_SEGMENTS_MAX = 32
/** A job that reads more events than this is a bulk job. */
export const SHORT_JOB_EVENTS_MAX = 64
/** A reader with this many events ahead of it is probably a replay. One with fewer may be a command handler or a live stream. */
export const REPLAY_EVENTS_MIN = 512

/**
 * Turns reads of events into jobs for the read workers. It handles only the common case: events in local files that are believed to be
 * intact, and need no correction. For any other read, and whenever a job fails, it returns undefined. The caller must then use a cursor or
 * `eventsAt`, which can read from memory and from other nodes, wait for repairs, and report errors.
 */
export class JobReader {
  /** Replays queue as an owner of their own, so that the context's other reads take turns with them. */
  readonly #owners: { readonly replays: number; readonly others: number }

  constructor(
    private readonly source: SegmentReadDeps,
    private readonly shared: Pick<ReadResources, 'readScheduler' | 'openFiles'>
  ) {
    this.#owners = { replays: shared.readScheduler.newOwner(), others: shared.readScheduler.newOwner() }
  }

  /** Reads at least the first of the events with `fromToken` ≤ token < `toToken`. */
  range<Format, Output extends TaskOutput>(
    encoding: EventEncoding<Format, Output>,
    fromToken: number,
    toToken: number
  ): Promise<Output | undefined> | undefined {
    const { tail, segments, blocks } = this.source
    const find = () => (fromToken < tail.firstToken ? this.readableSegment(fromToken) : undefined)
    if (find() === undefined) return undefined
    return this.#schedule('bulk', tail.firstToken - fromToken, async run => {
      const segment = find()
      if (segment === undefined || fromToken < segments.firstToken) return undefined
      const index = await blocks.index(segment)
      const extents: BlockExtent[] = []
      // A block that starts before the tail is complete, and has been written.
      const endToken = Math.min(toToken, tail.firstToken)
      for (let block = index.blockOfToken(fromToken); block < index.length; block++) {
        const extent = locateBlock(segment, index, block)
        if (extent.firstToken >= endToken || extent.end - (extents[0] ?? extent).position > RANGE_BYTES_MAX)
          break
        extents.push(extent)
      }
      if (extents.length === 0) return undefined
      const range = { blocks: extents, fromToken, toToken }
      return this.#run(run, encoding, [segment], { format: encoding.format, range })
    })
  }

  /** Reads leading events of `locations`, of at most `bytesMax` in total. If the first event is larger than that, the output has none. */
  points<Format, Output extends TaskOutput>(
    encoding: EventEncoding<Format, Output>,
    locations: EventLocations,
    bytesMax: number
  ): Promise<Output | undefined> | undefined {
    const first = this.readableSegment(locations.segmentTokens[0]!)
    // A read that starts in the tail needs no job. One that starts earlier also takes later events from the file, to be done in one batch.
    if (
      first === undefined ||
      locations.positions[0]! >= (this.source.tail.firstPosition(first) ?? Number.POSITIVE_INFINITY)
    )
      return undefined
    const { length } = locations.tokens
    return this.#schedule(length > SHORT_JOB_EVENTS_MAX ? 'bulk' : 'short', length, async run => {
      const { segments, groupEnds, dataEnds } = this.#group(locations)
      if (segments.length === 0) return undefined
      const positions = locations.positions.slice(0, groupEnds.at(-1))
      for (const [i, segment] of segments.entries()) {
        if (segment.version === 0) continue
        const from = groupEnds[i - 1] ?? 0
        const shifts = new ShiftReader(this.source.blocks, segment)
        const current = await shifts.translate(positions.slice(from, groupEnds[i]), PositionKind.original)
        positions.splice(from, current.length, ...current)
      }
      const guessBytes = Math.min(locations.eventBytesMax ?? GUESS_BYTES, GUESS_BYTES)
      const points = { positions, groupEnds, dataEnds, guessBytes, bytesMax }
      return this.#run(run, encoding, segments, { format: encoding.format, points, tokens: locations.tokens })
    })
  }

  /**
   * Lends the segments of these ascending token ranges to a job that finds the positions of its events by itself. `bounds` has the first
   * token, the next token and the end of the written records of each file. Only open files are included, since most may not be needed.
   */
  withFiles<T>(
    ranges: readonly Pick<Segment, 'firstToken' | 'nextToken'>[],
    run: (files: JobFile[], bounds: number[]) => Promise<T>
  ): Promise<T> {
    const { openFiles } = this.shared
    const segments: Segment[] = []
    const bounds: number[] = []
    let token = this.source.segments.firstToken
    for (const range of ranges) {
      token = Math.max(token, range.firstToken)
      while (token < range.nextToken && segments.length < LENT_SEGMENTS_MAX) {
        const segment = this.readableSegment(token)
        if (segment?.version !== 0 || !openFiles.isOpen(segment) || token >= segment.nextToken) break
        token = segment.nextToken
        segments.push(segment)
        bounds.push(segment.firstToken, token, Math.min(segment.written, segment.dataLength))
      }
    }
    return this.#pin(segments, files => run(files, bounds))
  }

  /** Groups the leading locations by segment, as far as one job can read them. */
  #group({ segmentTokens, positions }: EventLocations) {
    const segments: Segment[] = []
    const groupEnds: number[] = []
    const dataEnds: number[] = []
    const segmentsMax = this.shared.openFiles.isFullyPinned ? 1 : SEGMENTS_PER_JOB_MAX
    for (let i = 0; i < positions.length && segments.length < segmentsMax;) {
      const segment = this.readableSegment(segmentTokens[i]!)
      if (segment === undefined || segment === segments.at(-1)) break
      const dataEnd = Math.min(segment.written, segment.dataLength)
      // A rewritten segment has been written in full, but its positions are yet to be translated.
      const isInFile = (at: number) => segment.version > 0 || positions[at]! < dataEnd
      const first = i
      while (i < positions.length && segmentTokens[i]! < segment.nextToken && isInFile(i)) i++
      if (i === first) break
      segments.push(segment)
      groupEnds.push(i)
      dataEnds.push(dataEnd)
    }
    return { segments, groupEnds, dataEnds }
  }

  /** Returns the segment of a token if it is local, believed to be intact, and needs no correction. */
  readableSegment(token: number): Segment | undefined {
    const { segments, corrections } = this.source
    if (token < segments.all[0]!.firstToken) return undefined
    const segment = segments.segmentForToken(token)
    const isPlain = !segment.isOffloaded && !segment.closed && segment.corruption === undefined
    return isPlain && !corrections?.mayAffect(segment.firstToken, segment.nextToken) ? segment : undefined
  }

  #schedule<Output>(
    kind: JobKind,
    remainingEvents: number,
    prepare: (run: RunJob) => Promise<Output | undefined>
  ): Promise<Output | undefined> {
    const owner = remainingEvents >= REPLAY_EVENTS_MIN ? this.#owners.replays : this.#owners.others
    return this.shared.readScheduler.schedule(kind, owner, prepare).catch(() => undefined)
  }

  #run<Format, Output extends TaskOutput>(
    run: RunJob,
    { task, staysInProcess = false }: EventEncoding<Format, Output>,
    segments: readonly Segment[],
    input: EventTaskInput<Format>
  ): Promise<Output> {
    return this.#pin(segments, files => run({ task, input, files, staysInProcess }))
  }

  #pin<T>(segments: readonly Segment[], read: (files: JobFile[]) => Promise<T>): Promise<T> {
    return this.shared.openFiles.pin(segments, open =>
      read(segments.map((segment, i) => this.source.blocks.fileOf(segment, open[i]!.descriptor)))
    )
  }
}
