import {
  type Clients,
  type Clock,
  ContextHeader,
  defineRoute,
  type HttpRoute,
  Protobuf,
  type RouteRequest,
  rpcs,
  type Scheduler,
  Type
} from '../../../src/plugin-api.js'
import { KEYED_APPEND } from './append-routes.js'
import { call, encode, singleResponse } from './calls.js'
import {
  CriteriaJson,
  checkExpandedSize,
  DcbEventJson,
  findPayloadSources,
  isJsonType,
  labelsJson,
  sequencedEventJson,
  sequenceOf,
  TaggedEventJson,
  toCriteria,
  toTaggedEvent
} from './dcb-json.js'
import { chunksOfEach } from './event-stream.js'
import { appendWithKey, idempotencyKeyOf } from './idempotency.js'
import { jsonChunks } from './json-chunks.js'
import { clampInteger } from './message-json.js'

const { Append, GetTags, Source } = rpcs.DcbEventStore
/** Protobuf tags of `SourceEventsResponse` in dcb.proto. */
const SourceTag = { event: 10, marker: 16 } as const
const GROUP = 'DCB events'

const EXAMPLE_EVENT = {
  id: '0b9f1c1e-6a53-4c0e-9d0c-2f1f6a1f7c11',
  name: 'com.acme.CourseCreated',
  version: '1',
  dateTime: '2026-01-31T12:00:00.000Z',
  payloadContentType: 'application/json',
  payload: { seats: 20 }
}
const EXAMPLE_LABELS = { course: '17' }

const AppendBody = Type.Object(
  {
    events: Type.Array(TaggedEventJson, { minItems: 1 }),
    condition: Type.Optional(
      Type.Object(
        { consistencyMarker: Type.Int64({ minimum: 0 }), criteria: CriteriaJson },
        { description: 'The append fails if an event at or after the marker matches the criteria' }
      )
    )
  },
  {
    description: 'One transaction: either all events are stored, or none',
    examples: [{ events: [{ event: EXAMPLE_EVENT, labels: EXAMPLE_LABELS }] }]
  }
)

const SourceQuery = Type.Object({
  payloadContentType: Type.String({
    description:
      'With `application/json`, JSON payloads of up to 256 KiB are returned as JSON. All other payloads are returned in Base64.',
    default: 'application/octet-stream',
    examples: ['application/json']
  }),
  fromSequence: Type.Integer({ description: 'The first position to read', minimum: 0, default: 0 }),
  labels: Type.Boolean({
    description: 'Whether to return the labels of each event, which takes one more read per event',
    default: true
  })
})

type SourceRequest = RouteRequest<unknown, typeof SourceQuery, typeof CriteriaJson>

/** Returns the routes that append and read the events of a DCB context. */
export function dcbRoutes(clients: Clients, clock: Clock, scheduler: Scheduler): HttpRoute[] {
  return [
    defineRoute({
      ...KEYED_APPEND,
      group: GROUP,
      path: '/v2/dcbEvents',
      operation: 'APPEND_EVENT',
      summary: 'Append events with labels, optionally under a condition',
      body: AppendBody,
      responses: {
        200: {
          description: 'The events were stored durably. The marker is the position after the last one',
          schema: Type.Object({ firstSequence: Type.Int64(), consistencyMarker: Type.Int64() }),
          example: { firstSequence: 41, consistencyMarker: 42 }
        }
      },
      async handle(request) {
        const messages = await encodeAppend(request, clock, scheduler)
        const key = idempotencyKeyOf(request)
        if (key !== undefined) {
          const { firstToken, count, headers } = await appendWithKey(clients, request, key, messages)
          return { headers, json: { firstSequence: firstToken, consistencyMarker: firstToken + count } }
        }
        const response = await singleResponse(call(clients, request, Append, messages))
        const { sequenceOfTheFirstEvent, consistencyMarker } = Append.response.decode(response)
        return { json: { firstSequence: sequenceOfTheFirstEvent, consistencyMarker } }
      }
    }),
    defineRoute({
      method: 'POST',
      group: GROUP,
      path: '/v2/dcbEvents/source',
      operation: 'LIST_EVENTS',
      audit: false,
      summary: 'Read the events that match criteria',
      details:
        'If the read fails after the response has begun, the connection is closed, and the JSON is incomplete.',
      headers: ContextHeader,
      query: SourceQuery,
      body: CriteriaJson,
      errors: ['AXONIQ-1302', 'AXONIQ-1900', 'AXONIQ-2002', 'AXONIQ-2100', 'AXONIQ-2311', 'AXONIQ-9000'],
      responses: {
        200: {
          description:
            'The events in order, and the marker for the condition of an append that depends on them',
          schema: Type.Object({
            events: Type.Array(Type.Object({ ...DcbEventJson.properties, sequence: Type.Int64() })),
            consistencyMarker: Type.Int64()
          }),
          example: {
            events: [{ ...EXAMPLE_EVENT, sequence: 41, metadata: {}, labels: EXAMPLE_LABELS }],
            consistencyMarker: 42
          }
        }
      },
      handle(request) {
        checkExpandedSize(request.body)
        return { type: 'application/json; charset=utf-8', body: sourceAsJson(request, clients) }
      }
    })
  ]
}

/** Encodes one message per event, because the limit on a message is lower than the limit on a transaction. */
async function encodeAppend(
  { body: { events, condition }, text, memory }: RouteRequest<unknown, unknown, typeof AppendBody>,
  clock: Clock,
  scheduler: Scheduler
): Promise<Buffer[]> {
  checkExpandedSize([...events, ...events.map(({ event }) => event), ...(condition?.criteria ?? [])])
  const sources = findPayloadSources(text)
  const encodedCondition = condition && {
    consistencyMarker: clampInteger(condition.consistencyMarker),
    criterion: toCriteria(condition.criteria)
  }
  const messages: Buffer[] = []
  await scheduler.forEach(memory.owner, events.entries(), ([index, json]) => {
    const event = toTaggedEvent(json, { index, payloadSource: sources[index], nowMs: clock.now() })
    messages.push(encode(Append, { condition: index === 0 ? encodedCondition : undefined, event: [event] }))
  })
  return messages
}

/** Yields nothing before the first response of the call, so that an early error determines the HTTP status. */
function sourceAsJson(request: SourceRequest, clients: Clients): AsyncGenerator<string> {
  const { query, context, rights, memory } = request
  const wantsLabels = query.labels && rights.may(context, 'GET_TAGS')
  // A client lives as long as the request, so all events share one.
  const client = clients.for(request)
  const readLabels = async (sequence: number) =>
    labelsJson(await singleResponse(client.call(GetTags.path, [encode(GetTags, { sequence })])))
  let isFirst = true

  async function* toChunks(response: Buffer): AsyncGenerator<string> {
    const fields = new Protobuf.LastFields(response)
    const opening = isFirst ? '{"events":[' : ''
    isFirst = false
    if (!fields.has(SourceTag.event)) {
      yield `${opening}],"consistencyMarker":${fields.int64(SourceTag.marker)}}`
      return
    }
    const event = fields.message(SourceTag.event)
    const labels = wantsLabels ? await readLabels(sequenceOf(event)) : undefined
    yield* jsonChunks(
      sequencedEventJson(event, labels, isJsonType(query.payloadContentType)),
      memory,
      opening || ','
    )
  }

  const selection = { fromSequence: clampInteger(query.fromSequence), criterion: toCriteria(request.body) }
  return chunksOfEach(call(clients, request, Source, [encode(Source, selection)]), toChunks)
}
