import type { Clock } from '../../src/kernel/index.js'
import { QueryEventsRequest, QueryEventsResponse } from '../../src/wire/generated/event.js'
import type { LocalCalls } from '../../src/wire/grpc/index.js'
import {
  decodeMessage,
  embeddedMessage,
  encodeMessage,
  type HttpRequest,
  type HttpRoute,
  type RouteDescription,
  readTypedList,
  readTypedMap
} from '../../src/wire/index.js'
import { parameter, streamed } from './descriptions.js'
import { errorEvent, eventStream, serverEvent } from './event-stream.js'
import { exactJson } from './exact-json.js'
import { Fields } from './fields.js'
import { METHODS } from './methods.js'

/** event.proto: `QueryEventsResponse.row`, and the fields of `RowResponse`. */
const FIELDS = { row: 2, id: 1, sort: 2, values: 3 }
const DONE = serverEvent('Done', 'done')
const INCOMPLETE =
  'The search has ended before it had read all events: its time is up (axoniq.axonserver.query.timeout), or its node has stopped serving. Narrow it, for example with "last hour"'

const DESCRIPTION: RouteDescription = {
  summary: 'Search events or snapshots',
  details: 'The query language is described in docs/search.md.',
  group: 'Events',
  parameters: [
    {
      ...parameter('query', '', 'Stages joined by `|`. Empty: the newest events.'),
      example: 'groupby(payloadType, count())'
    },
    parameter('context', 'default', 'The context.'),
    parameter(
      'clientToken',
      '',
      'Any text. A new search of the same caller with the same text ends the one before.'
    ),
    parameter('timewindow', 'custom', 'A last stage, such as `last hour`; `custom`: none.'),
    parameter('liveupdates', false, 'Go on with new events, until `axoniq.axonserver.query.timeout`.'),
    parameter('forceleader', false, 'Search on the leader of the context.'),
    parameter('querySnapshots', false, 'Search snapshots instead of events.')
  ],
  answers: {
    200: streamed(
      '`metadata` names the columns. A `row` replaces the one with the same `idValues`, or removes it if it has `deleted`. `done` follows the last stored event.',
      serverEvent('["payloadType","count"]', 'metadata') +
        serverEvent(
          '{"idValues":["Paid"],"sortValues":["Paid"],"value":{"payloadType":"Paid","count":3}}',
          'row'
        ) +
        DONE
    )
  }
}

/** `GET /v1/search`. Errors of the search are events, because an `EventSource` cannot read the body of another status. */
export function searchRoute(calls: LocalCalls, clock: Clock): HttpRoute {
  const running = new Map<string, AbortController>()

  async function* search(request: HttpRequest, message: Buffer): AsyncGenerator<string> {
    const clientToken = request.query.get('clientToken')
    const key = JSON.stringify([request.rights.identity.id, clientToken])
    const replaced = new AbortController()
    running.get(key)?.abort()
    if (clientToken) running.set(key, replaced)
    const signal = AbortSignal.any([request.signal, replaced.signal])
    try {
      let isComplete = false
      for await (const answer of calls.call(METHODS.queryEvents, [message], { ...request, signal })) {
        const event = eventOf(answer)
        isComplete ||= event === DONE
        yield event
      }
      if (!isComplete && !signal.aborted) yield serverEvent(INCOMPLETE, 'error')
    } catch (error) {
      yield errorEvent(error)
    } finally {
      if (running.get(key) === replaced) running.delete(key)
    }
  }

  return {
    method: 'GET',
    path: '/v1/search',
    operation: 'SEARCH_EVENTS',
    description: DESCRIPTION,
    handle: request => eventStream(search(request, searchRequest(Fields.ofQuery(request))), clock)
  }
}

function searchRequest(given: Fields): Buffer {
  const stages = [given.text('query'), given.text('timewindow').replace(/^custom$/i, '')]
  return encodeMessage(QueryEventsRequest, {
    query: stages.filter(stage => stage.trim() !== '').join(' | '),
    // The connection holds the search back instead.
    numberOfPermits: Number.MAX_SAFE_INTEGER,
    liveEvents: given.flag('liveupdates'),
    forceReadFromLeader: given.flag('forceleader'),
    querySnapshots: given.flag('querySnapshots'),
    contextName: ''
  })
}

function eventOf(answer: Buffer): string {
  const row = embeddedMessage(answer, FIELDS.row)
  if (row === undefined) {
    const { data } = decodeMessage(QueryEventsResponse, answer)
    return data?.$case === 'columns' ? serverEvent(JSON.stringify(data.value.column), 'metadata') : DONE
  }
  const values = readTypedMap(row, FIELDS.values)
  const content =
    values.size === 0
      ? { deleted: true }
      : { sortValues: readTypedList(row, FIELDS.sort), value: Object.fromEntries(values) }
  return serverEvent(exactJson({ idValues: readTypedList(row, FIELDS.id), ...content }), 'row')
}
