import {
  BadRequest,
  type Caller,
  type Clients,
  ContextHeader,
  defineRoute,
  type HttpRoute,
  parseTime,
  type Rpc,
  rpcs,
  Type
} from '../../../src/plugin-api.js'

const { DeleteStream, ListStreams, ResetStream, UpdateStream } = rpcs.PersistentStreamService
const { ChangeStream, SkipEvent } = rpcs.StreamControl
type StreamStatus = ReturnType<typeof ListStreams.response.decode>

const INT32_MAX = 2 ** 31 - 1
const EXAMPLE: StreamStatus = {
  streamId: 'orders',
  streamName: 'Orders',
  sequencingPolicy: { policyName: 'SequentialPerAggregatePolicy', parameter: [] },
  filter: '',
  segments: [{ segment: 0, position: 41, clientId: '17@shop', error: '', suspect: undefined }],
  progress: { lag: 12, lagMs: 340, advancedAtMs: 1767225600000, isStalled: false, isPaused: false },
  parked: []
}
const TOKEN = { minimum: 0, maximum: Number.MAX_SAFE_INTEGER, examples: [42] }
const COMMON = {
  headers: ContextHeader,
  errors: ['AXONIQ-1302', 'AXONIQ-2100', 'AXONIQ-2311']
} as const
const CHANGE = {
  ...COMMON,
  operation: 'CHANGE_PERSISTENT_STREAM',
  // The rpcs that these routes call are audited, in the caller's name.
  audit: false,
  params: Type.Object({ id: Type.String({ description: 'Stream ID', examples: [EXAMPLE.streamId] }) }),
  responses: { 200: { description: 'The change was stored' } }
} as const

/** Returns the HTTP routes for managing persistent streams. No route creates a stream, because only applications create streams. */
export function streamRoutes(clients: Clients): HttpRoute[] {
  const call = async <Request>(rpc: Rpc<Request, unknown>, message: NoInfer<Request>, caller: Caller) => {
    for await (const _ of clients.for(caller).call(rpc, [message]));
  }
  /** Yields the JSON array stream by stream, so that a response that nobody reads holds little memory. */
  async function* listAsJson(caller: Caller): AsyncGenerator<string> {
    let separator = '['
    for await (const status of clients.for(caller).call(ListStreams, [{}])) {
      yield separator + JSON.stringify(status)
      separator = ','
    }
    yield separator === '[' ? '[]' : ']'
  }
  return [
    defineRoute({
      ...COMMON,
      method: 'GET',
      path: '/internal/persistent-streams',
      operation: 'LIST_PERSISTENT_STREAMS',
      summary: 'List the persistent streams of a context',
      responses: {
        200: {
          description:
            "A segment's `position` is the token up to which its events have been handled, and its `suspect` is the event at which it is stuck",
          schema: Type.Array(Type.Unsafe<StreamStatus>({ type: 'object' })),
          example: [EXAMPLE]
        }
      },
      handle: request => ({ type: 'application/json; charset=utf-8', body: listAsJson(request) })
    }),
    defineRoute({
      ...CHANGE,
      method: 'PATCH',
      path: '/internal/persistent-streams/:id',
      summary: 'Change the segment count or the name of a persistent stream',
      query: Type.Object({
        segments: Type.Optional(
          Type.Integer({ description: 'New segment count', minimum: 1, maximum: INT32_MAX, examples: [8] })
        ),
        name: Type.Optional(Type.String({ description: 'New name. The ID does not change.' })),
        policy: Type.Optional(
          Type.String({
            description:
              'New sequencing policy for a stream that has one segment, such as `TagSequencingPolicy,order`. Requires `segments`.'
          })
        )
      }),
      async handle(request) {
        const { segments = 0, name = '', policy } = request.query
        if (segments === 0 && name === '')
          throw new BadRequest("At least one of the parameters 'segments' and 'name' is required")
        if (policy) {
          const change = {
            $case: 'split',
            value: { segments, policy: policy.split(',').map(part => part.trim()) }
          } as const
          await call(ChangeStream, { streamId: request.params.id, change }, request)
        }
        const update = { streamId: request.params.id, segments, streamName: name }
        await call(UpdateStream, update, request)
        return {}
      }
    }),
    defineRoute({
      ...CHANGE,
      method: 'POST',
      path: '/internal/persistent-streams/:id/reset',
      summary: 'Reset the position of a persistent stream',
      query: Type.Object({
        to: Type.String({
          description:
            '`tail` for the oldest event, `head` for the next event to be appended, a token, or a time such as `2026-01-31T12:00:00Z`',
          examples: ['tail']
        })
      }),
      async handle(request) {
        const reset = { streamId: request.params.id, options: { type: parsePosition(request.query.to) } }
        await call(ResetStream, reset, request)
        return {}
      }
    }),
    defineRoute({
      ...CHANGE,
      method: 'POST',
      path: '/internal/persistent-streams/:id/skip',
      summary: 'Park the event at which a segment of a persistent stream is stuck',
      query: Type.Object({
        segment: Type.Integer({ description: 'The segment', minimum: 0, maximum: INT32_MAX, examples: [0] }),
        event: Type.Integer({ description: "The token of the segment's `suspect`", ...TOKEN })
      }),
      async handle(request) {
        const { segment, event: token } = request.query
        await call(SkipEvent, { streamId: request.params.id, segment, token }, request)
        return {}
      }
    }),
    ...(['retry', 'discard'] as const).map(action =>
      defineRoute({
        ...CHANGE,
        method: 'POST',
        path: `/internal/persistent-streams/:id/${action}`,
        summary: `${action === 'retry' ? 'Retry' : 'Discard'} parked events of a persistent stream`,
        query: Type.Object({
          event: Type.Integer({
            ...TOKEN,
            description: 'The token of a parked event, or -1 for all',
            minimum: -1,
            examples: [-1]
          })
        }),
        async handle(request) {
          const change = { $case: action, value: request.query.event }
          await call(ChangeStream, { streamId: request.params.id, change }, request)
          return {}
        }
      })
    ),
    ...(['pause', 'resume'] as const).map(action =>
      defineRoute({
        ...CHANGE,
        method: 'POST',
        path: `/internal/persistent-streams/:id/${action}`,
        summary: `${action === 'pause' ? 'Pause' : 'Resume'} a persistent stream`,
        async handle(request) {
          const change = { $case: 'paused', value: action === 'pause' } as const
          await call(ChangeStream, { streamId: request.params.id, change }, request)
          return {}
        }
      })
    ),
    defineRoute({
      ...CHANGE,
      method: 'DELETE',
      path: '/internal/persistent-streams/:id',
      summary: 'Delete a persistent stream and its positions',
      async handle(request) {
        await call(DeleteStream, { streamId: request.params.id }, request)
        return {}
      }
    })
  ]
}

function parsePosition(to: string) {
  if (to === 'head' || to === 'tail') return { $case: to, value: {} } as const
  if (/^\d+$/.test(to))
    return { $case: 'position', value: Math.min(Number(to), Number.MAX_SAFE_INTEGER) } as const
  const instantMs = parseTime(to)
  if (instantMs !== undefined) return { $case: 'datetime', value: instantMs } as const
  throw new BadRequest(
    "The parameter 'to' must be tail, head, a token, or a time with a time zone, such as 2026-01-31T12:00:00Z"
  )
}
