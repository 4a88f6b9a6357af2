import { ContextName, Type } from '../../../src/api/index.js'
import { parseList } from '../../../src/kernel/index.js'
import { eventNamesFor, type Messaging } from '../../../src/messaging/index.js'
import { defineRoute, type HttpRoute } from '../../../src/wire/index.js'

/** Returns the route with which scripts and tests wait for a projection. */
export function waitRoute({ waits, served }: Messaging): HttpRoute {
  return defineRoute({
    method: 'GET',
    path: '/internal/processors/:processor/wait',
    operation: 'GET_EVENT_PROCESSORS',
    summary: 'Wait until an event processor or a persistent stream has caught up',
    params: Type.Object({
      processor: Type.String({
        description: 'Processor name or stream ID. With a `*`, all that match',
        examples: ['orders']
      })
    }),
    query: Type.Object({
      context: Type.Optional(ContextName),
      kind: Type.StringEnum(['processor', 'stream'], {
        description: 'What to wait for',
        default: 'processor'
      }),
      position: Type.Optional(
        Type.Int64({
          description: 'Wait for the events before this position, instead of all acknowledged ones',
          minimum: 0
        })
      ),
      events: Type.Optional(
        Type.String({
          description:
            'The event names that an Axon Framework 5 processor handles, separated by commas. Default: those of its rule'
        })
      ),
      timeoutMs: Type.Integer({
        description: 'How long to wait',
        minimum: 1,
        maximum: 3_600_000,
        default: 30_000,
        examples: [100]
      })
    }),
    responses: {
      200: {
        description: 'It has handled all events before this position',
        schema: Type.Object({ position: Type.Int64({ examples: [1200] }) })
      }
    },
    errors: ['AXONIQ-1302', 'AXONIQ-1900', 'AXONIQ-5006'],
    async handle({
      params: { processor: name },
      query: { kind, position, events, timeoutMs },
      context,
      memory,
      signal
    }) {
      const selector = {
        consumer: { kind, name },
        events: events === undefined ? eventNamesFor(served.rules(context), name) : parseList(events)
      }
      return {
        json: { position: await waits.until(selector, { context, position, timeoutMs, memory, signal }) }
      }
    }
  })
}
