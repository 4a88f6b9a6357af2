import { ServerError } from '../../../wire/index.js'
import type { ContextOptions } from '../../core/event-store-options.js'

/** Tests of released clients compare this text, so it cannot name the event. */
const NOT_MET =
  'io.axoniq.axonserver.eventstore.api.ConsistencyConditionException: Consistency condition is not met.'
const LOG_EVERY_MS = 1000

/** Whether an append was refused because of its condition, on this node or another. */
export function isConflict(error: unknown): boolean {
  return error instanceof ServerError && error.description === NOT_MET
}

/** Tells operators which events broke conditions. */
export class Conflicts {
  count = 0
  /** The event that broke the last condition; −1: none yet. */
  lastToken = -1
  #loggedMs = Number.NEGATIVE_INFINITY

  constructor(private readonly options: ContextOptions) {}

  /** Notes a conflict, and returns the error for the client. */
  refuse(token: number, marker: number): ServerError {
    this.note(token, marker)
    return new ServerError('AXONIQ-0001', `Event ${token} breaks the condition with marker ${marker}`, {
      description: NOT_MET
    })
  }

  /** Conflicts are normal, so only one a second is logged at info. */
  note(token: number, marker: number): void {
    const { clock, log, name } = this.options
    this.count++
    this.lastToken = token
    const isDue = clock.monotonicMs() >= this.#loggedMs + LOG_EVERY_MS
    if (isDue) this.#loggedMs = clock.monotonicMs()
    log[isDue ? 'info' : 'debug'](
      { context: name, event: token, marker, conflicts: this.count },
      'an append was refused, because an event at or after its marker matches its criteria'
    )
  }
}
