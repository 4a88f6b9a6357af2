import { invariant } from './invariant.js'
import type { Index, MemberId } from './types.js'

export interface ReadRequest {
  /** The round of heartbeats that confirms it. */
  readonly sequence: number
  /** The commit index when the request arrived. */
  readonly index: Index
  readonly from: MemberId
  readonly context: number
}

/**
 * Reads that wait until a quorum confirms that this node was still the leader when they arrived (Raft dissertation §6.4).
 * Heartbeat rounds are numbered per term, and each answer contains the number of its round. So an answer confirms the requests
 * that arrived before its round, and no later ones.
 */
export class ReadQueue {
  #requests: ReadRequest[] = []
  #lastSequence = 0
  /** The heartbeats of the newest round are queued, but not sent yet. */
  #isLeaving = false
  readonly #confirmed = new Map<MemberId, number>()

  /** Number of the newest round. */
  get lastSequence(): number {
    return this.#lastSequence
  }

  get length(): number {
    return this.#requests.length
  }

  /** Requests wait, and no round is under way for any of them. */
  get isRoundDue(): boolean {
    const oldest = this.#requests[0]
    return oldest !== undefined && oldest.sequence > this.#lastSequence
  }

  /** Starts a round for all waiting requests. If there are no new requests, the heartbeats repeat the number of the last round. */
  startRound(): void {
    const newest = this.#requests.at(-1)
    if (newest === undefined || newest.sequence <= this.#lastSequence) return
    this.#lastSequence = newest.sequence
    this.#isLeaving = true
  }

  /** The driver has taken the queued heartbeats. */
  roundsLeft(): void {
    this.#isLeaving = false
  }

  /** A round that was sent before the request arrived can't confirm the request. */
  add(index: Index, from: MemberId, context: number): void {
    const sequence = this.#isLeaving ? this.#lastSequence : this.#lastSequence + 1
    this.#requests.push({ sequence, index, from, context })
  }

  confirm(peer: MemberId, sequence: number): void {
    invariant(sequence <= this.#lastSequence, () => `round ${sequence} was never sent`)
    if (sequence > this.confirmedBy(peer)) this.#confirmed.set(peer, sequence)
  }

  confirmedBy(peer: MemberId): number {
    return this.#confirmed.get(peer) ?? 0
  }

  /** Takes out the requests up to `sequence`, oldest first. */
  take(sequence: number): ReadRequest[] {
    let count = 0
    while (count < this.#requests.length && this.#requests[count]!.sequence <= sequence) count++
    return this.#requests.splice(0, count)
  }
}
