import type { Clock } from '../../src/kernel/index.js'
import type { LocalCalls } from '../../src/wire/grpc/index.js'
import type { HttpRoute, RouteDescription } from '../../src/wire/index.js'
import { CONTEXT_HEADER, EXAMPLE_EVENT, integer, MESSAGE, text } from './descriptions.js'
import { Fields } from './fields.js'
import { encodeEvent } from './message-json.js'
import { METHODS, onlyAnswer } from './methods.js'

const EVENT = {
  type: 'object',
  required: ['payload'],
  properties: {
    ...MESSAGE,
    aggregateIdentifier: text('Empty for an event that belongs to no aggregate.'),
    aggregateSequenceNumber: integer(
      'Counts the events of the aggregate from 0, without gaps. In a DCB context: one more than that of the last event that you have read.'
    ),
    aggregateType: text('Without it the event belongs to no aggregate.')
  }
}

const APPENDING: Omit<RouteDescription, 'summary'> = {
  group: 'Events',
  parameters: [CONTEXT_HEADER],
  answers: { 200: { description: 'Stored durably.' } },
  errors: [
    'AXONIQ-1302',
    'AXONIQ-1900',
    'AXONIQ-2000',
    'AXONIQ-2001',
    'AXONIQ-2002',
    'AXONIQ-2100',
    'AXONIQ-6100',
    'AXONIQ-9100'
  ]
}

/** `POST /v1/events` and `POST /v1/snapshots` */
export function appendRoutes(calls: LocalCalls, clock: Clock): HttpRoute[] {
  const snapshotRoute = (path: string, summary: string): HttpRoute => ({
    method: 'POST',
    path,
    operation: 'APPEND_SNAPSHOT',
    description: {
      ...APPENDING,
      summary,
      body: {
        description: 'The state of an aggregate after the event with this sequence number.',
        required: true,
        schema: EVENT,
        example: EXAMPLE_EVENT
      }
    },
    async handle(request) {
      const snapshot = encodeEvent(Fields.ofBody(request), clock.now())
      await onlyAnswer(calls.call(METHODS.appendSnapshot, [snapshot], request))
      return {}
    }
  })
  return [
    {
      method: 'POST',
      path: '/v1/events',
      operation: 'APPEND_EVENT',
      description: {
        ...APPENDING,
        summary: 'Append events',
        body: {
          description: 'One transaction: all events are stored, or none.',
          required: true,
          schema: {
            type: 'object',
            required: ['messages'],
            properties: { messages: { type: 'array', minItems: 1, items: EVENT } }
          },
          example: { messages: [EXAMPLE_EVENT] }
        }
      },
      async handle(request) {
        const events = Fields.ofBody(request)
          .objects('messages')
          .map(json => encodeEvent(json, clock.now()))
        await onlyAnswer(calls.call(METHODS.appendEvent, events, request))
        return {}
      }
    },
    snapshotRoute('/v1/snapshots', 'Store a snapshot'),
    snapshotRoute('/v1/snapshot', 'Store a snapshot (older name of /v1/snapshots)')
  ]
}
