import { iterateEvents } from '../../../storage/index.js'
import { readStringField } from '../../../wire/index.js'
import { asClassicEvent, withoutFormatByte, withPublishTime } from '../../core/append/stored-event.js'
import { decodeEntryHeader, entryBody } from '../../core/entry.js'
import type { FeatureRecovery, RecoveryInput } from '../../core/feature.js'
import { digestOf, encodeScheduleBody, KEY_PREFIX, ScheduleEntry, subjectOf } from './schedule-entries.js'
import { type SavedSchedules, ScheduleStore } from './schedule-store.js'

/** Field number of `Event.message_identifier` in event.proto. */
const IDENTIFIER_FIELD = 1

/**
 * Recovers the schedules after the log has lost entries. If a lost entry published a scheduled event, the event is already in the event
 * files and must not be published again.
 */
export async function recoverSchedules(
  lost: RecoveryInput,
  saved: SavedSchedules
): Promise<FeatureRecovery<SavedSchedules> | undefined> {
  const schedules = new ScheduleStore(lost, saved)
  for await (const { index, data } of lost.remaining()) await replay(schedules, data, lost.storing.has(index))
  if (saved === 0 && schedules.save() === 0) return undefined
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
      // A `fire` could depend on a lost entry that armed the context or moved the key's due time.
      if (same !== undefined && schedules.isArmed && !token.startsWith(KEY_PREFIX))
        return { kind: ScheduleEntry.fire, body: Buffer.from(token) }
      const body = encodeScheduleBody({ token: '', replaces: token, dueMs: 0, event })
      return { kind: ScheduleEntry.publish, body: Buffer.concat(body) }
    },
    async finish() {
      for (const token of published) await remove(schedules, token)
      return schedules.save()
    }
  }
}

/** A publication counts only if it `hasStored` its event, because the fence may have refused it. */
async function replay(schedules: ScheduleStore, data: Buffer, hasStored: boolean): Promise<void> {
  const header = decodeEntryHeader(data)
  if (!Object.values<number>(ScheduleEntry).includes(header.kind)) return
  const token = subjectOf(header.kind, entryBody(data))
  await schedules.prepare(token)
  if (header.kind !== ScheduleEntry.fire && header.kind !== ScheduleEntry.publish)
    schedules.change(header, entryBody(data))
  else if (hasStored) schedules.remove(token)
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
