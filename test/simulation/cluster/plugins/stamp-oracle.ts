import type { ContextPlugins } from '../../../../src/eventstore/index.js'
import { demand } from '../../world/violation.js'
import type { EventRecord, History } from '../oracle/history.js'

/** The time during which a stamp must be on all events of a context: from a confirmed activation to the operator's next command. */
interface Period {
  readonly contextId: number
  readonly history: History
  readonly epoch: number
  readonly stamp: string
  readonly confirmedAtMs: number
  /** The last token that a client knew when the period ended. */
  lastToken: number
}

/** Checks that no write is stored without the interceptor that was active at its position in the log. */
export class StampOracle {
  /** The number of events that have been checked. */
  checked = 0
  readonly #periods: Period[] = []
  /** By context id and stamp: the last token before the activation. */
  readonly #startTokens = new Map<string, number>()

  /** Records that a replica has applied a revision. */
  applied(contextId: number, { records: [record] }: ContextPlugins, lastToken: number): void {
    if (record?.isActive !== true) return
    const key = `${contextId} ${record.config.stamp}`
    this.#startTokens.set(key, Math.min(lastToken, this.#startTokens.get(key) ?? lastToken))
  }

  /** Begins a period, and returns the function that ends it. */
  confirmed(contextId: number, history: History, stamp: string, nowMs: number): () => void {
    const period = {
      contextId,
      history,
      epoch: history.epoch,
      stamp,
      confirmedAtMs: nowMs,
      lastToken: Number.POSITIVE_INFINITY
    }
    this.#periods.push(period)
    return () => {
      period.lastToken = Math.max(-1, ...history.events.map(({ token }) => token ?? -1))
    }
  }

  check(): void {
    for (const { contextId, history, epoch, stamp, confirmedAtMs, lastToken } of this.#periods) {
      if (history.epoch !== epoch) continue
      const startToken = this.#startTokens.get(`${contextId} ${stamp}`) ?? Number.POSITIVE_INFINITY
      // A scheduled event has no entity, and its stamp is known only once it has been read.
      const isCovered = ({ token, entity, stamp, sentAtMs }: EventRecord) =>
        (entity !== '' || stamp !== undefined) &&
        token !== undefined &&
        token <= lastToken &&
        (token > startToken || sentAtMs > confirmedAtMs)
      for (const event of history.events.filter(isCovered)) {
        this.checked++
        demand(
          event.stamp === stamp,
          'intercepted writes',
          () => `${event} has the stamp ${event.stamp} instead of ${stamp}`
        )
      }
    }
  }
}
