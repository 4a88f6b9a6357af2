import type { Session } from '../calls/session.js'
import { abortable, within } from '../calls/waiting.js'
import type { NewEvent } from '../types.js'
import { type EncodedCriteria, encodeTags, keyOf, matches } from './criteria.js'

/**
 * Lets the decisions of a client take turns after a conflict, if they change the same state. Only one of them can succeed at a time, so a
 * burst would otherwise use up its attempts against itself. Correctness rests on the append's condition alone.
 */
export class RetryQueue {
  /** The last retry that is queued or running, for each of `changedKeys`. */
  readonly #last = new Map<string, Promise<unknown>>()

  constructor(private readonly session: Session) {}

  /** Returns whether a retry with any of these keys is queued or running. */
  has(keys: readonly string[]): boolean {
    return keys.some(key => this.#last.has(key))
  }

  /** Runs `retry` after the earlier ones with any of these keys, or after the retry timeout, because application code may hang. */
  run<T>(keys: readonly string[], signal: AbortSignal | undefined, retry: () => Promise<T>): Promise<T> {
    const { options, closed } = this.session
    const earlier = Promise.allSettled(keys.map(key => this.#last.get(key)))
    const result = within(options.clock, options.retryTimeoutMs, abortable(earlier, [signal, closed])).then(
      retry
    )
    for (const key of keys) this.#last.set(key, result)
    return result.finally(() => {
      for (const key of keys) if (this.#last.get(key) === result) this.#last.delete(key)
    })
  }
}

/** Returns a key for each state that selects one of the events. Decisions that merely read the same state need not take turns. */
export function changedKeys(states: readonly EncodedCriteria[], events: readonly NewEvent[]): string[] {
  const encoded = events.map(({ type, tags = {} }) => ({ type, tags: encodeTags('tags', tags) }))
  return states.filter(criteria => encoded.some(({ type, tags }) => matches(criteria, type, tags))).map(keyOf)
}
