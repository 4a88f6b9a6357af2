import type { QuarantineComparison } from '../../../api/index.js'
import type { DetachedReplica } from '../../../eventstore/index.js'
import { Mutex, TIMED_OUT, withTimeout } from '../../../kernel/index.js'
import { EntryComparison, type EntryComparisonOptions } from './entry-comparison.js'

/** How long a request waits for a comparison, which then continues in the background. */
const WAIT_MS = 5000
/** A result is reused for this many times as long as it took, so that a polling dashboard cannot keep the disks busy. */
const REUSE_FACTOR = 10
const REUSE_MS_MAX = 60 * 60_000

interface Attempt {
  /** The files, members and connections at its start. */
  readonly conditions: string
  readonly result: Promise<QuarantineComparison>
  /** Monotonic times. Absent while it is running. */
  finished?: { readonly tookMs: number; readonly expiresMs: number }
}

/** Runs the comparisons of quarantine entries on demand, one at a time, and reuses their results. */
export class ComparisonCache {
  readonly #attempts = new Map<string, Attempt>()
  readonly #mutex = new Mutex()

  constructor(private readonly options: EntryComparisonOptions) {}

  /**
   * Returns the comparison of an entry, or undefined if it is still running after five seconds. With `isFresh`, an earlier result is
   * reused only if a new one would take longer than that. Rejects if the entry cannot be read.
   */
  async get(entry: DetachedReplica, { isFresh = false } = {}): Promise<QuarantineComparison | undefined> {
    const { clock } = this.options
    const conditions = await this.#conditionsOf(entry)
    let attempt = this.#attempts.get(entry.id)
    const { tookMs = WAIT_MS, expiresMs = Number.POSITIVE_INFINITY } = attempt?.finished ?? {}
    if (
      attempt?.conditions !== conditions ||
      clock.monotonicMs() >= expiresMs ||
      (isFresh && tookMs < WAIT_MS)
    )
      attempt = this.#start(entry, conditions)
    const result = await withTimeout({ clock, timeoutMs: WAIT_MS }, () => attempt.result)
    return result === TIMED_OUT ? undefined : result
  }

  /** Forgets an entry, and cancels its comparison. */
  delete(id: string): void {
    this.#attempts.delete(id)
  }

  clear(): void {
    this.#attempts.clear()
  }

  #start(entry: DetachedReplica, conditions: string): Attempt {
    const { clock } = this.options
    const requestedMs = clock.monotonicMs()
    const isCancelled = () => this.#attempts.get(entry.id) !== attempt
    const result = this.#mutex.run(async () => new EntryComparison(this.options, entry).run(isCancelled))
    const attempt: Attempt = { conditions, result }
    const finish = (reuseFactor: number) => {
      const nowMs = clock.monotonicMs()
      const tookMs = nowMs - requestedMs
      attempt.finished = { tookMs, expiresMs: nowMs + Math.min(reuseFactor * tookMs, REUSE_MS_MAX) }
    }
    // A member that was lost during the comparison may be back by the next request, which would then find the same conditions.
    const isStillValid = async () => (await this.#conditionsOf(entry)) === conditions
    result.then(isStillValid).then(
      isValid => finish(isValid ? REUSE_FACTOR : 0),
      () => finish(1)
    )
    this.#attempts.set(entry.id, attempt)
    return attempt
  }

  async #conditionsOf(entry: DetachedReplica): Promise<string> {
    const { eventStore, connected } = this.options
    const files = await eventStore.detached.eventFiles(entry.directory)
    const metadata = this.options.metadata()
    const record = metadata.find(entry.context)
    const members = (record ? metadata.membersOf(record) : []).map(({ id, node, role }) => [
      id,
      role,
      connected().includes(node)
    ])
    return JSON.stringify([entry, files, record?.contextId, members])
  }
}
