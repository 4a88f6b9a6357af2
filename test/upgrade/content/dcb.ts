import {
  AddSnapshotRequest,
  DeleteSnapshotsRequest,
  GetTagsResponse,
  ListSnapshotsRequest,
  ListSnapshotsResponse,
  ScheduleEventRequest,
  SourceEventsResponse
} from '../../../src/wire/generated/dcb.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import {
  appendRequest,
  sourceRequest,
  taggedEvent,
  tagsRequest,
  tagText
} from '../../support/dcb-messages.js'
import { becomes } from '../../support/retry.js'
import type { ServerProcess } from '../../support/server-process.js'
import { call, createContext, EVENT_API, type Feature, withEvents } from './feature.js'

const CONTEXT = 'courses'
const EVENTS = 24
const KEY = Buffer.from('course-0')

export const dcbContext: Feature = {
  name: 'a DCB context with tags, tag changes, snapshots and a scheduled event',
  since: '0.3.0',
  async write(server, { dueMs }) {
    const send = (method: string, request: Buffer) => callDcb(server, CONTEXT, method, request)
    await createContext(server, CONTEXT, { dcbContext: true })
    for (let n = 0; n < EVENTS; n++) {
      const append = () => appendUnique(server, CONTEXT, `e${n}`, [`course=${n % 8}`])
      await becomes(`event ${n} is stored`, append, /stored|conflict/)
    }
    // The first events are in a sealed segment by now.
    await send('DcbEventStore/AddTags', tagsRequest(1, ['course=0', 'late=yes']))
    await send('DcbEventStore/RemoveTags', tagsRequest(8, ['course=0']))
    for (const sequence of [2, 10, 20]) {
      const payload = Buffer.from(`at ${sequence}`)
      const snapshot = { name: 'Course', version: '1', payload, timestamp: 1000, metadata: {} }
      const request = { key: KEY, sequence, prune: false, snapshot }
      await send('DcbSnapshotStore/Add', encodeMessage(AddSnapshotRequest, request))
    }
    await send('DcbSnapshotStore/Delete', encodeMessage(DeleteSnapshotsRequest, { key: KEY, toSequence: 5 }))
    const { event } = taggedEvent({ id: 'scheduled', name: 'Reminded', tags: [] })
    await send(
      'DcbEventScheduler/ScheduleEvent',
      encodeMessage(ScheduleEventRequest, { instant: dueMs, event })
    )
  },
  async check(server) {
    const all = [...Array.from({ length: EVENTS }, (_, n) => `e${n}`), 'scheduled']
    await becomes('all events', () => sourceEventIds(server, CONTEXT), all)
    await becomes('the events of a changed tag', () => sourceEventIds(server, CONTEXT, 'course=0'), [
      'e0',
      'e1',
      'e16'
    ])
    const tags = async () => {
      const [response] = await callDcb(server, CONTEXT, 'DcbEventStore/GetTags', tagsRequest(1))
      return decodeMessage(GetTagsResponse, response!).tag.map(tagText).sort()
    }
    await becomes('the tags of an event', tags, ['course=0', 'course=1', 'id=e1', 'late=yes'])
    const snapshots = async () => {
      const request = encodeMessage(ListSnapshotsRequest, { key: KEY, fromSequence: 0, toSequence: EVENTS })
      const responses = await callDcb(server, CONTEXT, 'DcbSnapshotStore/List', request)
      return responses
        .map(bytes => String(decodeMessage(ListSnapshotsResponse, bytes).snapshot!.payload))
        .sort()
    }
    await becomes('the snapshots', snapshots, ['at 10', 'at 20'])
  },
  async resume(server) {
    await becomes('an old event violates a condition', () => appendUnique(server, CONTEXT, 'e3'), 'conflict')
    await becomes('a new event is stored', () => appendUnique(server, CONTEXT, 'new'), /stored|conflict/)
    await withEvents(server, CONTEXT, client =>
      becomes('the new event is the last one', () => client.lastToken(), EVENTS + 1)
    )
  }
}

/** Appends an event on the condition that no event has this id, which makes the call idempotent. */
export function appendUnique(
  server: ServerProcess,
  context: string,
  id: string,
  tags: readonly string[] = []
): Promise<'stored' | 'conflict'> {
  const event = { id, name: 'Subscribed', tags: [`id=${id}`, ...tags], payloadBytes: 400 }
  const request = appendRequest([event], { from: 0, criteria: [{ tags: [`id=${id}`] }] })
  return callDcb(server, context, 'DcbEventStore/Append', request).then(
    () => 'stored',
    error => (/consistency condition/i.test(String(error)) ? 'conflict' : Promise.reject(error))
  )
}

/** Returns the ids of the events that have this tag, or of all events if no tag is given. */
export async function sourceEventIds(
  server: ServerProcess,
  context: string,
  tag?: string
): Promise<string[]> {
  const request = sourceRequest({ from: 0, criteria: tag === undefined ? [] : [{ tags: [tag] }] })
  return (await callDcb(server, context, 'DcbEventStore/Source', request))
    .map(bytes => decodeMessage(SourceEventsResponse, bytes).result)
    .flatMap(result => (result?.$case === 'event' ? [result.value.event!.identifier] : []))
}

export function callDcb(
  server: ServerProcess,
  context: string,
  method: string,
  request: Buffer
): Promise<Buffer[]> {
  return call(server, context, `${EVENT_API}.dcb.${method}`, request)
}
