import { GetAggregateEventsRequest, TrackingToken } from '../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage, scanEvent } from '../../../src/wire/index.js'
import { appendOnce, becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { appendUnique, sourceEventIds } from './dcb.js'
import { call, createContext, EVENT_API, type Feature, myelin, rest, withEvents } from './feature.js'

/** Larger than a segment, so that each event gets a segment of its own. */
const PAYLOAD_BYTES = 5000

export const deletionByAge: Feature = {
  name: 'a context whose oldest events were deleted by age',
  since: '0.3.0',
  async write(server) {
    await createContext(server, 'expiring')
    await fill(server, 'expiring', 0, 3)
    const update = 'update-context -c expiring -prop'
    await myelin(server, `${update} event.retention-time=1ms event.retention-deletes-last-copy=true`)
    await becomes('deletion has started', async () => (await firstToken(server, 'expiring')) >= 2, true)
    // Release 0.3.0 never deletes the active segment, so it needs one more event. Later releases would delete that event too.
    const count = (await firstToken(server, 'expiring')) === 3 ? 3 : 4
    await fill(server, 'expiring', 3, count)
    await becomes('the sealed segments are deleted', () => firstToken(server, 'expiring'), 3)
    // The remaining events must not expire, no matter when the data is opened.
    await myelin(server, `${update} event.retention-time=36500d`)
    await fill(server, 'expiring', count, 6)
  },
  async check(server) {
    await becomes('the first token', () => firstToken(server, 'expiring'), 3)
    await becomes('the remaining events', () => sequences(server, 'expiring', 3), [3, 4, 5])
  },
  resume: server => fill(server, 'expiring', 6, 7)
}

export const tombstones: Feature = {
  name: 'the tombstones of deleted DCB events',
  since: '0.4.0',
  async write(server) {
    const metaData = { 'event.retention-time': '1ms', 'event.retention-deletes-last-copy': 'true' }
    await createContext(server, 'forgotten', { dcbContext: true, metaData })
    const append = () => appendUnique(server, 'forgotten', 'old', ['course=1'])
    await becomes('the event is stored', append, /stored|conflict/)
    await tombstones.check(server)
    await myelin(server, 'update-context -c forgotten -prop event.retention-time=36500d')
  },
  async check(server) {
    const source = (tag: string) => sourceEventIds(server, 'forgotten', tag)
    await becomes('the deleted entity', () => source('course=1').catch(String), /AXONIQ-9000/)
    await becomes('another entity', () => source('course=2'), [])
  },
  resume: server =>
    becomes('a new entity', () => appendUnique(server, 'forgotten', 'new', ['course=2']), /stored|conflict/)
}

export const secondary: Feature = {
  name: 'segments that the primary has offloaded to a SECONDARY',
  since: '0.3.0',
  needsCluster: true,
  async write(server) {
    const roles = [
      { node: 'node-1', role: 'PRIMARY' },
      { node: 'node-2', role: 'SECONDARY' }
    ]
    await createContext(server, 'tiered', { roles, metaData: { 'event.retention-time': '1ms' } })
    await fill(server, 'tiered', 0, 4)
    const offloadedBytes = async () => {
      const metrics = await rest(server, 'GET', '/actuator/prometheus')
      return Number(/^myelin_retention_dropped\S*"tiered"\S* (\S+)/m.exec(metrics)?.[1])
    }
    await becomes(
      'three segments are offloaded',
      async () => (await offloadedBytes()) > 3 * PAYLOAD_BYTES,
      true
    )
  },
  check: server => becomes('old and new events', () => sequences(server, 'tiered', 0), [0, 1, 2, 3]),
  resume: server => fill(server, 'tiered', 4, 5)
}

/** Makes a context's only event expire. Returns `deleted` if it is gone, and otherwise the retention health report. */
export async function expireOnlyEvent(server: ServerProcess, context: string): Promise<string> {
  const metaData = { 'event.retention-time': '1ms', 'event.retention-deletes-last-copy': 'true' }
  await createContext(server, context, { metaData })
  if ((await withEvents(server, context, client => client.lastToken())) < 0) await fill(server, context, 0, 1)
  return (await firstToken(server, context)) === 1
    ? 'deleted'
    : rest(server, 'GET', '/actuator/health/retention')
}

function fill(server: ServerProcess, context: string, from: number, to: number): Promise<void> {
  return withEvents(server, context, async client => {
    for (let sequence = from; sequence < to; sequence++)
      await appendOnce(client, 'long', sequence, 1, PAYLOAD_BYTES)
  })
}

async function firstToken(server: ServerProcess, context: string): Promise<number> {
  const [response] = await call(server, context, `${EVENT_API}.EventStore/GetFirstToken`)
  return decodeMessage(TrackingToken, response!).token
}

async function sequences(server: ServerProcess, context: string, initialSequence: number) {
  const request = { aggregateId: 'long', initialSequence, allowSnapshots: false, maxSequence: 0, minToken: 0 }
  const path = `${EVENT_API}.EventStore/ListAggregateEvents`
  const events = await call(server, context, path, encodeMessage(GetAggregateEventsRequest, request))
  return events.map(bytes => scanEvent(bytes).sequenceNumber)
}
