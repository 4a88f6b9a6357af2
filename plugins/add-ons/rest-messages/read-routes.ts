import {
  type Clients,
  type Clock,
  ContextHeader,
  defineRoute,
  type HttpRoute,
  Protobuf,
  type RouteRequest,
  rpcs,
  Type
} from '../../../src/plugin-api.js'
import { call, encode, REST_CLIENT } from './calls.js'
import { chunksOfEach, describeSse, formatSse, jsonSse, sseResponse } from './event-stream.js'
import { clampInteger, eventJson } from './message-json.js'
import { EXAMPLE_EVENT } from './schemas.js'

const END = ':End of stream\n\n'
const TIMER_MS_MAX = 2 ** 31 - 1
/** Protobuf tags of `EventWithToken` in event.proto. */
const WithTokenTag = { token: 8, event: 18 } as const

const READ = {
  method: 'GET',
  group: 'Events',
  headers: ContextHeader,
  responses: {
    200: describeSse(
      'One `data` event per event or snapshot. The stream of an aggregate ends with the comment `End of stream`.',
      formatSse(JSON.stringify(EXAMPLE_EVENT)) + END
    )
  },
  errors: ['AXONIQ-1302', 'AXONIQ-2100', 'AXONIQ-9000']
} as const

const EventsQuery = Type.Object({
  aggregateId: Type.Optional(
    Type.String({ description: 'Read only this aggregate', examples: ['order-17'] })
  ),
  initialSequence: Type.Integer({ description: 'With `aggregateId`: the first sequence number', default: 0 }),
  allowSnapshots: Type.Boolean({
    description: 'With `aggregateId`: start from the latest snapshot',
    default: true
  }),
  trackingToken: Type.Integer({
    description: 'Without `aggregateId`: the first token. The `Last-Event-ID` header overrides it.',
    default: 0
  }),
  timeout: Type.Integer({
    description: 'Without `aggregateId`: seconds until the stream ends',
    default: 3600
  }),
  maxEvents: Type.Integer({ description: 'Without `aggregateId`: maximum number of events', default: 10_000 })
})

const SnapshotsQuery = Type.Object({
  aggregateId: Type.String({ description: 'Aggregate identifier', minLength: 1, examples: ['order-17'] }),
  initialSequence: Type.Integer({ description: 'Lowest sequence number, inclusive', default: 0 }),
  maxSequence: Type.Integer({
    description: 'Highest sequence number, inclusive; -1 for no limit',
    default: -1
  })
})

type EventsRequest = RouteRequest<unknown, typeof EventsQuery>

/** Returns the routes that read events and snapshots. */
export function readRoutes(clients: Clients, clock: Clock): HttpRoute[] {
  return [
    defineRoute({
      ...READ,
      path: '/v1/events',
      operation: 'LIST_EVENTS',
      summary: 'Read the events of an aggregate, or follow all events',
      details:
        'Without `aggregateId`, the stream stays open for new events, and the `id` of each event is the `trackingToken` to resume from.',
      query: EventsQuery,
      handle: request =>
        sseResponse(
          request.query.aggregateId ? aggregateEvents(request, clients) : allEvents(request, clients, clock),
          clock
        )
    }),
    defineRoute({
      ...READ,
      path: '/v1/snapshots',
      operation: 'LIST_SNAPSHOTS',
      summary: 'Read the snapshots of an aggregate, newest first',
      query: SnapshotsQuery,
      handle: request => sseResponse(snapshots(request, clients), clock)
    })
  ]
}

async function* aggregateEvents(request: EventsRequest, clients: Clients): AsyncGenerator<string> {
  const { aggregateId = '', initialSequence, allowSnapshots } = request.query
  const message = encode(rpcs.EventStore.ListAggregateEvents, {
    aggregateId,
    initialSequence: clampInteger(initialSequence),
    allowSnapshots,
    maxSequence: 0,
    minToken: 0
  })
  yield* chunksOfEach(call(clients, request, rpcs.EventStore.ListAggregateEvents, [message]), event =>
    jsonSse(eventJson(event), request.memory)
  )
  if (!request.signal.aborted) yield END
}

async function* snapshots(
  request: RouteRequest<unknown, typeof SnapshotsQuery>,
  clients: Clients
): AsyncGenerator<string> {
  const { query } = request
  const maxSequence = query.maxSequence < 0 ? Number.MAX_SAFE_INTEGER : clampInteger(query.maxSequence)
  const message = encode(rpcs.EventStore.ListAggregateSnapshots, {
    aggregateId: query.aggregateId,
    initialSequence: clampInteger(query.initialSequence),
    maxSequence,
    maxResults: 0
  })
  yield* chunksOfEach(call(clients, request, rpcs.EventStore.ListAggregateSnapshots, [message]), snapshot =>
    // The gRPC method treats a `maxSequence` of 0 as no limit.
    Protobuf.readEventContent(snapshot).event.aggregateSequenceNumber <= maxSequence
      ? jsonSse(eventJson(snapshot), request.memory)
      : []
  )
  if (!request.signal.aborted) yield END
}

async function* allEvents(request: EventsRequest, clients: Clients, clock: Clock): AsyncGenerator<string> {
  const { query, headers } = request
  const lastEventId = String(headers['last-event-id'])
  const eventsMax = clampInteger(query.maxEvents)
  if (eventsMax <= 0) return
  const message = encode(rpcs.EventStore.ListEvents, {
    ...REST_CLIENT,
    trackingToken: /^\d{1,15}$/.test(lastEventId) ? Number(lastEventId) : clampInteger(query.trackingToken),
    numberOfPermits: eventsMax,
    processor: '',
    blacklist: [],
    forceReadFromLeader: false
  })
  const timeout = new AbortController()
  const timer = clock.after(Math.max(0, Math.min(TIMER_MS_MAX, 1000 * query.timeout)), () => timeout.abort())
  const caller = { ...request, signal: AbortSignal.any([request.signal, timeout.signal]) }
  const toChunks = (response: Buffer) => {
    const fields = new Protobuf.LastFields(response)
    const id = `id:${fields.int64(WithTokenTag.token) + 1}\n`
    return jsonSse(eventJson(fields.message(WithTokenTag.event)), request.memory, id)
  }
  try {
    yield* chunksOfEach(
      call(clients, caller, rpcs.EventStore.ListEvents, [message]),
      toChunks,
      count => count >= eventsMax
    )
  } finally {
    timer.cancel()
  }
}
