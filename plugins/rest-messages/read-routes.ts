import type { Clock } from '../../src/kernel/index.js'
import {
  EventWithToken,
  GetAggregateEventsRequest,
  GetAggregateSnapshotsRequest,
  GetEventsRequest
} from '../../src/wire/generated/event.js'
import type { LocalCalls } from '../../src/wire/grpc/index.js'
import {
  decodeMessage,
  embeddedMessage,
  encodeMessage,
  type HttpRequest,
  type HttpRoute,
  type RouteDescription,
  scanEvent
} from '../../src/wire/index.js'
import { CONTEXT_HEADER, EXAMPLE_EVENT, parameter, streamed } from './descriptions.js'
import { eventStream, serverEvent } from './event-stream.js'
import { Fields } from './fields.js'
import { eventJson } from './message-json.js'
import { CLIENT, METHODS } from './methods.js'

const END = ':End of stream\n\n'
const DEFAULTS = { timeoutSeconds: 3600, maxEvents: 10_000 }
const TIMER_MS_MAX = 2 ** 31 - 1
/** event.proto, `EventWithToken.event` */
const EVENT_FIELD = 2

const READING: Omit<RouteDescription, 'summary'> = {
  group: 'Events',
  answers: {
    200: streamed(
      'Each one as `data`. Those of an aggregate end with the comment `End of stream`.',
      serverEvent(JSON.stringify(EXAMPLE_EVENT)) + END
    )
  },
  errors: ['AXONIQ-1302', 'AXONIQ-2100', 'AXONIQ-9000']
}

const EVENTS: RouteDescription = {
  ...READING,
  summary: 'Read the events of an aggregate, or follow all events',
  details:
    'Without `aggregateId` the stream stays open for new events, and the `id` of each is the `trackingToken` with which to continue.',
  parameters: [
    CONTEXT_HEADER,
    { ...parameter('aggregateId', '', 'Read only this aggregate.'), example: 'order-17' },
    parameter('initialSequence', 0, 'With `aggregateId`: the first sequence number.'),
    parameter('allowSnapshots', true, 'With `aggregateId`: begin with the newest snapshot.'),
    parameter(
      'trackingToken',
      0,
      'Without `aggregateId`: the first token. The header `Last-Event-ID` replaces it.'
    ),
    parameter('timeout', DEFAULTS.timeoutSeconds, 'Without `aggregateId`: seconds until the stream ends.'),
    parameter('maxEvents', DEFAULTS.maxEvents, 'Without `aggregateId`: the stream ends after so many events.')
  ]
}

const SNAPSHOTS: RouteDescription = {
  ...READING,
  summary: 'Read the snapshots of an aggregate, the newest first',
  parameters: [
    CONTEXT_HEADER,
    { ...parameter('aggregateId', '', 'The aggregate.'), required: true, example: 'order-17' },
    parameter('initialSequence', 0, 'The lowest sequence number.'),
    parameter('maxSequence', -1, 'The highest sequence number; -1: no limit.')
  ]
}

/** `GET /v1/events` and `GET /v1/snapshots` */
export function readRoutes(calls: LocalCalls, clock: Clock): HttpRoute[] {
  return [
    {
      method: 'GET',
      path: '/v1/events',
      operation: 'LIST_EVENTS',
      description: EVENTS,
      handle: request =>
        eventStream(
          request.query.get('aggregateId')
            ? aggregateEvents(request, calls)
            : allEvents(request, calls, clock),
          clock
        )
    },
    {
      method: 'GET',
      path: '/v1/snapshots',
      operation: 'LIST_SNAPSHOTS',
      description: SNAPSHOTS,
      handle: request => eventStream(snapshots(request, calls), clock)
    }
  ]
}

async function* aggregateEvents(request: HttpRequest, calls: LocalCalls): AsyncGenerator<string> {
  const given = Fields.ofQuery(request)
  const message = encodeMessage(GetAggregateEventsRequest, {
    aggregateId: given.text('aggregateId'),
    initialSequence: given.integer('initialSequence', 0),
    allowSnapshots: given.flag('allowSnapshots', true),
    maxSequence: 0,
    minToken: 0
  })
  for await (const event of calls.call(METHODS.listAggregateEvents, [message], request))
    yield serverEvent(eventJson(event))
  if (!request.signal.aborted) yield END
}

async function* snapshots(request: HttpRequest, calls: LocalCalls): AsyncGenerator<string> {
  const given = Fields.ofQuery(request)
  const highest = given.integer('maxSequence', -1)
  const maxSequence = highest < 0 ? Number.MAX_SAFE_INTEGER : highest
  const message = encodeMessage(GetAggregateSnapshotsRequest, {
    aggregateId: given.requiredText('aggregateId'),
    initialSequence: given.integer('initialSequence', 0),
    maxSequence,
    maxResults: 0
  })
  for await (const snapshot of calls.call(METHODS.listAggregateSnapshots, [message], request)) {
    // For the gRPC method 0 means no limit.
    if (scanEvent(snapshot).sequenceNumber <= maxSequence) yield serverEvent(eventJson(snapshot))
  }
  if (!request.signal.aborted) yield END
}

async function* allEvents(request: HttpRequest, calls: LocalCalls, clock: Clock): AsyncGenerator<string> {
  const given = Fields.ofQuery(request)
  const resumed = String(request.headers['last-event-id'])
  const trackingToken = /^\d{1,15}$/.test(resumed) ? Number(resumed) : given.integer('trackingToken', 0)
  const timeoutMs = Math.max(
    0,
    Math.min(TIMER_MS_MAX, 1000 * given.integer('timeout', DEFAULTS.timeoutSeconds))
  )
  let left = given.integer('maxEvents', DEFAULTS.maxEvents)
  if (left <= 0) return
  const message = encodeMessage(GetEventsRequest, {
    ...CLIENT,
    trackingToken,
    numberOfPermits: left,
    processor: '',
    blacklist: [],
    forceReadFromLeader: false
  })
  const late = new AbortController()
  const timer = clock.after(timeoutMs, () => late.abort())
  const caller = { ...request, signal: AbortSignal.any([request.signal, late.signal]) }
  try {
    for await (const answer of calls.call(METHODS.listEvents, [message], caller)) {
      const event = embeddedMessage(answer, EVENT_FIELD) ?? Buffer.alloc(0)
      yield `id:${decodeMessage(EventWithToken, answer).token + 1}\n${serverEvent(eventJson(event))}`
      if (--left === 0) return
    }
  } finally {
    timer.cancel()
  }
}
