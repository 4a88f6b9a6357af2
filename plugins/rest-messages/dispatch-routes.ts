import type { Clock } from '../../src/kernel/index.js'
import { CommandResponse } from '../../src/wire/generated/command.js'
import { QueryResponse } from '../../src/wire/generated/query.js'
import type { LocalCalls } from '../../src/wire/grpc/index.js'
import type { HttpRoute, RouteDescription } from '../../src/wire/index.js'
import { CONTEXT_HEADER, integer, MESSAGE, PAYLOAD, streamed, text } from './descriptions.js'
import { eventStream, serverEvent } from './event-stream.js'
import { Fields } from './fields.js'
import { encodeCommand, encodeQuery, responseJson } from './message-json.js'
import { METHODS, onlyAnswer } from './methods.js'

const RESPONSE = {
  type: 'object',
  properties: {
    messageIdentifier: text('Of this response.'),
    requestIdentifier: text('The `messageIdentifier` of the request.'),
    errorCode: text('Empty on success.'),
    errorMessage: {
      type: ['object', 'null'],
      properties: {
        location: text('Where it failed.'),
        message: text('What failed.'),
        details: { type: 'array', items: { type: 'string' } }
      }
    },
    payload: { ...PAYLOAD, type: ['object', 'null'] },
    metaData: { type: 'object' }
  }
}

const EXAMPLE_RESPONSE = {
  messageIdentifier: 'response-1',
  requestIdentifier: 'request-1',
  errorCode: '',
  errorMessage: null,
  payload: { type: 'java.lang.String', data: '"order-17"', revision: '' },
  metaData: {}
}

const COMMAND: RouteDescription = {
  summary: 'Send a command and wait for its response',
  group: 'Commands and queries',
  parameters: [CONTEXT_HEADER],
  body: {
    description: 'The command.',
    required: true,
    schema: {
      type: 'object',
      required: ['name', 'routingKey'],
      properties: {
        ...MESSAGE,
        name: text('The name that handlers subscribe to.'),
        routingKey: text('Commands with the same key go to the same handler.')
      }
    },
    example: {
      name: 'com.acme.PlaceOrder',
      routingKey: 'order-17',
      payload: { type: 'com.acme.PlaceOrder', data: '{"id":"order-17"}' }
    }
  },
  answers: {
    200: {
      description: 'The response. If the command has failed or has no handler, `errorCode` says so.',
      schema: RESPONSE,
      example: EXAMPLE_RESPONSE
    }
  },
  errors: ['AXONIQ-1302', 'AXONIQ-2001']
}

const QUERY: RouteDescription = {
  ...COMMAND,
  summary: 'Send a query and read its responses',
  body: {
    description: 'The query.',
    required: true,
    schema: {
      type: 'object',
      required: ['query'],
      properties: {
        ...MESSAGE,
        query: text('The name that handlers subscribe to.'),
        responseType: PAYLOAD,
        nrOfResults: integer('1: one response. -1, the default: those of all applications.'),
        timeout: integer('Milliseconds; 15000, unless given.'),
        priority: integer('Waiting queries with a higher one go first; 0, unless given.')
      }
    },
    example: {
      query: 'com.acme.FindOrders',
      nrOfResults: 1,
      payload: { type: 'com.acme.FindOrders', data: '{}' }
    }
  },
  answers: {
    200: streamed(
      'Each response as `data`, in the form of the response to a command.',
      serverEvent(JSON.stringify(EXAMPLE_RESPONSE))
    )
  }
}

/** `POST /v1/commands/run` and `POST /v1/queries/run` */
export function dispatchRoutes(calls: LocalCalls, clock: Clock): HttpRoute[] {
  return [
    {
      method: 'POST',
      path: '/v1/commands/run',
      operation: 'DISPATCH_COMMAND',
      description: COMMAND,
      async handle(request) {
        const command = encodeCommand(Fields.ofBody(request), clock.now())
        const response = await onlyAnswer(calls.call(METHODS.dispatch, [command], request))
        return { type: 'application/json; charset=utf-8', body: responseJson(CommandResponse, response) }
      }
    },
    {
      method: 'POST',
      path: '/v1/queries/run',
      operation: 'DISPATCH_QUERY',
      description: QUERY,
      handle(request) {
        const query = encodeQuery(Fields.ofBody(request), clock.now())
        return eventStream(responseEvents(calls.call(METHODS.query, [query], request)), clock)
      }
    }
  ]
}

async function* responseEvents(responses: AsyncIterable<Buffer>): AsyncGenerator<string> {
  for await (const response of responses) yield serverEvent(responseJson(QueryResponse, response))
}
