import type { Test } from 'tap'
import { Event, ScheduleEventRequest } from '../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'
import { until } from '../support/cluster-processes.js'
import { EventClient, testEvent } from '../support/event-client.js'
import type { ServerProcess } from '../support/server-process.js'

const CONTEXTS = ['default', 'orders']
const AGGREGATES = ['a', 'b']
const EVENTS_PER_AGGREGATE = 60
const EVENTS = AGGREGATES.length * EVENTS_PER_AGGREGATE
const SNAPSHOTS = [50, 20]
const SCHEDULER = '/io.axoniq.axonserver.grpc.event.EventScheduler'
/** Long after the write, and long before a test opens the data. */
const DUE_MS = 60_000

/** Stores data of every kind on a server: events, snapshots and a scheduled event. */
export async function writeContent(server: ServerProcess): Promise<void> {
  for (const context of CONTEXTS) {
    if (context !== 'default') await createContext(server, context)
    const client = new EventClient(server.address, context)
    for (let first = 0; first < EVENTS_PER_AGGREGATE; first += 10)
      for (const aggregate of AGGREGATES) await client.append(aggregate, first, 10)
    for (const sequence of [...SNAPSHOTS].reverse())
      await client.unary('/io.axoniq.axonserver.grpc.event.EventStore/AppendSnapshot', snapshot(sequence))
    const event = decodeMessage(Event, testEvent('scheduled', 0))
    const request = { instant: Date.now() + DUE_MS, event }
    await client.unary(`${SCHEDULER}/ScheduleEvent`, encodeMessage(ScheduleEventRequest, request))
    client.close()
  }
}

/** Checks that all data is there, and that the scheduled event was published once. */
export async function checkContent(t: Test, server: ServerProcess): Promise<void> {
  for (const context of CONTEXTS) {
    const client = new EventClient(server.address, context)
    await until(`the scheduled event of ${context} is published`, async () => {
      return (await client.lastToken().catch(() => -1)) >= EVENTS
    })
    const events = await client.read(EVENTS + 1)
    t.same(
      events.map(({ token }) => token),
      Array.from({ length: EVENTS + 1 }, (_, i) => i),
      `${context}: tokens without gaps`
    )
    for (const aggregate of AGGREGATES) {
      const sequences = events.filter(event => event.aggregate === aggregate).map(({ sequence }) => sequence)
      t.same(
        sequences,
        Array.from({ length: EVENTS_PER_AGGREGATE }, (_, i) => i),
        `${context}: all of ${aggregate}`
      )
    }
    t.equal(events.at(-1)?.aggregate, 'scheduled')
    t.same(await client.snapshots('a'), SNAPSHOTS, `${context}: snapshots`)
    client.close()
  }
}

async function createContext(server: ServerProcess, context: string): Promise<void> {
  const response = await fetch(`${server.url}/v1/context`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ context })
  })
  if (!response.ok) throw new Error(`${context} was not created: ${await response.text()}`)
}

function snapshot(sequence: number): Buffer {
  return encodeMessage(Event, { ...decodeMessage(Event, testEvent('a', sequence)), snapshot: true })
}
