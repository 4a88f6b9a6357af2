import {
  type Clients,
  type Clock,
  ContextHeader,
  defineRoute,
  type HttpRoute,
  Protobuf,
  rpcs,
  type Scheduler,
  Type
} from '../../../src/plugin-api.js'
import { call, singleResponse } from './calls.js'
import { appendWithKey, idempotencyKeyOf, KeyedHeaders } from './idempotency.js'
import { encodeEvent, type LosslessMessage, parseLossless } from './message-json.js'
import { EventJson, EXAMPLE_EVENT } from './schemas.js'

/** Field number of `KeyedAppendRequest.event`. */
const KEYED_EVENT_FIELD = 3

const APPEND = {
  method: 'POST',
  group: 'Events',
  headers: ContextHeader,
  responses: { 200: { description: 'The data was stored durably' } },
  errors: [
    'AXONIQ-1302',
    'AXONIQ-1900',
    'AXONIQ-2000',
    'AXONIQ-2001',
    'AXONIQ-2002',
    'AXONIQ-2100',
    'AXONIQ-6100',
    'AXONIQ-6101',
    'AXONIQ-9100',
    'AXONIQ-10003'
  ]
} as const

export const KEYED_APPEND = {
  ...APPEND,
  headers: KeyedHeaders,
  errors: [...APPEND.errors, 'AXONIQ-2010', 'AXONIQ-2011', 'AXONIQ-2311']
} as const

/** Returns the routes that append events and snapshots. */
export function appendRoutes(clients: Clients, clock: Clock, scheduler: Scheduler): HttpRoute[] {
  const snapshotRoute = (path: string, summary: string) =>
    defineRoute({
      ...APPEND,
      path,
      operation: 'APPEND_SNAPSHOT',
      summary,
      body: Type.Object(EventJson.properties, {
        description: 'The state of an aggregate after the event with this sequence number',
        examples: [EXAMPLE_EVENT]
      }),
      async handle(request) {
        const snapshot = encodeEvent(request.body, parseLossless(request.text), clock.now())
        await singleResponse(call(clients, request, rpcs.EventStore.AppendSnapshot, [snapshot]))
        return {}
      }
    })
  return [
    defineRoute({
      ...KEYED_APPEND,
      path: '/v1/events',
      operation: 'APPEND_EVENT',
      summary: 'Append events',
      body: Type.Object(
        { messages: Type.Array(EventJson, { minItems: 1 }) },
        {
          description: 'One transaction: either all events are stored, or none',
          examples: [{ messages: [EXAMPLE_EVENT] }]
        }
      ),
      async handle(request) {
        const exact = parseLossless<{ messages: LosslessMessage[] }>(request.text)
        const key = idempotencyKeyOf(request)
        const events: Buffer[] = []
        await scheduler.forEach(request.memory.owner, request.body.messages.entries(), ([i, json]) => {
          const event = encodeEvent(json, () => exact().messages[i]!, clock.now())
          events.push(key === undefined ? event : Protobuf.wrapMessage(KEYED_EVENT_FIELD, event))
        })
        if (key !== undefined)
          return { headers: (await appendWithKey(clients, request, key, events)).headers }
        await singleResponse(call(clients, request, rpcs.EventStore.AppendEvent, events))
        return {}
      }
    }),
    snapshotRoute('/v1/snapshots', 'Store a snapshot'),
    snapshotRoute('/v1/snapshot', 'Store a snapshot (legacy path for /v1/snapshots)')
  ]
}
