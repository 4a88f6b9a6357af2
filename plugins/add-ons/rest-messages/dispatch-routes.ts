import {
  type Clients,
  type Clock,
  ContextHeader,
  defineRoute,
  type HttpRoute,
  type Reservation,
  rpcs,
  Type
} from '../../../src/plugin-api.js'
import { call, singleResponse } from './calls.js'
import { chunksOfEach, describeSse, formatSse, jsonSse, sseResponse } from './event-stream.js'
import { CHUNK_LENGTH, jsonChunks } from './json-chunks.js'
import { encodeCommand, encodeQuery, parseLossless, responseJson } from './message-json.js'
import { CommandJson, Payload, QueryJson } from './schemas.js'

const ResponseJson = Type.Object({
  messageIdentifier: Type.String({ description: 'ID of this response' }),
  requestIdentifier: Type.String({ description: 'The `messageIdentifier` of the request' }),
  errorCode: Type.String({ description: 'Empty on success' }),
  errorMessage: Type.Nullable(
    Type.Object({
      location: Type.String({ description: 'Where the error occurred' }),
      message: Type.String(),
      details: Type.Array(Type.String())
    })
  ),
  payload: Type.Nullable(Payload),
  metaData: Type.Object({})
})

const EXAMPLE_RESPONSE = {
  messageIdentifier: 'response-1',
  requestIdentifier: 'request-1',
  errorCode: '',
  errorMessage: null,
  payload: { type: 'java.lang.String', data: '"order-17"', revision: '' },
  metaData: {}
}

const DISPATCH = {
  method: 'POST',
  group: 'Commands and queries',
  headers: ContextHeader,
  errors: ['AXONIQ-1302', 'AXONIQ-2001']
} as const

/** Returns the routes that send commands and queries. */
export function dispatchRoutes(clients: Clients, clock: Clock): HttpRoute[] {
  return [
    defineRoute({
      ...DISPATCH,
      path: '/v1/commands/run',
      operation: 'DISPATCH_COMMAND',
      summary: 'Send a command and wait for its response',
      body: CommandJson,
      responses: {
        200: {
          description: 'The response. `errorCode` is set if the command failed or has no handler.',
          schema: ResponseJson,
          example: EXAMPLE_RESPONSE
        }
      },
      async handle(request) {
        const command = encodeCommand(request.body, parseLossless(request.text), clock.now())
        const response = await singleResponse(call(clients, request, rpcs.CommandService.Dispatch, [command]))
        return { type: 'application/json; charset=utf-8', body: commandBody(response, request.memory) }
      }
    }),
    defineRoute({
      ...DISPATCH,
      path: '/v1/queries/run',
      operation: 'DISPATCH_QUERY',
      summary: 'Send a query and stream its responses',
      body: QueryJson,
      responses: {
        200: describeSse(
          'One `data` event per response, in the same format as a command response.',
          formatSse(JSON.stringify(EXAMPLE_RESPONSE))
        )
      },
      handle(request) {
        const query = encodeQuery(request.body, parseLossless(request.text), clock.now())
        const events = chunksOfEach(call(clients, request, rpcs.QueryService.Query, [query]), response =>
          jsonSse(responseJson(response), request.memory)
        )
        return sseResponse(events, clock)
      }
    })
  ]
}

/** Returns a command's response as JSON. A large one is streamed, and stays charged until the request ends. */
function commandBody(response: Buffer, memory: Reservation): string | AsyncIterable<string> {
  const chunks = jsonChunks(responseJson(response), memory)
  if (response.length <= CHUNK_LENGTH) return [...chunks].join('')
  memory.charge(response.length)
  return (async function* () {
    yield* chunks
  })()
}
