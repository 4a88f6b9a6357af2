import { createHash } from 'node:crypto'
import { iterateEvents } from '../../../storage/index.js'
import { withoutFormatByte, withPublishTime } from '../../core/append/stored-event.js'
import { decodeEntryHeader, entryBody } from '../../core/entry.js'
import type { FeatureRecovery, RecoveryInput } from '../../core/feature.js'
import { decodeScheduleBody, ScheduleEntry, ScheduleStore } from './schedule-state.js'

/**
 * Recovers the schedules after the log has lost entries. If a lost entry published a scheduled event, the event is already in the event
 * files and must not be published again. `count` is the number of schedules that were pending at the checkpoint.
 */
export async function recoverSchedules(
  lost: RecoveryInput,
  count: number
): Promise<FeatureRecovery<number> | undefined> {
  const schedules = new ScheduleStore(lost, count)
  for await (const { data } of lost.remaining()) await replay(schedules, data)
  if (schedules.count === 0) return undefined
  const pending = await tokensByEvent(schedules, lost.newestAtMs)
  const published: string[] = []
  return {
    claim(record) {
      // A schedule publishes exactly one event.
      const [event] = record.count === 1 ? iterateEvents(record.events) : []
      const token = event === undefined ? undefined : pending.get(fingerprint(event))?.shift()
      if (token === undefined) return undefined
      published.push(token)
      return { kind: ScheduleEntry.fire, body: Buffer.from(token) }
    },
    async finish() {
      for (const token of published) await remove(schedules, token)
      return schedules.count
    }
  }
}

async function replay(schedules: ScheduleStore, data: Buffer): Promise<void> {
  const { kind } = decodeEntryHeader(data)
  const body = entryBody(data)
  if (kind === ScheduleEntry.schedule || kind === ScheduleEntry.move) {
    const schedule = decodeScheduleBody(body)
    await schedules.prepare(schedule.replaces)
    schedules.replace(schedule, kind === ScheduleEntry.move)
  } else if (kind === ScheduleEntry.update) {
    const schedule = decodeScheduleBody(body)
    await schedules.prepare(schedule.replaces)
    schedules.update(schedule)
  } else if (kind === ScheduleEntry.cancel || kind === ScheduleEntry.fire)
    await remove(schedules, body.toString())
}

/**
 * Returns the tokens of all schedules that are due by `dueMs`, grouped by event. An event has several tokens if the client lost the first
 * response and scheduled the event again.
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
    const event = fingerprint(scheduled.event)
    const same = tokens.get(event)
    if (same === undefined) tokens.set(event, [token])
    else same.push(token)
  }
  return tokens
}

async function remove(schedules: ScheduleStore, token: string): Promise<void> {
  await schedules.prepare(token)
  schedules.remove(token)
}

/** Hashes an event without its timestamp and format marker, because those may be added only at publication. */
function fingerprint(event: Buffer): string {
  return createHash('sha256')
    .update(withoutFormatByte(withPublishTime(event, 0)))
    .digest('base64')
}
