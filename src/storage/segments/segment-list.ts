import assert from 'node:assert'
import type { Segment } from './segment.js'

/** A reader requested an event that retention has deleted. */
export class EventDeletedError extends Error {
  constructor(token: number, firstToken: number) {
    super(`Retention has deleted event ${token}: restart the read from event ${firstToken}`)
  }
}

/** The segments of a context in token order: the sealed ones, followed by the active one, which always exists. */
export class SegmentList {
  readonly #segments: Segment[]
  /** Number of times that a segment has been replaced by a newer version. */
  replacements = 0

  constructor(
    segments: readonly Segment[],
    private deletedBefore = 0
  ) {
    assert(segments.length > 0, 'there must be an active segment')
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

  /** Removes and returns the sealed segments that end at or before the token. */
  removeBefore(token: number): Segment[] {
    assert(token <= this.firstToken, 'a segment file can be removed only after its events have been deleted')
    return this.#segments.splice(
      0,
      this.#segments.findIndex(({ sealed, nextToken }) => !sealed || nextToken > token)
    )
  }

  push(segment: Segment): void {
    assert(segment.firstToken === this.active.nextToken, 'segments must be contiguous')
    this.#segments.push(segment)
  }

  replace(old: Segment, next: Segment): void {
    assert(old.sealed && this.#segments.includes(old), 'only a sealed segment in the list can be replaced')
    this.#segments[this.#segments.indexOf(old)] = next
    this.replacements++
  }

  /** Returns the segment that contains this token, or would contain it. Throws EventDeletedError if that segment has been removed. */
  segmentForToken(token: number): Segment {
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

  /** Returns the segment that starts with this token, if there is one. */
  find(firstToken: number): Segment | undefined {
    const segment = this.segmentForToken(Math.max(firstToken, this.#segments[0]!.firstToken))
    return segment.firstToken === firstToken ? segment : undefined
  }
}
