import { SlicePacker } from '../../../kernel/index.js'
import { lowerBound } from '../../lower-bound.js'
import { FRAME_HEADER_BYTES, readU32, verifyFrame } from '../format/event-frames.js'
import { RECORD_HEADER_BYTES } from '../format/record-header.js'
import type { Segment } from '../segment.js'
import type { EventRun, TransactionRecord } from '../types.js'

/** A reader's position in the tail, which lets it continue without a search. */
export interface TailPosition {
  token: number
  /** Sequence number of the record, counted since the tail was created. */
  record: number
  /** Offset of the next frame within that record's events. */
  offset: number
}

const COMPACT_MIN = 1024

/** The most recent records. Always includes every record that has not been written to the file yet. */
export class EventTail {
  /** When the newest record was stored, even if it has been evicted. */
  lastStoredAtMs: number | undefined
  /** Copies small records, because each arrives as a view of a larger, shared buffer, which retaining it would keep in memory. */
  #packer = new SlicePacker()
  #events: (Buffer | undefined)[] = []
  #tokens: number[] = []
  #positions: number[] = []
  #storedAtMs: number[] = []
  #head = 0
  /** Number of records that have been removed from the front of the arrays. */
  #removed = 0
  #bytes = 0

  constructor(public nextToken: number) {}

  get bytes(): number {
    return this.#bytes
  }

  get firstToken(): number {
    return this.#head < this.#tokens.length ? this.#tokens[this.#head]! : this.nextToken
  }

  /** Adds a record, and returns its events in a buffer that can be retained. */
  push(record: TransactionRecord, position: number): Buffer {
    const events = this.#packer.pack(record.events)
    this.#events.push(events)
    this.#tokens.push(record.firstToken)
    this.#positions.push(position)
    this.#storedAtMs.push(record.storedAtMs)
    this.lastStoredAtMs = record.storedAtMs
    this.#bytes += RECORD_HEADER_BYTES + record.events.length
    this.nextToken = record.firstToken + record.count
    return events
  }

  /**
   * Evicts the oldest records until at most `bytesMax` bytes remain. Never evicts records from `readableToken` onward, which cannot be read
   * from the file yet.
   */
  trim(bytesMax: number, readableToken: number): void {
    while (this.#bytes > bytesMax && this.#head < this.#tokens.length) {
      const end = this.#head + 1 < this.#tokens.length ? this.#tokens[this.#head + 1]! : this.nextToken
      if (end > readableToken) break
      this.#bytes -= RECORD_HEADER_BYTES + this.#events[this.#head]!.length
      this.#events[this.#head++] = undefined
    }
    // The packer's last block would stay outside the budget, with events that may have been erased.
    if (this.#bytes === 0) this.#packer = new SlicePacker()
    if (this.#head >= COMPACT_MIN && this.#head * 2 >= this.#events.length) this.#compact()
  }

  /** Evicts every record that can be read from the file. */
  shrink(readableToken: number): void {
    this.trim(0, readableToken)
    this.#compact()
  }

  /** Returns as many events as both limits allow, but at least one, and advances `at`. `at.token` must be in the tail. */
  run(at: TailPosition, countMax: number, bytesMax: number, positions?: number[]): EventRun {
    if (at.record < this.#removed + this.#head) this.#locate(at)
    const firstToken = at.token
    const events: Buffer[] = []
    let bytes = 0
    let { offset } = at
    let record = at.record - this.#removed
    while (record < this.#events.length && events.length < countMax) {
      const frames = this.#events[record]!
      if (offset === frames.length) {
        record++
        offset = 0
        continue
      }
      const length = readU32(frames, offset)
      bytes += length
      if (bytes > bytesMax && events.length > 0) break
      positions?.push(this.#positions[record]! + RECORD_HEADER_BYTES + offset)
      const start = offset + FRAME_HEADER_BYTES
      offset = start + length
      events.push(frames.subarray(start, offset))
    }
    at.token = firstToken + events.length
    at.record = record + this.#removed
    at.offset = offset
    return { firstToken, events }
  }

  /** Returns when the record with this token was stored. The token must be in the tail. */
  storedAt(token: number): number {
    return this.#storedAtMs[this.#lowerBound(token + 1) - 1]!
  }

  /** Returns the file offset of the segment's first record in the tail, or undefined if the tail has none of its records. */
  firstPosition(segment: Segment): number | undefined {
    const first = this.#lowerBound(segment.firstToken)
    return first < this.#tokens.length && this.#tokens[first]! < segment.nextToken
      ? this.#positions[first]!
      : undefined
  }

  /** Returns the event whose frame starts at this file offset, or undefined if no frame starts there. */
  eventAt(segment: Segment, position: number): Buffer | undefined {
    const record = this.#recordAt(segment, position)
    const frames = this.#events[record]!
    const offset = position - this.#positions[record]! - RECORD_HEADER_BYTES
    if (offset < 0 || !verifyFrame(frames, offset)) return undefined
    const start = offset + FRAME_HEADER_BYTES
    return frames.subarray(start, start + readU32(frames, offset))
  }

  #locate(at: TailPosition): void {
    let record = this.#lowerBound(at.token)
    if (record === this.#tokens.length || this.#tokens[record]! > at.token) record--
    let offset = 0
    const frames = this.#events[record]!
    for (let token = this.#tokens[record]!; token < at.token; token++) {
      offset += FRAME_HEADER_BYTES + readU32(frames, offset)
    }
    at.record = record + this.#removed
    at.offset = offset
  }

  /** Returns the first record whose first token is at least `token`. */
  #lowerBound(token: number): number {
    return lowerBound(this.#tokens, token, this.#head)
  }

  #recordAt(segment: Segment, position: number): number {
    const second = this.#lowerBound(segment.firstToken) + 1
    return lowerBound(this.#positions, position + 1, second, this.#lowerBound(segment.nextToken)) - 1
  }

  #compact(): void {
    this.#events = this.#events.slice(this.#head)
    this.#tokens = this.#tokens.slice(this.#head)
    this.#positions = this.#positions.slice(this.#head)
    this.#storedAtMs = this.#storedAtMs.slice(this.#head)
    this.#removed += this.#head
    this.#head = 0
  }
}
