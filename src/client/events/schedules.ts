/** Schedules and cancels events. */
import { TaggedEvent } from '../../wire/generated/dcb.js'
import { Event } from '../../wire/generated/event.js'
import { type Rpc, rpcs } from '../../wire/generated/rpcs.js'
import type { ScheduleOptions } from '../api.js'
import { encode } from '../calls/call.js'
import { isTransient, retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { checkDuration, checkInstant, checkName, checkObject, checkOptions, invalid } from '../check.js'
import { OutcomeUnknownError, reasonOf } from '../errors.js'
import type { Abortable, NewEvent } from '../types.js'
import { isInconclusive } from './append.js'
import { toClassicEvent, toTaggedEvent } from './transaction.js'

/** An event that is due sooner is not sent again, because the first attempt could be published before the second one replaces it. */
const RESEND_MARGIN_MS = 60_000

export async function schedule(session: Session, event: NewEvent, options: ScheduleOptions) {
  const { key, at, after, signal } = checkOptions(options, 'key', 'at', 'after')
  const isRelative = after !== undefined
  if (isRelative === (at !== undefined))
    throw invalid('options', 'an object with either at or after', options)
  const dueMs = isRelative ? checkDuration('after', after) : checkInstant('at', at?.valueOf())
  const content =
    event?.tags === undefined
      ? ({ $case: 'event', value: encode(Event, toClassicEvent(session, 'event', event)) } as const)
      : ({
          $case: 'taggedEvent',
          value: encode(TaggedEvent, toTaggedEvent(session, 'event', event))
        } as const)
  const token = key === undefined ? '' : tokenOf(key)
  const { clock } = session.options
  const resendUntilMs = key === undefined ? 0 : dueMs + (isRelative ? clock.now() : 0) - RESEND_MARGIN_MS
  const request = { content, token, dueMs, isRelative, failure: '', cursor: '' }
  return send(session, rpcs.Schedules.Schedule, request, { signal, resendUntilMs })
}

export async function cancelSchedule(
  session: Session,
  which: { key?: string; token?: string },
  options: Abortable
) {
  const { key, token } = checkObject('which', which, ['key', 'token'])
  if ((key === undefined) === (token === undefined)) throw invalid('which', '{ key } or { token }', which)
  const request = { token: key === undefined ? checkName('token', token) : tokenOf(key) }
  await send(session, rpcs.EventScheduler.CancelScheduledEvent, request, checkOptions(options))
}

function tokenOf(key: string): string {
  return `key:${checkName('key', key)}`
}

/** Retries a refused call. After an attempt with an unknown outcome, it retries only until `resendUntilMs`, and any failure is reported as unknown. */
function send<Request, Response>(
  session: Session,
  rpc: Rpc<Request, Response>,
  request: NoInfer<Request>,
  { signal, resendUntilMs = Infinity }: Abortable & { resendUntilMs?: number }
): Promise<Response> {
  let unknown: OutcomeUnknownError | undefined
  const isTooLate = () => unknown !== undefined && session.options.clock.now() >= resendUntilMs
  const isRetryable = (error: unknown) => (error === unknown || isTransient(error)) && !isTooLate()
  return retrying(new TimedRetry(session, signal, isRetryable), async () => {
    const call = await session.open(rpc, signal)
    call.write(request)
    return call.response().catch((cause: unknown) => {
      if (!isInconclusive(cause)) throw cause
      unknown = new OutcomeUnknownError(
        `The schedule may or may not have been changed. Cause: ${reasonOf(cause)}`,
        { cause }
      )
      throw unknown
    })
  }).catch((error: unknown) => Promise.reject(unknown ?? error))
}
