import {
  type Clients,
  type Clock,
  defineRoute,
  type HttpRoute,
  type Infer,
  Protobuf,
  type Reservation,
  type RouteRequest,
  rpcs,
  Type
} from '../../../src/plugin-api.js'
import { call, encode } from './calls.js'
import { chunksOfEach, describeSse, formatSse, formatSseError, jsonSse, sseResponse } from './event-stream.js'

/** The protobuf tag of `QueryEventsResponse.row`, and the field numbers of `RowResponse` (event.proto). */
const ROW_TAG = 18
const FIELDS = { id: 1, sort: 2, values: 3 }
const DONE = formatSse('Done', 'done')
const INCOMPLETE =
  'The search ended before it had read all events. Either it timed out (axoniq.axonserver.query.timeout), or the node stopped serving the context. Narrow the query, for example with "last hour"'

const SearchQuery = Type.Object({
  query: Type.Optional(
    Type.String({
      description: 'Pipeline stages separated by `|`. If empty, returns the latest events.',
      examples: ['groupby(payloadType, count())']
    })
  ),
  context: Type.String({ description: 'Context name', default: 'default' }),
  clientToken: Type.Optional(
    Type.String({
      description:
        'Any string. If the caller reuses a token, the earlier search with that token is cancelled.'
    })
  ),
  timewindow: Type.String({
    description: 'A time window to append to the query, such as `last hour`. Use `custom` for no window.',
    default: 'custom'
  }),
  liveupdates: Type.Boolean({
    description: 'Continue with new events until `axoniq.axonserver.query.timeout` expires',
    default: false
  }),
  forceleader: Type.Boolean({ description: "Run the search on the context's leader", default: false }),
  querySnapshots: Type.Boolean({ description: 'Search snapshots instead of events', default: false })
})

/** Returns the search route. It reports search errors as events, because an `EventSource` cannot read the body of an error response. */
export function searchRoute(clients: Clients, clock: Clock): HttpRoute {
  const running = new Map<string, AbortController>()

  async function* search(request: RouteRequest<unknown, typeof SearchQuery>): AsyncGenerator<string> {
    const { clientToken } = request.query
    const message = encodeSearch(request.query)
    const key = JSON.stringify([request.rights.identity.id, clientToken])
    const replaced = new AbortController()
    running.get(key)?.abort()
    if (clientToken) running.set(key, replaced)
    const signal = AbortSignal.any([request.signal, replaced.signal])
    try {
      let isComplete = false
      const responses = call(clients, { ...request, signal }, rpcs.EventStore.QueryEvents, [message])
      for await (const chunk of chunksOfEach(responses, response =>
        toServerEvent(response, request.memory)
      )) {
        isComplete ||= chunk === DONE
        yield chunk
      }
      if (!isComplete && !signal.aborted) yield formatSse(INCOMPLETE, 'error')
    } catch (error) {
      yield formatSseError(error)
    } finally {
      if (running.get(key) === replaced) running.delete(key)
    }
  }

  return defineRoute({
    method: 'GET',
    path: '/v1/search',
    operation: 'SEARCH_EVENTS',
    group: 'Events',
    summary: 'Search events or snapshots',
    details: 'See docs/reference/search-language.md for the query language.',
    query: SearchQuery,
    responses: {
      200: describeSse(
        '`metadata` lists the columns. A `row` replaces the row with the same `idValues`, or removes it if `deleted` is set. `done` follows the last stored event.',
        formatSse('["payloadType","count"]', 'metadata') +
          formatSse(
            '{"idValues":["Paid"],"sortValues":["Paid"],"value":{"payloadType":"Paid","count":3}}',
            'row'
          ) +
          DONE
      )
    },
    handle: request => sseResponse(search(request), clock)
  })
}

function encodeSearch(parameters: Infer<typeof SearchQuery>): Buffer {
  const stages = [parameters.query ?? '', parameters.timewindow.replace(/^custom$/i, '')]
  return encode(rpcs.EventStore.QueryEvents, {
    query: stages.filter(stage => stage.trim() !== '').join(' | '),
    // Backpressure from the HTTP connection replaces permits.
    numberOfPermits: Number.MAX_SAFE_INTEGER,
    liveEvents: parameters.liveupdates,
    forceReadFromLeader: parameters.forceleader,
    querySnapshots: parameters.querySnapshots,
    contextName: ''
  })
}

function toServerEvent(response: Buffer, memory: Reservation): Iterable<string> {
  const fields = new Protobuf.LastFields(response)
  if (!fields.has(ROW_TAG)) {
    const { data } = rpcs.EventStore.QueryEvents.response.decode(response)
    return data?.$case === 'columns' ? jsonSse(data.value.column, memory, 'event:metadata\n') : [DONE]
  }
  const { readTypedList, readTypedMap } = Protobuf
  const row = fields.message(ROW_TAG)
  const values = readTypedMap(row, FIELDS.values)
  const content =
    values.size === 0
      ? { deleted: true }
      : { sortValues: readTypedList(row, FIELDS.sort), value: Object.fromEntries(values) }
  return jsonSse({ idValues: readTypedList(row, FIELDS.id), ...content }, memory, 'event:row\n')
}
