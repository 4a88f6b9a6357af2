import assert from 'node:assert'
import type { Segment } from './segment.js'

/** A reader has asked for an event that retention has deleted. */
export class EventDeletedError extends Error {
  constructor(token: number, firstToken: number) {
    super(`Retention has deleted event ${token}: read again, from event ${firstToken} on`)
  }
}

/** The segments of a context in order: full ones, then the active one. There is always an active one. */
export class SegmentList {
  readonly #segments: Segment[]
  /** How often a segment was replaced by a newer version. */
  replacements = 0

  constructor(
    segments: readonly Segment[],
    private deletedBefore = 0
  ) {
    assert(segments.length > 0, 'there is an active segment')
    this.#segments = [...segments]
  }

  get all(): readonly Segment[] {
    return this.#segments
  }

  get active(): Segment {
    return this.#segments[this.#segments.length - 1]!
  }

  get firstToken(): number {
    return Math.max(this.#segments[0]!.firstToken, this.deletedBefore)
  }

  deleteBefore(token: number): void {
    this.deletedBefore = token
  }

  /** Takes out the full segments that end at or before the token. */
  takeBefore(token: number): Segment[] {
    assert(token <= this.firstToken, 'only deleted events lose their files')
    return this.#segments.splice(
      0,
      this.#segments.findIndex(({ sealed, nextToken }) => !sealed || nextToken > token)
    )
  }

  push(segment: Segment): void {
    assert(segment.firstToken === this.active.nextToken, 'segments follow each other')
    this.#segments.push(segment)
  }

  replace(old: Segment, next: Segment): void {
    assert(old.sealed && this.#segments.includes(old), 'a full segment of the list is replaced')
    this.#segments[this.#segments.indexOf(old)] = next
    this.replacements++
  }

  /** The segment in which this token is or would be. Throws EventDeletedError when that segment is gone. */
  ofToken(token: number): Segment {
    if (token < this.deletedBefore && token < this.#segments[0]!.firstToken)
      throw new EventDeletedError(token, this.firstToken)
    let low = 0
    let high = this.#segments.length
    while (low + 1 < high) {
      const middle = (low + high) >>> 1
      if (this.#segments[middle]!.firstToken <= token) low = middle
      else high = middle
    }
    return this.#segments[low]!
  }

  /** The segment that begins with this token. */
  find(firstToken: number): Segment | undefined {
    const segment = this.ofToken(Math.max(firstToken, this.#segments[0]!.firstToken))
    return segment.firstToken === firstToken ? segment : undefined
  }
}
