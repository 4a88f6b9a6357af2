import {
  DeleteStreamRequest,
  type ResetStreamConfiguration,
  ResetStreamRequest,
  StreamStatus,
  UpdateStreamRequest
} from '../../src/wire/generated/persistent-streams.js'
import type { LocalCalls } from '../../src/wire/grpc/index.js'
import {
  BadRequest,
  decodeMessage,
  encodeMessage,
  type HttpResponse,
  type HttpRequest,
  type HttpRoute,
  type ParameterDescription,
  type RouteDescription
} from '../../src/wire/index.js'
import { CONTEXT_HEADER, parameter } from './descriptions.js'
import { Fields } from './fields.js'
import { allAnswers, METHODS } from './methods.js'

const PATH = '/v1/persistent-streams'
const INT32_MAX = 2 ** 31 - 1
const COMMON = { group: 'Persistent streams', errors: ['AXONIQ-1302', 'AXONIQ-2100', 'AXONIQ-2311'] } as const
const EXAMPLE: StreamStatus = {
  streamId: 'orders',
  streamName: 'Orders',
  sequencingPolicy: { policyName: 'SequentialPerAggregatePolicy', parameter: [] },
  filter: '',
  segments: [{ segment: 0, position: 41, clientId: '17@shop', error: '' }]
}

/** What operators do with persistent streams. Applications create them. */
export function streamRoutes(calls: LocalCalls): HttpRoute[] {
  const operation = 'CHANGE_PERSISTENT_STREAM'
  const change =
    (method: string, encode: (streamId: string, query: Fields) => Buffer) =>
    async (request: HttpRequest): Promise<HttpResponse> => {
      await allAnswers(
        calls.call(method, [encode(request.params.id!, Fields.ofQuery(request))], request),
        request.signal
      )
      return {}
    }
  return [
    {
      method: 'GET',
      path: PATH,
      operation: 'LIST_PERSISTENT_STREAMS',
      description: {
        ...COMMON,
        summary: 'List the persistent streams of a context',
        parameters: [CONTEXT_HEADER],
        answers: {
          200: {
            description: 'A position is the token up to which the events of a segment are handled.',
            schema: { type: 'array', items: { type: 'object' } },
            example: [EXAMPLE]
          }
        }
      },
      async handle(request) {
        const answers = await allAnswers(
          calls.call(METHODS.listStreams, [Buffer.alloc(0)], request),
          request.signal
        )
        return { json: answers.map(answer => decodeMessage(StreamStatus, answer)) }
      }
    },
    {
      method: 'PATCH',
      path: `${PATH}/:id`,
      operation,
      description: changing(
        'Change the number of segments or the name of a persistent stream',
        {
          name: 'segments',
          in: 'query',
          description: 'The new number of segments.',
          schema: { type: 'integer', minimum: 1, maximum: INT32_MAX },
          example: 8
        },
        parameter('name', '', 'The new name. The id stays.')
      ),
      handle: change(METHODS.updateStream, (streamId, query) => {
        if (!query.has('segments') && !query.has('name'))
          throw new BadRequest('The URL must have the parameter segments or name')
        return encodeMessage(UpdateStreamRequest, {
          streamId,
          segments: query.integer('segments', 0),
          streamName: query.text('name')
        })
      })
    },
    {
      method: 'POST',
      path: `${PATH}/:id/reset`,
      operation,
      description: changing('Move a persistent stream to another event', {
        ...parameter(
          'to',
          '',
          '`tail` for the first event, `head` for the next new one, a token, or a time such as `2026-01-31T12:00:00Z`.'
        ),
        required: true,
        example: 'tail'
      }),
      handle: change(METHODS.resetStream, (streamId, query) =>
        encodeMessage(ResetStreamRequest, { streamId, options: { type: targetOf(query) } })
      )
    },
    {
      method: 'DELETE',
      path: `${PATH}/:id`,
      operation,
      description: changing('Delete a persistent stream with its positions'),
      handle: change(METHODS.deleteStream, streamId => encodeMessage(DeleteStreamRequest, { streamId }))
    }
  ]
}

function changing(summary: string, ...parameters: ParameterDescription[]): RouteDescription {
  const id = {
    name: 'id',
    in: 'path',
    description: 'Id of the stream.',
    schema: { type: 'string' },
    example: EXAMPLE.streamId
  } as const
  return {
    ...COMMON,
    summary,
    parameters: [id, ...parameters, CONTEXT_HEADER],
    answers: { 200: { description: 'The change is stored.' } }
  }
}

function targetOf(query: Fields): ResetStreamConfiguration['type'] {
  const to = query.requiredText('to')
  if (to === 'head' || to === 'tail') return { $case: to, value: {} }
  if (/^\d+$/.test(to)) return { $case: 'position', value: query.integer('to', 0) }
  if (/^\d{4}-[\d-]+T[\d:.]+(Z|[+-][\d:]+)$/.test(to) && !Number.isNaN(Date.parse(to)))
    return { $case: 'datetime', value: Date.parse(to) }
  throw new BadRequest('to must be tail, head, a token, or a time with its zone such as 2026-01-31T12:00:00Z')
}
