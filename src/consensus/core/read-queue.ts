import { invariant } from './invariant.js'
import type { Index, MemberId } from './types.js'

export interface ReadRequest {
  /** Number of the heartbeat round that confirms this request. */
  readonly sequence: number
  /** The commit index at the time the request arrived. */
  readonly index: Index
  readonly from: MemberId
  readonly context: number
}

/**
 * Pending ReadIndex requests (dissertation §6.4; `readOnly` in etcd). Before a request is served, a quorum must confirm that this node is
 * still the leader. Heartbeat rounds are numbered within a term, and responses echo the number. A response confirms only the requests that
 * arrived before its round was sent.
 */
export class ReadQueue {
  #requests: ReadRequest[] = []
  #lastSequence = 0
  /** Whether the heartbeats of the latest round are queued but not sent yet. */
  #isRoundQueued = false
  readonly #confirmed = new Map<MemberId, number>()

  /** Number of the latest round. */
  get lastSequence(): number {
    return this.#lastSequence
  }

  get length(): number {
    return this.#requests.length
  }

  /** Whether requests are waiting and none of them has a heartbeat round in flight. */
  get isRoundDue(): boolean {
    const oldest = this.#requests[0]
    return oldest !== undefined && oldest.sequence > this.#lastSequence
  }

  /** Starts a round for all waiting requests. If there are no new requests, heartbeats keep the previous round's number. */
  startRound(): void {
    const newest = this.#requests.at(-1)
    if (newest === undefined || newest.sequence <= this.#lastSequence) return
    this.#lastSequence = newest.sequence
    this.#isRoundQueued = true
  }

  /** Records that the driver has taken the queued heartbeats for sending. Requests that arrive from now on need a new round. */
  markRoundSent(): void {
    this.#isRoundQueued = false
  }

  /** Queues a request for the next heartbeat round. A round that was sent before the request arrived cannot confirm the request. */
  add(index: Index, from: MemberId, context: number): void {
    const sequence = this.#isRoundQueued ? this.#lastSequence : this.#lastSequence + 1
    this.#requests.push({ sequence, index, from, context })
  }

  confirm(peer: MemberId, sequence: number): void {
    invariant(sequence <= this.#lastSequence, () => `round ${sequence} was never sent`)
    if (sequence > this.confirmedBy(peer)) this.#confirmed.set(peer, sequence)
  }

  confirmedBy(peer: MemberId): number {
    return this.#confirmed.get(peer) ?? 0
  }

  /** Removes and returns the requests of all rounds up to and including `sequence`, oldest first. */
  take(sequence: number): ReadRequest[] {
    let count = 0
    while (count < this.#requests.length && this.#requests[count]!.sequence <= sequence) count++
    return this.#requests.splice(0, count)
  }
}
