import { BadRequest, type HttpRoute } from '../../src/wire/index.js'
import type { ClusterReader } from './cluster-reader.js'

const COUNT_MAX = 25
const POSITION = { type: 'integer', minimum: 0, maximum: Number.MAX_SAFE_INTEGER }

/** Serves pages of events to the event browser. */
export function eventRoute(reader: Pick<ClusterReader, 'events'>): HttpRoute {
  return {
    method: 'GET',
    path: '/internal/dashboard/events',
    operation: 'LIST_EVENTS',
    description: {
      summary: 'Consecutive events of a context or an aggregate, by default the newest',
      parameters: [
        {
          name: 'context',
          in: 'query',
          description: 'Name of the context.',
          schema: { type: 'string' },
          example: 'default'
        },
        {
          name: 'aggregate',
          in: 'query',
          description: 'Identifier of an aggregate.',
          schema: { type: 'string' }
        },
        { name: 'from', in: 'query', description: 'First token or sequence number.', schema: POSITION },
        { name: 'since', in: 'query', description: 'First time, in ms since the epoch.', schema: POSITION },
        {
          name: 'count',
          in: 'query',
          description: 'With 1, the event has its metadata and up to 2 MiB of its payload.',
          schema: { type: 'integer', minimum: 0, maximum: COUNT_MAX }
        }
      ],
      answers: {
        200: {
          description: 'The events, with payloads in Base64.',
          schema: { type: 'object' },
          example: { firstPosition: 0, lastPosition: -1, events: [] }
        }
      },
      errors: ['AXONIQ-1302', 'AXONIQ-1500', 'AXONIQ-6000', 'AXONIQ-9000']
    },
    handle: async ({ context, query }) => ({
      headers: { 'Cache-Control': 'no-store' },
      json: await reader.events({
        context,
        aggregate: query.get('aggregate') || undefined,
        from: wholeNumber(query, 'from'),
        sinceMs: wholeNumber(query, 'since'),
        count: wholeNumber(query, 'count', COUNT_MAX) ?? COUNT_MAX
      })
    })
  }
}

function wholeNumber(
  query: URLSearchParams,
  name: string,
  max = Number.MAX_SAFE_INTEGER
): number | undefined {
  const text = query.get(name)
  if (!text) return undefined
  if (/^\d+$/.test(text) && Number(text) <= max) return Number(text)
  throw new BadRequest(`'${name}' must be a whole number from 0 to ${max}, not "${text}"`)
}
