import { PermitCounter } from '../flow/permit-queue.js'

/**
 * The priority of cancellations and flow control instructions. They are sent before everything else in the queue. An instruction still
 * cannot overtake the query that it refers to, because it is queued only after that query has been sent.
 */
export const INSTRUCTION_PRIORITY = Number.POSITIVE_INFINITY

/** The Java connector reads 50 messages more than it has permits for. One of them must remain for flow control. */
const JAVA_READ_AHEAD = 49

/**
 * The permits of a local query handler. The protocol does not say which messages cost a permit, and clients disagree: some return one for
 * each query, and others for each message. Charging every message would starve the former, and charging only queries would flood the
 * latter. So a query is sent if it has a permit by the strict count, or if it has one by the lenient count and fits the handler's window.
 * Other messages never wait for a permit.
 */
export class QueryPermits extends PermitCounter {
  /**
   * Whether the handler uses the Java connector. That keeps a permit until its query has ended, returns permits in quarters of its first
   * grant, and stops reading when it has none left. With too many streams in progress, it would never see their flow control again.
   * Undefined until the `user-agent` or the client's version has settled it.
   */
  isJava: boolean | undefined
  #largestGrant = 0
  #inProgress = 0
  /** The messages that were not queries, which only the strict count charges. */
  #others = 0
  /** The most permits that the handler has had by the strict count, or has granted at once. */
  #window = 0
  /** The queries in progress to which the handler has not responded. */
  #unanswered = 0
  /** The queries that were cancelled without a response, and that may still occupy the handler. */
  #abandoned = 0

  override get available(): number {
    // A handler without surplus permits may count only queries. Its permits then tell whether it has dropped the cancelled ones.
    const hasSurplus = this.balance > this.#window
    const room = this.#window - this.#unanswered - (hasSurplus ? this.#abandoned : 0)
    const permits = Math.max(this.balance - this.#others, Math.min(this.balance, room))
    if (!this.isJava) return Math.max(0, permits)
    const inProgressMax = Math.floor(0.75 * this.#largestGrant) + JAVA_READ_AHEAD
    return Math.max(0, Math.min(permits, inProgressMax - this.#inProgress))
  }

  override add(permits: number): void {
    super.add(permits)
    this.#largestGrant = Math.max(this.#largestGrant, permits)
    this.#window = Math.max(this.#window, permits, this.balance - this.#others)
  }

  override allows(priority: number): boolean {
    return priority === INSTRUCTION_PRIORITY || this.available > 0
  }

  override spend(priority: number): void {
    if (priority === INSTRUCTION_PRIORITY) this.#others++
    else {
      this.balance--
      this.#unanswered++
      this.#inProgress++
    }
  }

  /** Records the first response to a query. The handler is then keeping up, although it may never complete the cancelled ones. */
  answered(): void {
    this.#unanswered--
    this.#abandoned = 0
  }

  /** Records that a query was cancelled before its first response. */
  abandoned(): void {
    this.#unanswered--
    this.#abandoned++
  }

  /** Records that a delivered query has ended, in whatever way. */
  finished(): void {
    this.#inProgress--
  }

  /** Records that the handler has completed a query, which may be a cancelled one. */
  completed(): void {
    if (this.#abandoned > 0) this.#abandoned--
  }
}
