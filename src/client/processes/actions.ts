/** What a process can decide besides events. These functions only describe it, and the process stores it with the decision. */
import type { DispatchOptions } from '../api.js'
import { checkDuration, checkInstant, checkName, checkObject, invalid } from '../check.js'
import { type DefinedEvent, isDefined, type Versioned } from '../model/event.js'
import type { Duration, EventReader, Message } from '../types.js'

/** What a handler or an effect of a process returns. */
export type Actions = Action | readonly Action[] | undefined
export type Action = DefinedEvent | Deadline | Cancellation | Command

/** `key` tells several deadlines of one entity apart, and defaults to the type of the event. */
export type DeadlineOptions = { readonly key?: string | undefined } & (
  | { readonly after: Duration; readonly at?: undefined }
  | { readonly at: Date | number; readonly after?: undefined }
)

export interface Deadline {
  readonly kind: 'deadline'
  readonly key: string
  readonly event: DefinedEvent
  readonly due: { readonly afterMs: number } | { readonly atMs: number }
}

export interface Cancellation {
  readonly kind: 'cancellation'
  readonly key: string
}

export interface CommandOptions extends Pick<DispatchOptions, 'routingKey'> {
  /** The event to append if the handler throws a `Rejection`. Without it, a rejected command is retried like a failed one. */
  readonly ifRejected?: DefinedEvent | undefined
}

export interface Command extends CommandOptions {
  readonly kind: 'command'
  readonly message: Omit<Message, 'id' | 'timestamp'>
}

/** Has an event of the entity appended later. It replaces the entity's deadline with the same key. */
export function deadline(event: DefinedEvent, options: DeadlineOptions): Deadline {
  checkImpersonal('event', event)
  const {
    key = firstTypeOf(event.definition),
    after,
    at
  } = checkObject('options', options, ['key', 'after', 'at'])
  if ((after === undefined) === (at === undefined))
    throw invalid('options', 'an object with either at or after', options)
  const due =
    at === undefined
      ? { afterMs: checkDuration('after', after) }
      : { atMs: checkInstant('at', at?.valueOf()) }
  return { kind: 'deadline', key: checkName('key', key), event, due }
}

/** Cancels the entity's deadline with this key, or for this type of event, if there is one. */
export function cancelDeadline(key: EventReader | string): Cancellation {
  return { kind: 'cancellation', key: checkName('key', typeof key === 'string' ? key : firstTypeOf(key)) }
}

/** Has a command dispatched until it succeeds. Its data must be JSON, and it has the same id each time. */
export function command(message: Command['message'], options: CommandOptions = {}): Command {
  checkName('type', checkObject('command', message, ['type', 'data', 'version', 'metadata']).type)
  const { routingKey, ifRejected } = checkObject('options', options, ['routingKey', 'ifRejected'])
  if (routingKey !== undefined) checkName('routingKey', routingKey)
  if (ifRejected !== undefined) checkImpersonal('ifRejected', ifRejected)
  return { kind: 'command', message, routingKey, ifRejected }
}

/** A renamed event keeps its key, so that it still replaces the deadlines of earlier releases. */
function firstTypeOf(definition: EventReader): string {
  return definition?.versions?.[0]?.type ?? definition?.type
}

/** The event is copied into a record, where an erasure would miss its fields. */
function checkImpersonal(name: string, event: DefinedEvent): void {
  const { personal = {} } =
    (checkDefined(name, event).definition as Partial<Versioned>).versions?.at(-1) ?? {}
  if (Object.values(personal).flat().length > 0)
    throw new TypeError(
      `${event.type} has personal fields, which a process cannot keep for later. Use an event with ids only`
    )
}

export function checkDefined(name: string, event: unknown): DefinedEvent {
  if (isDefined(event as DefinedEvent)) return event as DefinedEvent
  throw invalid(name, 'an event that a definition has created, such as OfferExpired({ offer })', event)
}
