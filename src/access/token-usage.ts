import { type Clock, type Logger, reasonOf, SingleFlight } from '../kernel/index.js'
import type { AccessAdministration } from './access-administration.js'
import type { ApplicationRecord } from './access-records.js'

/** A node reports each token at most this often, whatever its clock and those of the other nodes show. */
const RESOLUTION_MS = 60 * 60_000
/** Bounds the size of a log entry. */
const TOKENS_MAX = 1000

/** Writes to the cluster metadata which tokens this node has seen in use, so that all nodes know it, even after a restart. */
export class TokenUsageRecorder {
  /** The monotonic time at which this node last reported each token. Older entries are dropped at the next report. */
  #reportedMs = new Map<string, number>()
  readonly #flushing = new SingleFlight()

  constructor(
    /** The hashes of the tokens that have been used. Each stays in the set until it has been reported, or need not be. */
    private readonly used: Set<string>,
    private readonly accounts: Pick<AccessAdministration, 'state' | 'recordTokenUse'>,
    private readonly clock: Pick<Clock, 'now' | 'monotonicMs'>,
    private readonly log: Logger
  ) {}

  /** Reports the uses that are news, and starts to track new tokens. Never rejects: the next run retries. */
  flush(): Promise<void> {
    return this.#flushing.run(() =>
      this.#flush().catch((error: unknown) =>
        this.log.debug({ reason: reasonOf(error) }, 'failed to record the use of tokens; retrying')
      )
    )
  }

  async #flush(): Promise<void> {
    const { used, accounts, clock } = this
    const { applications } = accounts.state
    const due = applications
      .filter(one => used.has(one.tokenHash) && this.#isStale(one))
      .map(one => one.tokenHash)
    used.clear()
    for (const hash of due) used.add(hash)
    if (due.length === 0 && applications.every(({ usage }) => usage !== undefined)) return
    const batch = due.slice(0, TOKENS_MAX)
    if (!(await accounts.recordTokenUse(batch))) return
    const nowMs = clock.monotonicMs()
    this.#reportedMs = new Map([...this.#reportedMs].filter(([, atMs]) => nowMs - atMs < RESOLUTION_MS))
    for (const hash of batch) {
      used.delete(hash)
      this.#reportedMs.set(hash, nowMs)
    }
  }

  #isStale({ tokenHash, usage }: ApplicationRecord): boolean {
    if (usage?.lastUsedAtMs === undefined) return true
    const reportedMs = this.#reportedMs.get(tokenHash) ?? Number.NEGATIVE_INFINITY
    const { clock } = this
    return (
      Math.abs(clock.now() - usage.lastUsedAtMs) >= RESOLUTION_MS &&
      clock.monotonicMs() - reportedMs >= RESOLUTION_MS
    )
  }
}
