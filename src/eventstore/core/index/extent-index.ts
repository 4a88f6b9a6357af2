import { decodeSortable, encodeSortable } from '../state/keys.js'
import { type MapKey, mapKey } from './map-key.js'

/**
 * The file positions of one aggregate's events within one extent. Sequence numbers have no gaps, so event `firstSequence + i` is at byte
 * `positions[i]` of the segment file.
 */
export interface AggregateRun {
  /** First token of the extent. */
  readonly extent: number
  readonly firstSequence: number
  readonly positions: readonly number[]
}

interface MutableRun {
  readonly aggregateId: string
  readonly firstSequence: number
  readonly positions: number[]
}

/** A sample in the time index: every event before `token` has a timestamp of at most `timestampMaxMs`. */
export interface TimeIndexEntry {
  readonly token: number
  readonly timestampMaxMs: number
}

const EVENTS_PER_TIME_POINT = 4096
/** Estimated memory of a run and its map entry, apart from the characters of its id. */
const RUN_BYTES = 200
const POSITION_BYTES = 8

/** The in-memory aggregate and time index of one extent (see `storage/segments/format/segment-extent.ts`). */
export class ExtentIndex {
  readonly #runs = new Map<MapKey, MutableRun>()
  readonly timePoints: TimeIndexEntry[] = []
  /** Estimated memory of the runs. With short events or long ids, it is several times the size of the extent. */
  memoryBytes = 0
  /** The total length of the aggregate ids. */
  idCharacters = 0
  #nextToken: number

  constructor(
    /** First token of the extent. */
    readonly extent: number,
    /** The highest timestamp in this extent and all earlier ones. The initial value covers only the earlier extents. */
    public timestampMaxMs: number,
    readonly segment = extent
  ) {
    this.#nextToken = extent
  }

  add(aggregateId: string | undefined, sequenceNumber: number, timestampMs: number, position: number): void {
    if ((this.#nextToken - this.extent) % EVENTS_PER_TIME_POINT === 0) {
      this.timePoints.push({ token: this.#nextToken, timestampMaxMs: this.timestampMaxMs })
    }
    if (timestampMs > this.timestampMaxMs) this.timestampMaxMs = Math.min(timestampMs, TIMESTAMP_MAX)
    this.#nextToken++
    if (aggregateId === undefined) return
    const run = this.#runs.get(mapKey(aggregateId))
    if (run !== undefined) {
      run.positions.push(position)
      this.memoryBytes += POSITION_BYTES
      return
    }
    this.#runs.set(mapKey(aggregateId), { aggregateId, firstSequence: sequenceNumber, positions: [position] })
    this.memoryBytes += RUN_BYTES + 2 * aggregateId.length
    this.idCharacters += aggregateId.length
  }

  has(aggregateId: string): boolean {
    return this.#runs.has(mapKey(aggregateId))
  }

  highestSequence(aggregateId: string): number | undefined {
    const run = this.#runs.get(mapKey(aggregateId))
    return run === undefined ? undefined : run.firstSequence + run.positions.length - 1
  }

  run(aggregateId: string): AggregateRun | undefined {
    const run = this.#runs.get(mapKey(aggregateId))
    return run === undefined
      ? undefined
      : { extent: this.extent, firstSequence: run.firstSequence, positions: run.positions }
  }

  *runs(): IterableIterator<[aggregateId: string, run: MutableRun]> {
    for (const run of this.#runs.values()) yield [run.aggregateId, run]
  }
}

/** Encodes a run for the state store as varints: the first sequence number, the count, then the deltas between positions. */
export function encodeRun(run: Pick<AggregateRun, 'firstSequence' | 'positions'>): Buffer {
  const bytes: number[] = []
  pushVarint(bytes, run.firstSequence)
  pushVarint(bytes, run.positions.length)
  let previous = 0
  for (const position of run.positions) {
    pushVarint(bytes, position - previous)
    previous = position
  }
  return Buffer.from(bytes)
}

export function decodeRun(extent: number, value: Buffer): AggregateRun {
  const reader = new VarintReader(value)
  const firstSequence = reader.next()
  const count = reader.next()
  const positions = new Array<number>(count)
  let position = 0
  for (let i = 0; i < count; i++) {
    position += reader.next()
    positions[i] = position
  }
  return { extent, firstSequence, positions }
}

/** The time index of a completed extent. Its presence in the state store also shows that the extent's runs have been written. */
export interface ExtentTimeIndex {
  readonly extent: number
  readonly timestampMaxMs: number
  readonly timePoints: readonly TimeIndexEntry[]
}

export function encodeTimeIndex(index: ExtentIndex): Buffer {
  const numbers = [
    index.timestampMaxMs,
    ...index.timePoints.flatMap(point => [point.token, point.timestampMaxMs])
  ]
  return Buffer.concat(numbers.map(value => encodeSortable(toOrdered(value))))
}

export function decodeTimeIndex(extent: number, value: Buffer): ExtentTimeIndex {
  const timePoints: TimeIndexEntry[] = []
  for (let offset = 8; offset + 16 <= value.length; offset += 16) {
    timePoints.push({
      token: fromOrdered(decodeSortable(value, offset)),
      timestampMaxMs: fromOrdered(decodeSortable(value, offset + 8))
    })
  }
  return { extent, timestampMaxMs: fromOrdered(decodeSortable(value)), timePoints }
}

/** Sentinel for "no timestamp yet". It is very low because clients set the timestamps, which may be negative. */
export const NO_TIMESTAMP = -(2 ** 52)

const TIMESTAMP_MAX = 2 ** 52 - 1

function toOrdered(value: number): number {
  return value + 2 ** 52
}

function fromOrdered(value: number): number {
  return value - 2 ** 52
}

function pushVarint(bytes: number[], value: number): void {
  let rest = value
  while (rest >= 0x80) {
    bytes.push((rest % 0x80) | 0x80)
    rest = Math.floor(rest / 0x80)
  }
  bytes.push(rest)
}

class VarintReader {
  #offset = 0
  constructor(private readonly bytes: Buffer) {}

  next(): number {
    let value = 0
    let scale = 1
    for (;;) {
      const byte = this.bytes.readUInt8(this.#offset++)
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
      scale *= 0x80
    }
  }
}
