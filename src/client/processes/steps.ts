/** What a process does about one event. The runner and `given` both call it, each with its own `Host`. */
import type { Commands, Decider, Events } from '../api.js'
import { isTransient } from '../calls/retry.js'
import { abortable, onAbort, sleep } from '../calls/waiting.js'
import { ConflictError, Rejection, reasonOf, UnavailableError } from '../errors.js'
import { failedAttemptsOf } from '../events/subscription.js'
import type { State } from '../model/state.js'
import type { Awaitable, Clock, StoredEvent } from '../types.js'
import type { Action, Actions } from './actions.js'
import {
  type CommandRecord,
  type DeadlineRecord,
  deadlineIdOf,
  type Entity,
  isDeadlineOver,
  isTaken,
  SET_BY,
  type StepEvent,
  scheduleKeyOf,
  stepIdOf,
  toEvents
} from './records.js'

/** The name of a state of each step. It cannot clash with those of an application. */
const IS_TAKEN = 'myelin.isTaken'
const STORE_RETRY_MS = 2000

export interface Host {
  readonly events: Decider & Pick<Events, 'source' | 'schedule' | 'cancelSchedule'>
  readonly commands: Pick<Commands, 'dispatch'>
  readonly clock: Pick<Clock, 'now' | 'after'>
  /** Aborted once the client is being closed. */
  readonly closing: AbortSignal
  /** Passes an error to the application's `onError`. */
  report(error: unknown): void
}

/** An event, and the entity for which a process handles it. */
export interface Step {
  readonly host: Host
  readonly entity: Entity
  readonly event: StoredEvent
  /** The name of the event's context. */
  readonly context: string
  /** For an effect or a command, it is aborted when the process is stopped. */
  readonly signal: AbortSignal
}

type NamedStates = Readonly<Record<string, State>>
type Values = Record<string, unknown>

export interface Effect {
  readonly attempts: number
  readonly timeoutMs: number
  run(
    values: Values,
    call: { idempotencyKey: string; attempt: number; signal: AbortSignal }
  ): Awaitable<Actions>
  failed(values: Values, error: unknown): Awaitable<Actions>
}

/** An attempt of an effect or a command has failed, and is not the last one. */
export class EffectFailure extends Error {}

/** An effect has run, but its outcome cannot be stored. Running it again would repeat the work in vain, so its event is parked. */
class OutcomeFailure extends Error {
  override readonly name = 'OutcomeFailure'
}

/** Returns whether a call to the server has failed for a reason that passes. */
export function isOutage(error: unknown): boolean {
  return isTransient(error) || error instanceof UnavailableError || error instanceof ConflictError
}

/** Stores what a handler decides from the present states, at most once for the event. */
export async function decide(
  step: Step,
  states: NamedStates,
  handle: (values: Values) => Awaitable<Actions>
): Promise<void> {
  if (await isStaleDeadline(step)) return
  await step.host.events.decide({ ...states, ...guardOf(step) }, async values => {
    const actions = values[IS_TAKEN] ? [] : listOf(await handle(values))
    return actions.length === 0 ? [] : eventsOf(step, actions)
  })
}

/** Runs an effect unless its outcome is stored, and stores that. Throws if it is to be tried again. */
export async function runEffect(step: Step, states: NamedStates, effect: Effect): Promise<void> {
  const values = await step.host.events.load({ ...states, ...guardOf(step) })
  if (values[IS_TAKEN] || (await isStaleDeadline(step))) return
  const idempotencyKey = stepIdOf(step.entity, step.event)
  const attempt = failedAttemptsOf(step.event) + 1
  let outcome: () => Awaitable<Actions>
  try {
    const result = await withTimeout(step.host, effect.timeoutMs, signal =>
      effect.run(values, { idempotencyKey, attempt, signal })
    )
    outcome = () => result
  } catch (error) {
    const isFinal = error instanceof Rejection || (attempt >= effect.attempts && !step.host.closing.aborted)
    if (!isFinal)
      throw new EffectFailure(`Attempt ${attempt} of the effect failed: ${reasonOf(error)}`, { cause: error })
    outcome = () => effect.failed(values, error)
  }
  try {
    await finish(step, await eventsOf(step, listOf(await outcome())))
  } catch (cause) {
    if (isOutage(cause)) throw cause
    const message = `The effect has run, but its outcome cannot be stored. Fix that, and then retry the event. ${reasonOf(cause)}`
    throw new OutcomeFailure(message, { cause })
  }
}

