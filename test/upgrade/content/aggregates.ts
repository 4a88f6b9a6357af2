import { Event, ScheduleEventRequest } from '../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { testEvent } from '../../support/event-client.js'
import { appendOnce, becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { sourceEventIds } from './dcb.js'
import { call, createContext, EVENT_API, type Feature, myelin, withEvents } from './feature.js'

const CONTEXTS = ['default', 'orders']
const AGGREGATES = ['a', 'b']
const EVENTS_PER_AGGREGATE = 60
const EVENTS_PER_APPEND = 10
const SNAPSHOTS = [50, 20]
export const YEAR_3000_MS = Date.UTC(3000, 0)

const appends = Array.from({ length: EVENTS_PER_AGGREGATE / EVENTS_PER_APPEND }).flatMap((_, round) =>
  AGGREGATES.map(aggregate => ({ aggregate, first: round * EVENTS_PER_APPEND }))
)

export const aggregates: Feature = {
  name: 'aggregates in several segments, snapshots, and a scheduled event that is published once',
  since: '0.2.0',
  async write(server, { dueMs }) {
    for (const context of CONTEXTS) {
      await createContext(server, context)
      await withEvents(server, context, async client => {
        for (const { aggregate, first } of appends)
          await appendOnce(client, aggregate, first, EVENTS_PER_APPEND)
      })
      for (const sequence of SNAPSHOTS.toReversed()) await appendSnapshot(server, context, 'a', sequence)
      await schedule(server, context, 'scheduled', dueMs)
    }
  },
  async check(server) {
    const appended = appends.flatMap(({ aggregate, first }) =>
      Array.from({ length: EVENTS_PER_APPEND }, (_, i) => ({ aggregate, sequence: first + i }))
    )
    const events = [...appended, { aggregate: 'scheduled', sequence: 0 }].map((event, token) => ({
      token,
      ...event
    }))
    for (const context of CONTEXTS)
      await withEvents(server, context, async client => {
        await becomes(`the last token of ${context}`, () => client.lastToken(), events.length - 1)
        await becomes(`the events of ${context}`, () => client.read(events.length), events)
        await becomes(`the snapshots of ${context}`, () => client.snapshots('a'), SNAPSHOTS)
      })
  },
  async resume(server) {
    await withEvents(server, 'orders', async client => {
      await becomes(
        'a duplicate sequence number is rejected',
        () => client.append('a', 0, 1).catch(String),
        /expected 60/
      )
      await appendOnce(client, 'a', 60, 1)
    })
    await myelin(server, 'convert-context -c orders --yes')
    const count = async () => (await sourceEventIds(server, 'orders', 'Order=a')).length
    await becomes('the events are found by tag after a conversion', count, 61)
  }
}

export const futureSchedules: Feature = {
  name: 'scheduled events that were cancelled or are not yet due',
  since: '0.3.0',
  async write(server) {
    await createContext(server, 'reminders')
    await schedule(server, 'reminders', 'distant', YEAR_3000_MS)
    // This event is due by the time the tests open the data, so it would be published if the cancellation were lost.
    const cancelled = await schedule(server, 'reminders', 'cancelled', Date.now() + 3_600_000)
    await call(server, 'reminders', `${EVENT_API}.EventScheduler/CancelScheduledEvent`, cancelled)
  },
  check: server =>
    withEvents(server, 'reminders', client => becomes('nothing is published', () => client.lastToken(), -1))
}

export const convertedContext: Feature = {
  name: 'a context that was converted to DCB',
  since: '0.3.0',
  async write(server) {
    await createContext(server, 'converted')
    await withEvents(server, 'converted', async client => {
      for (const aggregate of AGGREGATES) await appendOnce(client, aggregate, 0, 30)
      await appendSnapshot(server, 'converted', 'a', 20)
      await myelin(server, 'convert-context -c converted --yes')
      await becomes(
        'the context is converted',
        async () => (await sourceEventIds(server, 'converted', 'Order=b')).length,
        30
      )
      await appendOnce(client, 'a', 30, 1)
    })
  },
  async check(server) {
    const ids = Array.from({ length: 31 }, (_, sequence) => `a/${sequence}`)
    await becomes(
      'old and new events are found by tag',
      () => sourceEventIds(server, 'converted', 'Order=a'),
      ids
    )
    await withEvents(server, 'converted', client =>
      becomes('the snapshot', () => client.snapshots('a'), [20])
    )
  },
  resume: server => withEvents(server, 'converted', client => appendOnce(client, 'b', 30, 1))
}

export async function appendSnapshot(
  server: ServerProcess,
  context: string,
  aggregate: string,
  sequence: number
): Promise<void> {
  const event = { ...decodeMessage(Event, testEvent(aggregate, sequence)), snapshot: true }
  await call(server, context, `${EVENT_API}.EventStore/AppendSnapshot`, encodeMessage(Event, event))
}

/** Schedules an event and returns the encoded `ScheduleToken`, which doubles as the request to cancel it. */
async function schedule(server: ServerProcess, context: string, aggregate: string, instant: number) {
  const event = decodeMessage(Event, testEvent(aggregate, 0))
  const request = encodeMessage(ScheduleEventRequest, { instant, event })
  return (await call(server, context, `${EVENT_API}.EventScheduler/ScheduleEvent`, request))[0]!
}
