import type { StreamRecord } from './stream-record.js'
import type { ParkedEvent } from './stream-summary.js'

/** What a segment does with its next event: `pass` one that is already parked, `park` it behind another, or `stop` before it. */
export type Treatment = 'send' | 'pass' | 'park' | 'stop'

/**
 * A view of a stream's parked events that tells which are due, and which later events have to wait for them. Events with the same `keyHash`
 * leave it in the order of their tokens (ADR 77).
 */
export class ParkedQueue {
  readonly #events: readonly ParkedEvent[]
  readonly #segments: number
  readonly #byToken = new Map<number, ParkedEvent>()
  /** The token of the first event of each sequence key. */
  readonly #firstByKey = new Map<number, number>()
  /** The token of the first event that stops each segment. */
  readonly #stopBySegment = new Map<number, number>()
  readonly #lastBySegment = new Map<number, number>()

  constructor({ parked = [], positions }: Pick<StreamRecord, 'parked' | 'positions'>) {
    this.#events = parked
    this.#segments = positions.length
    for (const event of parked) this.#lastBySegment.set(this.segmentOf(event), event.token)
    for (const event of parked.toReversed()) {
      this.#byToken.set(event.token, event)
      if (event.keyHash !== undefined) this.#firstByKey.set(event.keyHash, event.token)
      if (event.stopsSegment) this.#stopBySegment.set(this.segmentOf(event), event.token)
    }
  }

  get size(): number {
    return this.#events.length
  }

  get(token: number): ParkedEvent | undefined {
    return this.#byToken.get(token)
  }

  /** Without a hash, this is a guess after a resize, which the retry then corrects. */
  segmentOf({ keyHash, segment }: ParkedEvent): number {
    return (keyHash ?? segment) % this.#segments
  }

  /** Returns the token of the event that has to be handled or discarded before this one, if there is one. */
  behind({ token, keyHash }: Pick<ParkedEvent, 'token' | 'keyHash'>): number | undefined {
    const first = keyHash === undefined ? undefined : this.#firstByKey.get(keyHash)
    return first !== undefined && first < token ? first : undefined
  }

  /** Returns whether an event will be delivered again by its client's retry policy, without an operator's help. */
  isWaiting(event: ParkedEvent): boolean {
    return (
      event.keyHash !== undefined &&
      event.isRetrying &&
      this.get(this.behind(event) ?? event.token)!.isRetrying
    )
  }

  /** `room` is how many more events the stream may park. A failed event is parked regardless, and the stream then stops until there is room. */
  treatmentOf(token: number, keyHash: number, segment: number, room: number): Treatment {
    if (token > (this.#stopBySegment.get(segment) ?? token)) return 'stop'
    const event = this.get(token)
    if (event !== undefined) return event.keyHash === undefined ? 'send' : 'pass'
    if (this.behind({ token, keyHash }) !== undefined) return room > 0 ? 'park' : 'stop'
    // After a resize or a seek, a segment has to reach its parked events before it can retry them.
    const isFull = room < 0 && this.#firstByKey.size > 0
    return isFull && token > (this.#lastBySegment.get(segment) ?? -1) ? 'stop' : 'send'
  }

  /** Returns the events that are to be retried and are first in their sequence, by token. Their `retryAtMs` may still lie ahead. */
  candidates(): ParkedEvent[] {
    return this.#events.filter(event => event.isRetrying && this.behind(event) === undefined)
  }
}
