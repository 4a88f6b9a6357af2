import { checkFunction, invalid } from '../check.js'
import type { EventReader } from '../types.js'
import { storedTypesOf } from './versions.js'

/** The handlers of a state, a projection or a subscription, by each type under which their events may be stored. */
export interface Handlers<Handler>
  extends ReadonlyMap<string, { readonly event: EventReader; readonly handle: Handler }> {
  /** The type that `on` has added to a copy of these. */
  missingType?: string
}

/** The first argument of a definition's `on`. */
export type OneOrMore<Reader> = Reader | readonly Reader[]

/** Checks the arguments of a definition's `on`, and returns a copy of its handlers with the new one. */
export function withHandler<T>(
  name: string,
  handlers: Handlers<T>,
  events: OneOrMore<EventReader>,
  handle: T
) {
  const list = [events].flat()
  if (list.length === 0 || list.some(event => typeof event?.parse !== 'function'))
    throw invalid('event', 'a result of defineEvent, or an array of them', events)
  checkFunction('handle', handle)
  const extended = new Map(handlers)
  for (const event of list)
    for (const type of storedTypesOf(event)) {
      if (extended.has(type)) throw new TypeError(`${name} already has a handler for ${type}`)
      extended.set(type, { event, handle })
    }
  handlers.missingType = list[0]!.type
  return extended
}

/** Refuses a definition that is not the end of a chain of `on` calls, because it would silently ignore events. */
export function checkComplete(name: string, { size, missingType }: Handlers<unknown>): void {
  if (size === 0 || missingType !== undefined)
    throw new TypeError(
      `${name} has no handler for ${missingType ?? 'any event'}. Use the definition that the last on() returns`
    )
}
