/** What a decision returns to its caller, in production and in `given`. */
import type { Appended, Decided, DecideOptions } from '../api.js'
import type { StoredEvent } from '../types.js'

/** The outcome of an append or of its repeat. `readEvents` decodes the events that it has stored, which most callers never need. */
export interface Outcome extends Appended {
  readEvents(): readonly StoredEvent[]
}

export function toAppended({ readEvents, ...appended }: Outcome): Appended {
  return appended
}

/** `events` is not enumerable, because routes and command handlers often send the whole object to somebody who must not see them. */
export function toDecided(outcome: Outcome, { result }: DecideOptions): Decided {
  let events: readonly StoredEvent[] | undefined
  const get = () => (events ??= outcome.readEvents())
  const decided = { ...toAppended(outcome), ...(result && { result: result(get()) }) }
  return Object.defineProperty(decided, 'events', { get }) as Decided
}
