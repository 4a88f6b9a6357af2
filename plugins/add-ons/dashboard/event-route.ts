import { once } from 'node:events'
import { ContextName, Type } from '../../../src/api/index.js'
import type { Reservation } from '../../../src/kernel/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'
import type { ClusterReader } from './cluster-reader.js'
import type { EventPage } from './state.js'

const COUNT_MAX = 25
/** A page is read in batches, of which the largest is one event of the default maximum size. */
const READ_BYTES = 4 * 1024 * 1024
const POSITION = { minimum: 0, maximum: Number.MAX_SAFE_INTEGER }

/** Returns the route that serves pages of events to the event browser. */
export function eventRoute(reader: Pick<ClusterReader, 'events'>): HttpRoute {
  return defineRoute({
    method: 'GET',
    path: '/internal/dashboard/events',
    operation: 'LIST_EVENTS',
    summary: 'Read consecutive events of a context, an aggregate or a tag (the latest events by default)',
    query: Type.Object({
      context: Type.Optional(ContextName),
      aggregate: Type.Optional(Type.String({ description: 'Aggregate identifier' })),
      tag: Type.Optional(Type.String({ description: 'A tag, as `key=value`', pattern: '=' })),
      related: Type.Optional(
        Type.Boolean({ description: 'Return the events that are related to the one at `from`' })
      ),
      unhandled: Type.Optional(
        Type.Boolean({
          description: 'Add the events of the tag or aggregate that streams have parked or are stuck at'
        })
      ),
      from: Type.Optional(Type.Integer({ ...POSITION, description: 'First token or sequence number' })),
      since: Type.Optional(
        Type.Integer({ ...POSITION, description: 'Earliest timestamp, in ms since the epoch' })
      ),
      count: Type.Optional(
        Type.Integer({
          description: 'If 1, the event includes its metadata and up to 2 MiB of its payload',
          minimum: 0,
          maximum: COUNT_MAX
        })
      )
    }),
    responses: {
      200: {
        description: 'The events, with Base64-encoded payloads',
        schema: Type.Unsafe<EventPage>({ type: 'object' }),
        example: { firstPosition: 0, lastPosition: -1, events: [] }
      }
    },
    errors: ['AXONIQ-1302', 'AXONIQ-1500', 'AXONIQ-2311', 'AXONIQ-6000', 'AXONIQ-9000'],
    handle: async ({
      context,
      rights,
      memory,
      signal,
      query: { aggregate, tag, related, unhandled, from, since, count = COUNT_MAX }
    }) => {
      const request = {
        context,
        aggregate: aggregate || undefined,
        tag,
        related,
        unhandled: unhandled && Boolean(tag || aggregate) && rights.may(context, 'LIST_PERSISTENT_STREAMS'),
        from,
        sinceMs: since,
        count
      }
      // Encoded under the loan, because the server can charge a response that waits for its turn only if it knows its size.
      const read = async () => JSON.stringify(await reader.events(request, rights))
      return {
        headers: { 'Cache-Control': 'no-store' },
        type: 'application/json; charset=utf-8',
        body: await whileBorrowing(memory, signal, read)
      }
    }
  })
}

/** Runs a read once its memory is available, so that thousands of requests do not all hold an event at once. */
async function whileBorrowing<T>(
  memory: Reservation,
  signal: AbortSignal,
  read: () => Promise<T>
): Promise<T> {
  const granted = new EventTarget()
  const loan = memory.borrow(READ_BYTES, () => granted.dispatchEvent(new Event('granted')))
  try {
    if (!loan.isGranted) await once(granted, 'granted', { signal })
    return await read()
  } finally {
    loan.repay()
  }
}
