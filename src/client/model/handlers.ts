import { checkFunction, invalid } from '../check.js'
import type { EventReader } from './event.js'

/** The handlers of a state, a projection or a subscription, by the type of their event. */
export interface Handlers<Handler>
  extends ReadonlyMap<string, { readonly event: EventReader; readonly handle: Handler }> {
  /** The type that `on` has added to a copy of these. */
  missingType?: string
}

/** Checks the arguments of a definition's `on`, and returns a copy of its handlers with the new one. */
export function withHandler<T>(name: string, handlers: Handlers<T>, event: EventReader, handle: T) {
  if (typeof event?.parse !== 'function') throw invalid('event', 'a result of defineEvent', event)
  if (handlers.has(event.type)) throw new TypeError(`${name} already has a handler for ${event.type}`)
  checkFunction('handle', handle)
  handlers.missingType = event.type
  return new Map(handlers).set(event.type, { event, handle })
}

/** Refuses a definition that is not the end of a chain of `on` calls, because it would silently ignore events. */
export function checkComplete(name: string, { size, missingType }: Handlers<unknown>): void {
  if (size === 0 || missingType !== undefined)
    throw new TypeError(
      `${name} has no handler for ${missingType ?? 'any event'}. Use the definition that the last on() returns`
    )
}