/** Dispatches the command of a record unless it has been answered. */
export async function dispatch(
  step: Step,
  { message, routingKey, ifRejected }: CommandRecord
): Promise<void> {
  const { host, entity, event } = step
  if ((await host.events.load(guardOf(step)))[IS_TAKEN]) return
  const outcome: StepEvent[] = []
  try {
    await host.commands.dispatch({ ...message, id: stepIdOf(entity, event) }, { routingKey })
  } catch (cause) {
    if (!(cause instanceof Rejection && ifRejected !== undefined))
      throw new EffectFailure(`The command ${message.type} failed: ${reasonOf(cause)}`, { cause })
    outcome.push(ifRejected)
  }
  await finish(step, [...(await eventsOf(step, [])), ...outcome])
}

/** Schedules or cancels the deadline of a record. Repeating that later, as after a crash or a reset, changes nothing. */
export async function applyDeadline(
  { host, entity, event: record }: Step,
  { key, event, due, decidedAtMs }: DeadlineRecord
): Promise<void> {
  const { position } = record
  const deadlineId = deadlineIdOf(record.id)
  if (await isDeadlineOver(host.events, entity, { position, deadlineId, type: event?.type })) return
  const schedule = { key: scheduleKeyOf(entity, key) }
  if (event === undefined || due === undefined) return host.events.cancelSchedule(schedule)
  // A duration is passed on as one, because the server's clock may have been advanced by a test.
  const elapsedMs = Math.max(0, host.clock.now() - decidedAtMs)
  const time = 'atMs' in due ? { at: due.atMs } : { after: Math.max(0, Math.round(due.afterMs - elapsedMs)) }
  const metadata = { ...event.metadata, [SET_BY]: String(position) }
  await host.events.schedule({ ...event, id: deadlineId, metadata }, { ...schedule, ...time })
}

function guardOf({ entity, event }: Step): NamedStates {
  return { [IS_TAKEN]: isTaken(stepIdOf(entity, event)) }
}

/** The event of a deadline may have been appended before its cancellation reached the server. */
async function isStaleDeadline({ host, entity, event }: Step): Promise<boolean> {
  const position = Number(event.metadata[SET_BY])
  return (
    Number.isSafeInteger(position) &&
    position >= 0 &&
    isDeadlineOver(host.events, entity, { position, deadlineId: event.id })
  )
}

/** Stores the outcome of something that has happened, whatever the states say by now. It outlasts an outage, or that would happen again. */
async function finish({ host, entity, event, signal }: Step, events: StepEvent[]): Promise<void> {
  for (;;) {
    try {
      await host.events.decide([isTaken(stepIdOf(entity, event))], ([isDone]) => (isDone ? [] : events))
      return
    } catch (error) {
      if (!isOutage(error) || signal.aborted) throw error
      host.report(error)
    }
    await sleep(host.clock, STORE_RETRY_MS, [signal]).catch(() => {})
  }
}

function eventsOf({ host, entity, event }: Step, actions: readonly Action[]): Promise<StepEvent[]> {
  return toEvents(entity, event, actions, host.clock.now())
}

function listOf(actions: Actions): readonly Action[] {
  return actions === undefined ? [] : [actions].flat()
}

/** Closing the client only aborts the signal and waits, so that an outcome is not thrown away. The timeout also stops waiting. */
async function withTimeout<T>(
  host: Host,
  timeoutMs: number,
  run: (signal: AbortSignal) => Awaitable<T>
): Promise<T> {
  const [expired, stopped] = [new AbortController(), new AbortController()]
  const timer = host.clock.after(timeoutMs, () =>
    expired.abort(
      new Error(`The effect did not finish within ${timeoutMs} ms. If it needs longer, raise its timeout`)
    )
  )
  const stopListening = onAbort([host.closing, expired.signal], reason => stopped.abort(reason))
  try {
    return await abortable(Promise.resolve(run(stopped.signal)), [expired.signal])
  } finally {
    timer.cancel()
    stopListening()
  }
}
