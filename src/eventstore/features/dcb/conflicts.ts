import { ServerError } from '../../../wire/index.js'
import type { ContextOptions } from '../../core/event-store-options.js'

/** The tests of released clients expect this exact text, so the message cannot mention the conflicting event. */
const CONDITION_NOT_MET =
  'io.axoniq.axonserver.eventstore.api.ConsistencyConditionException: Consistency condition is not met.'
const LOG_INTERVAL_MS = 1000

/** Returns whether an error, from this node or another, means that an append's consistency condition was not met. */
export function isConflict(error: unknown): boolean {
  return error instanceof ServerError && error.description === CONDITION_NOT_MET
}

/** Counts and logs failed append conditions, so that operators can see which events caused them. */
export class ConflictMonitor {
  count = 0
  /** Token of the event that caused the latest conflict, or −1 if there has been none. */
  lastToken = -1
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(private readonly options: ContextOptions) {}

  /** Records a conflict and returns the error for the client. */
  reject(token: number, marker: number): ServerError {
    this.record(token, marker)
    const message = `Event ${token} violates the append condition with marker ${marker}`
    return new ServerError('AXONIQ-0001', message, { description: CONDITION_NOT_MET })
  }

  /** Records a conflict. Conflicts are routine, so at most one per second is logged at info level. */
  record(token: number, marker: number): void {
    const { clock, log, name } = this.options
    this.count++
    this.lastToken = token
    const isDue = clock.monotonicMs() >= this.#loggedMs + LOG_INTERVAL_MS
    if (isDue) this.#loggedMs = clock.monotonicMs()
    log[isDue ? 'info' : 'debug'](
      { context: name, event: token, marker, conflicts: this.count },
      'rejected an append because an event at or after its marker matches its criteria'
    )
  }
}
