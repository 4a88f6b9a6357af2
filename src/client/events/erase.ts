/** Has the server erase the personal fields that event definitions declare (ADR 58). */

import type { DeclaredVersion, MaskedEvent } from '../../wire/generated/erasure.js'
import { rpcs } from '../../wire/generated/rpcs.js'
import type { Erasure } from '../api.js'
import { retrying, TimedRetry } from '../calls/retry.js'
import type { Session } from '../calls/session.js'
import { checkArray, checkName, checkObject, checkOptions, invalid } from '../check.js'
import { hasCode, MyelinError, NewerVersionError, reasonOf } from '../errors.js'
import { decodeData } from '../messages.js'
import type { Versioned } from '../model/event.js'
import { storedTypesOf } from '../model/versions.js'
import { isProcess } from '../processes/definition.js'
import { recordTypesOf } from '../processes/records.js'
import type { RunnableProcess } from '../projections/definition.js'
import type { Abortable, EventReader } from '../types.js'

export type Erasable = (EventReader & Versioned) | string

export async function erase(
  session: Session,
  tag: Readonly<Record<string, string>>,
  definitions: readonly (Erasable | RunnableProcess)[],
  options: Abortable
): Promise<Erasure> {
  const { signal } = checkOptions(options)
  const [tagKey, ...others] = Object.keys(checkObject('tag', tag))
  if (tagKey === undefined || others.length > 0) throw invalid('tag', 'one tag, such as { patient: id }', tag)
  const tagValue = checkName(`tag.${tagKey}`, tag[tagKey])
  const events = Array.from(checkArray('events', definitions)).flatMap<Erasable>(each =>
    isProcess(each) ? Object.values(recordTypesOf(each.name)) : each
  )
  const version = events.flatMap(event => declare(event, tagKey))
  if (!version.some(({ path }) => path.length > 0))
    throw new TypeError(
      `None of the events declares personal fields for the tag ${tagKey}. Check its spelling`
    )

  // An erasure is safe to repeat, whatever became of an attempt.
  const send = (isPreview: boolean) =>
    retrying(new TimedRetry(session, signal), async () => {
      const call = await session.open(rpcs.PersonalData.Erase, signal)
      call.write({ tagKey, tagValue, version, isPreview })
      return call.response()
    }).catch(explainMissingRpc)
  const preview = await send(true)
  for (const masked of preview.sample) await checkReadable(masked, events)
  const { count, marker, remaining } = await send(false)
  // A retry no longer knows the values that an earlier attempt has erased, so it cannot say where they stay.
  return { count, marker, remaining: [...new Set([...preview.remaining, ...remaining])] }
}

function declare(event: Erasable, tagKey: string): DeclaredVersion[] {
  if (typeof event === 'string') return [{ type: checkName('Each of events', event), number: 0, path: [] }]
  if (!Array.isArray(event?.versions))
    throw invalid('Each of events', 'a result of defineEvent, or a type', event)
  const { versions }: Versioned = event
  return versions.map(({ type, version, personal }) => ({
    type,
    number: version,
    path: [...(personal?.[tagKey] ?? [])]
  }))
}

/** An event that its schema refuses would stop every decision and projection that reads it. */
async function checkReadable(
  { type, revision, data }: MaskedEvent,
  events: readonly Erasable[]
): Promise<void> {
  const masked = { id: 'with its masks', type, version: revision, data: decodeData(data) }
  for (const event of events) {
    if (typeof event === 'string' || !storedTypesOf(event).includes(type)) continue
    try {
      await event.parse(masked)
    } catch (cause) {
      // The list may also have the definition of an earlier version.
      if (!(cause instanceof NewerVersionError))
        throw new TypeError(`Nothing was erased. ${reasonOf(cause)}`, { cause })
    }
  }
}

function explainMissingRpc(cause: unknown): never {
  if (!hasCode(cause, 'AXONIQ-1002')) throw cause
  throw new MyelinError(
    cause.code,
    "Nothing was erased, because the context's leader lacks the add-on erase. Load it on all nodes, and upgrade those that run release 0.5",
    { cause }
  )
}
