import { iterateEvents } from '../../../storage/index.js'
import { readStringField } from '../../../wire/index.js'
import { asClassicEvent, withoutFormatByte, withPublishTime } from '../../core/append/stored-event.js'
import { decodeEntryHeader, entryBody } from '../../core/entry.js'
import type { FeatureRecovery, RecoveryInput } from '../../core/feature.js'
import {
  decodeScheduleBody,
  digestOf,
  encodeScheduleBody,
  ScheduleEntry,
  ScheduleStore
} from './schedule-state.js'

/** Field number of `Event.message_identifier` in event.proto. */
const IDENTIFIER_FIELD = 1

/**
 * Recovers the schedules after the log has lost entries. If a lost entry published a scheduled event, the event is already in the event
 * files and must not be published again. `count` is the number of schedules that were pending at the checkpoint.
 */
export async function recoverSchedules(
  lost: RecoveryInput,
  count: number
): Promise<FeatureRecovery<number> | undefined> {
  const schedules = new ScheduleStore(lost, count)
  for await (const { index, data } of lost.remaining()) await replay(schedules, data, lost.storing.has(index))
  if (schedules.count === 0) return undefined
  const pending = await tokensByEvent(schedules, lost.newestAtMs)
  const published = new Set<string>()
  return {
    claim(record) {
      // A schedule publishes exactly one event.
      const [event] = record.count === 1 ? iterateEvents(record.events) : []
      if (event === undefined) return undefined
      const unclaimed = (key: string) => pending.get(key)?.find(token => !published.has(token))
      const same = unclaimed(fingerprint(event))
      const token = same ?? unclaimed(identifierOf(event))
      if (token === undefined) return undefined
      published.add(token)
      if (same !== undefined) return { kind: ScheduleEntry.fire, body: Buffer.from(token) }
      const body = encodeScheduleBody({ token: '', replaces: token, dueMs: 0, event })
      return { kind: ScheduleEntry.publish, body: Buffer.concat(body) }
    },
    async finish() {
      for (const token of published) await remove(schedules, token)
      return schedules.count
    }
  }
}

/** A publication counts only if it `hasStored` its event, because the fence may have refused it. */
async function replay(schedules: ScheduleStore, data: Buffer, hasStored: boolean): Promise<void> {
  const { kind } = decodeEntryHeader(data)
  const body = entryBody(data)
  if (kind === ScheduleEntry.schedule || kind === ScheduleEntry.move) {
    const schedule = decodeScheduleBody(body)
    await schedules.prepare(schedule.replaces)
    schedules.replace(schedule, kind === ScheduleEntry.move)
  } else if (kind === ScheduleEntry.update || kind === ScheduleEntry.postpone) {
    const schedule = decodeScheduleBody(body)
    await schedules.prepare(schedule.replaces)
    schedules[kind === ScheduleEntry.update ? 'update' : 'postpone'](schedule)
  } else if (kind === ScheduleEntry.publish && hasStored)
    await remove(schedules, decodeScheduleBody(body).replaces)
  else if (kind === ScheduleEntry.cancel || (kind === ScheduleEntry.fire && hasStored))
    await remove(schedules, body.toString())
}

/**
 * Returns the tokens of all schedules that are due by `dueMs`, by fingerprint and by identifier. An event has several tokens if the client
 * lost the first response and scheduled the event again.
 */
async function tokensByEvent(
  schedules: ScheduleStore,
  dueMs: number
): Promise<ReadonlyMap<string, string[]>> {
  const tokens = new Map<string, string[]>()
  for (const { token } of await schedules.due(dueMs + 1, Number.MAX_SAFE_INTEGER)) {
    await schedules.prepare(token)
    const scheduled = schedules.find(token)
    if (scheduled === undefined) continue
    for (const key of [fingerprint(scheduled.event), identifierOf(scheduled.event)].filter(
      key => key !== ''
    )) {
      const same = tokens.get(key)
      if (same === undefined) tokens.set(key, [token])
      else same.push(token)
    }
  }
  return tokens
}

async function remove(schedules: ScheduleStore, token: string): Promise<void> {
  await schedules.prepare(token)
  schedules.remove(token)
}

/** Hashes an event without its timestamp and format marker, because those may be added only at publication. */
function fingerprint(event: Buffer): string {
  return digestOf(withoutFormatByte(withPublishTime(event, 0)))
}

/** Plugins may have changed the content of an event at its publication, but not its identifier. */
function identifierOf(event: Buffer): string {
  return readStringField(asClassicEvent(event, 0), IDENTIFIER_FIELD)
}
