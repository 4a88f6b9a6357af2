import t from 'tap'
import { dispatchRoutes } from '../../../../plugins/add-ons/rest-messages/dispatch-routes.js'
import { readRoutes } from '../../../../plugins/add-ons/rest-messages/read-routes.js'
import { searchRoute } from '../../../../plugins/add-ons/rest-messages/search-route.js'
import { rpcs } from '../../../../src/client/index.js'
import { systemClock } from '../../../../src/kernel/index.js'
import { CommandResponse } from '../../../../src/wire/generated/command.js'
import { Event, EventWithToken, QueryEventsResponse } from '../../../../src/wire/generated/event.js'
import type { GrpcMethod, StreamCall, UnaryCall } from '../../../../src/wire/grpc/index.js'
import { ALL_RIGHTS, encodeMessage, type HttpRequest } from '../../../../src/wire/index.js'
import { MIB, smallAdmission, testOwner } from '../../../support/admission.js'
import { liveBytes } from '../../../support/live-memory.js'
import { clientsOf } from '../../../support/local-clients.js'
import { eventually } from '../../grpc/fixture.js'

const SIZE = 4 * MIB
const SLACK = SIZE / 4

const largeText = () => ({ data: { $case: 'textValue', value: 'x'.repeat(SIZE) } }) as const
const CONTENTS = {
  payload: () => ({ payload: { type: 'T', revision: '', data: Buffer.alloc(SIZE, 'x') }, metaData: {} }),
  metadata: () => ({ payload: undefined, metaData: { key: largeText() } })
}
type Content = ReturnType<(typeof CONTENTS)[keyof typeof CONTENTS]>

const event = (content: Content): Event => ({
  ...content,
  messageIdentifier: '',
  aggregateIdentifier: '',
  aggregateSequenceNumber: 0,
  aggregateType: '',
  timestamp: 0,
  snapshot: false
})
const encodeEvent = (content: Content) => encodeMessage(Event, event(content))
const encodeWithToken = (content: Content) =>
  encodeMessage(EventWithToken, { token: 1, event: event(content) })
/** A `QueryResponse` has the same encoding. */
const encodeResponse = (content: Content) =>
  encodeMessage(CommandResponse, {
    ...content,
    messageIdentifier: '',
    requestIdentifier: '',
    errorCode: '',
    errorMessage: undefined,
    processingInstructions: []
  })
const encodeRow = () =>
  encodeMessage(QueryEventsResponse, {
    data: { $case: 'row', value: { idValues: [], sortValues: [], values: { key: largeText() } } }
  })

const CASES = [
  {
    path: '/v1/snapshots',
    query: { aggregateId: 'a', initialSequence: 0, maxSequence: -1 },
    encode: encodeEvent
  },
  { path: '/v1/events', query: { aggregateId: 'a', initialSequence: 0 }, encode: encodeEvent },
  { path: '/v1/events', query: { trackingToken: 0, timeout: 60, maxEvents: 2 }, encode: encodeWithToken },
  { path: '/v1/search', query: { timewindow: '' }, encode: encodeRow },
  { path: '/v1/queries/run', body: { query: 'find' }, encode: encodeResponse },
  { path: '/v1/commands/run', body: { name: 'place', routingKey: '' }, encode: encodeResponse, isUnary: true }
]

// A row has only text values.
for (const { path, query = {}, body = {}, encode, isUnary } of CASES)
  for (const [name, content] of Object.entries(CONTENTS).slice(encode === encodeRow ? 1 : 0))
    t.test(`${path} ${Object.keys(query)} holds a large ${name} only while it is charged`, async t => {
      const open = (call: StreamCall) => ({
        onMessage() {
          call.write(encode(content()))
          if (isUnary) call.end()
        },
        onHalfClose() {},
        onCancel() {}
      })
      const all = [rpcs.EventStore, rpcs.CommandService, rpcs.QueryService].flatMap(Object.values)
      const { clients } = clientsOf(
        t,
        all.map(({ path }) => ({ path, kind: 'serverStream', open }))
      )
      const route = [readRoutes, searchRoute, dispatchRoutes]
        .flatMap(routes => routes(clients, systemClock))
        .find(route => route.path === path)!
      const { memory } = smallAdmission(100 * SIZE)
      const closed = new AbortController()
      t.teardown(() => closed.abort())
      const request = {
        headers: {},
        context: 'default',
        rights: ALL_RIGHTS,
        memory: memory.reserve(testOwner()),
        signal: closed.signal,
        text: JSON.stringify(body)
      } as unknown as HttpRequest
      const baseBytes = await liveBytes()
      const unchargedBytes = async () => (await liveBytes()) - baseBytes - memory.used

      const response = await route.handle(request, { params: {}, query, body })
      const chunks = (response.body as AsyncIterable<string>)[Symbol.asyncIterator]()
      const nextChunk = async () => (await chunks.next()).value as string
      t.ok((await nextChunk()).length < SLACK, 'the response is converted piece by piece')
      t.ok((await unchargedBytes()) < SLACK, 'while the client does not read')
      if (name === 'payload') t.ok(memory.used < SIZE + SLACK, 'a payload is not copied')

      if (isUnary) return
      while (!/}\s*$/.test((await nextChunk()).slice(-3)));
      const next = chunks.next()
      t.ok((await unchargedBytes()) < SLACK, 'while the route waits for the next message')
      t.ok(memory.used < SLACK, 'the message is no longer charged')
      closed.abort()
      await next
      await chunks.return?.()
    })

t.test('a service that keeps a cancelled call does not keep the HTTP request in memory', async t => {
  const kept: UnaryCall[] = []
  const method: GrpcMethod = {
    path: '/test.Service/Hang',
    kind: 'unary',
    handle: (_, call) => void kept.push(call)
  }
  const { memory } = smallAdmission(100 * SIZE)
  const { clients } = clientsOf(t, [method])
  const baseBytes = await liveBytes()
  async function callAndDisconnect(): Promise<void> {
    const closed = new AbortController()
    const request = {
      context: 'default',
      rights: ALL_RIGHTS,
      memory: memory.reserve(testOwner()),
      signal: closed.signal,
      body: Buffer.alloc(SIZE)
    }
    request.memory.onEvict(() => request.body.fill(0))
    const next = clients.for(request).call(method.path, [Buffer.of()])[Symbol.asyncIterator]().next()
    await eventually(() => kept.length > 0, 'the service has the call')
    closed.abort()
    request.memory.close()
    await next.catch(() => {})
  }

  await callAndDisconnect()
  t.ok((await liveBytes()) - baseBytes < SLACK)
  t.equal(kept[0]?.cancelled, true)
})
