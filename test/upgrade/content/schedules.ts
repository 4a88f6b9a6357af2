import type { SchedulesJson } from '../../../src/api/index.js'
import { becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { YEAR_3000_MS } from './aggregates.js'
import { sourceEventIds } from './dcb.js'
import { createContext, type Feature, getJson, withClient } from './feature.js'

const CONTEXT = 'deadlines'

export const keyedSchedules: Feature = {
  name: 'scheduled events with keys and tags',
  since: '0.5.0',
  async write(server, { dueMs }) {
    await createContext(server, CONTEXT, { dcbContext: true })
    for (const key of ['distant', 'replaced']) await scheduleByKey(server, CONTEXT, key, YEAR_3000_MS)
    await scheduleByKey(server, CONTEXT, 'replaced', dueMs)
  },
  async check(server) {
    await becomes('the due event', () => sourceEventIds(server, CONTEXT, 'order=replaced'), ['replaced'])
    const pending = async () =>
      (await listSchedules(server, CONTEXT)).events.map(({ token, dueMs, tags }) => ({ token, dueMs, tags }))
    await becomes('the pending event', pending, [
      { token: 'key:distant', dueMs: YEAR_3000_MS, tags: ['order=distant'] }
    ])
  },
  async resume(server) {
    await scheduleByKey(server, CONTEXT, 'distant', 0)
    await becomes('both are published', () => sourceEventIds(server, CONTEXT), ['replaced', 'distant'])
    await becomes('nothing is pending', async () => (await listSchedules(server, CONTEXT)).pending, 0)
  }
}

/** Schedules an event that has the key as its id and its tag. The client retries, unless that could publish the event twice. */
export function scheduleByKey(server: ServerProcess, context: string, key: string, dueMs: number) {
  const event = { id: key, type: 'Overdue', tags: { order: key } }
  return withClient(server, context, ({ events }) => events.schedule(event, { key, at: dueMs }))
}

export function listSchedules(server: ServerProcess, context: string): Promise<SchedulesJson> {
  return getJson(server, `/internal/scheduled-events?context=${context}`)
}
