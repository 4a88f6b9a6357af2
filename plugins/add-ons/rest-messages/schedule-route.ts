import {
  type Clients,
  ContextHeader,
  defineRoute,
  type HttpRoute,
  Protobuf,
  type RouteRequest,
  rpcs,
  Type
} from '../../../src/plugin-api.js'
import { call, encode, singleResponse } from './calls.js'
import { chunksOfEach } from './event-stream.js'
import { jsonChunks } from './json-chunks.js'

const { GetStatus, List } = rpcs.Schedules
type Scheduled = ReturnType<typeof List.response.decode>
const MODES = ['armed', 'disarmed', 'handed over']
const PREVIEW_BYTES = 160
/** The last time that a `Date` can represent. Java clients can schedule later ones. */
const TIME_MS_MAX = 8.64e15
/** Schedules have no index by entity, so a page ends once it has skipped this much, even if it is not full. */
const SEARCH_LIMITS = { events: 5000, bytes: 16 * 1024 * 1024 }
const EXAMPLE = { token: 'key:pay/17', dueMs: 1769860800000, type: 'PaymentOverdue', tags: ['order=17'] }

const Query = Type.Object({
  all: Type.Boolean({ description: 'Include the failed events, and sort by token', default: false }),
  prefix: Type.String({ description: 'Like `all`, for the keys that start with this text', default: '' }),
  tag: Type.String({ description: 'Only the events with this tag, as `key=value`', default: '' }),
  aggregate: Type.String({ description: 'Only the events of this aggregate', default: '' }),
  after: Type.String({ description: 'The `next` of the previous page', default: '' }),
  limit: Type.Integer({ description: 'Maximum number of events', minimum: 1, maximum: 1000, default: 100 })
})

/** Returns the route that lists scheduled events. Its response is a `SchedulesJson` (src/api/schedules.ts). */
export function scheduleRoute(clients: Clients): HttpRoute {
  return defineRoute({
    method: 'GET',
    path: '/internal/scheduled-events',
    operation: 'LIST_EVENTS',
    summary: 'List the scheduled events of a context, earliest first',
    headers: ContextHeader,
    query: Query,
    errors: ['AXONIQ-1302', 'AXONIQ-1900', 'AXONIQ-2100', 'AXONIQ-2311'],
    responses: {
      200: {
        description: `\`preview\` has the first ${PREVIEW_BYTES} bytes of a payload. \`next\` is empty on the last page`,
        schema: Type.Unsafe<object>({ type: 'object' }),
        example: { mode: 'armed', pending: 1, events: [{ ...EXAMPLE, preview: '{}', failure: '' }], next: '' }
      }
    },
    handle: request => ({ type: 'application/json; charset=utf-8', body: listAsJson(request, clients) })
  })
}

/** Yields nothing before the first event, so that an early error determines the HTTP status. */
async function* listAsJson(request: RouteRequest<unknown, typeof Query, unknown>, clients: Clients) {
  const { all, prefix, tag, aggregate, after, limit } = request.query
  const tokenPrefix = prefix && `key:${prefix}`
  const status = await singleResponse(call(clients, request, GetStatus, [encode(GetStatus, {})]))
  const { isDisarmedCopy, mode, pending } = GetStatus.response.decode(status)
  const opening = `{"mode":"${isDisarmedCopy ? 'disarmed' : MODES[mode]}","pending":${pending},"events":[`
  const skipped = { events: 0, bytes: 0 }
  let [count, next, hasMore] = [0, '', false]
  const toChunks = (message: Buffer) => {
    // One more event is read only to find out whether there is another page.
    hasMore =
      count === limit || skipped.events === SEARCH_LIMITS.events || skipped.bytes > SEARCH_LIMITS.bytes
    if (hasMore) return []
    const scheduled = List.response.decode(message)
    const content = contentOf(scheduled)
    next = scheduled.cursor
    if (
      (tag && !content.tags.includes(tag)) ||
      (aggregate && content.event.aggregateIdentifier !== aggregate)
    ) {
      skipped.events++
      skipped.bytes += message.length
      return []
    }
    return jsonChunks(toJson(scheduled, content), request.memory, ++count === 1 ? opening : ',')
  }
  const messages = call(clients, request, List, [encode(List, { all, tokenPrefix, after })])
  yield* chunksOfEach(messages, toChunks, () => hasMore)
  yield `${count === 0 ? opening : ''}],"next":"${hasMore ? next : ''}"}`
}

function contentOf({ content }: Scheduled) {
  const { $case, value } = content!
  // A zero byte marks a `TaggedEvent`.
  return Protobuf.readEventContent($case === 'event' ? value : Buffer.concat([Buffer.of(0), value]))
}

function toJson({ token, dueMs, failure }: Scheduled, { event, tags }: ReturnType<typeof contentOf>) {
  const { type = '', data } = event.payload ?? {}
  const preview = data?.toString('utf8', 0, PREVIEW_BYTES) ?? ''
  return { token, dueMs: Math.max(0, Math.min(dueMs, TIME_MS_MAX)), type, tags, preview, failure }
}
