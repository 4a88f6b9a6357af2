import t from 'tap'
import { CommandResponse } from '../../../src/wire/generated/command.js'
import { decodeMessage, wrapMessage } from '../../../src/wire/index.js'
import { handler } from '../../messaging/command-fixtures.js'
import {
  CommandResponses,
  command,
  commandResponse,
  defaultOptions,
  messagingWith
} from '../../messaging/fixtures.js'
import { TestCluster } from '../../messaging/peers/cluster.js'
import {
  Caller,
  Handler,
  queryRequest,
  queryResponse,
  Subscriber,
  subscriptionRequest
} from '../../messaging/query/fixtures.js'
import { startServer, until } from './grpc-fixture.js'
import { QueryTestServer } from './query-fixtures.js'

const BYTES_MAX = 20_000
const LIMITED = {
  commands: { ...defaultOptions.commands, messageBytesMax: BYTES_MAX },
  queries: { ...defaultOptions.queries, messageBytesMax: BYTES_MAX }
}
const DISPATCH = 'command.CommandService/Dispatch'
const text = (field: number, value: string) => wrapMessage(field, Buffer.from(value))
const join = (...parts: Buffer[]) => Buffer.concat(parts)
const repeat = (count: number, part: Buffer) => Buffer.alloc(count * part.length, part)

/** Extends a message to exactly `bytes`, with an unknown field. */
function padded(message: Buffer, bytes: number): Buffer {
  return join(message, wrapMessage(14, Buffer.alloc(bytes - message.length - 4)))
}

/** Defects that can be appended to a command, a query or a response, whose payload is field 4 and whose metadata is field 5. */
const DEFECTS = {
  'a known field with the wrong wire type': Buffer.of(4 << 3, 1),
  'a string that is not UTF-8': wrapMessage(4, wrapMessage(1, Buffer.of(0xc3, 0x28))),
  'a metadata entry without a value': wrapMessage(5, text(1, 'key')),
  'too many metadata entries': repeat(10_001, wrapMessage(5, text(2, ''))),
  'a singular field that is repeated without end': repeat(100_000, text(4, ''))
}

for (const place of ['the same node', 'another node']) {
  t.test(`a request is refused exactly if it would be too large for a handler on ${place}`, async t => {
    // In the cluster, only the handler's node has the low limit.
    const cluster = new TestCluster(['handlers'], LIMITED)
    const node = cluster.get('handlers')
    const entry = place === 'the same node' ? node : cluster.start('callers', {}).messaging
    const commandHandler = handler(node.commands)
    const queryHandler = new Handler(node.queries)
    const subscriptionHandler = new Handler(node.queries, { query: 'watch' })
    cluster.network.settle()
    const responses = new CommandResponses()
    const sizes = Array.from({ length: 40 }, (_, less) => BYTES_MAX - less)
    const calls = sizes.map(bytes => {
      entry.commands.context('default').dispatch(padded(command(), bytes), responses.reply)
      const caller = new Caller()
      entry.queries.query('default', padded(queryRequest({ timeoutMs: 2 ** 40 }), bytes), caller)
      const subscriber = new Subscriber(entry.queries)
      subscriber.call.onMessage(
        padded(subscriptionRequest('subscribe', { id: `${bytes}`, query: 'watch' }), bytes)
      )
      return { caller, subscriber }
    })
    cluster.network.settle()
    const outcomes = [
      [commandHandler.out, responses.codes],
      [queryHandler.out, calls.flatMap(({ caller }) => caller.results)],
      [
        subscriptionHandler.out,
        calls.flatMap(({ subscriber }) => (subscriber.error as { code: string })?.code ?? [])
      ]
    ] as const
    for (const [out, codes] of outcomes) {
      const delivered = out.written.map(({ length }) => length).filter(length => length > 1000)
      t.equal(Math.max(...delivered), BYTES_MAX)
      t.same(new Set(codes), new Set(['AXONIQ-2001']))
      t.equal(delivered.length + codes.length, sizes.length)
    }
  })
}

t.test('an invalid query or subscription query never reaches its handler', async t => {
  const { queries } = messagingWith().messaging
  const queryHandler = new Handler(queries)
  for (const [name, defect] of Object.entries({ ...DEFECTS, 'a long id': text(1, 'x'.repeat(1025)) })) {
    const request = join(queryRequest(), defect)
    t.throws(() => queries.query('default', request, new Caller()), name)
    const subscriber = new Subscriber(queries)
    const id = name === 'a long id' ? defect : text(1, 's')
    subscriber.call.onMessage(wrapMessage(1, join(id, wrapMessage(3, request))))
    t.equal(subscriber.outcome, 'failed', name)
  }
  t.same(queryHandler.log, [])
  t.match([...queries.stats.failuresByName.rows()], [{ kind: 'subscription_query', name: 'find', count: 6 }])
})

t.test('an invalid command or response fails only its own call', async t => {
  const { connect, messaging } = await startServer(t)
  const client = connect()
  const stream = client.commandStream()
  const registration = { messageId: '', command: 'order', componentName: 'c', clientId: 'h', loadFactor: 0 }
  stream.send({ $case: 'flowControl', value: { clientId: 'h', permits: 100 } })
  stream.send({ $case: 'subscribe', value: registration }, 'registered')
  await stream.receive(1)
  const dispatch = (request: Buffer) =>
    client.unary(DISPATCH, request).answer.then(
      response => decodeMessage(CommandResponse, response),
      (error: Error) => ({ errorCode: 'status', requestIdentifier: '', errorMessage: error })
    )
  const bystander = dispatch(command({ id: 'bystander' }))
  await stream.receive(2)
  for (const [name, defect] of Object.entries(DEFECTS)) {
    const received = stream.received.length
    t.match(await dispatch(join(command(), defect)), { errorCode: /status|AXONIQ-2001/ }, name)
    const answer = dispatch(command({ id: name }))
    await stream.receive(received + 1)
    stream.sendBytes(wrapMessage(4, join(commandResponse(name), defect)))
    t.match(await answer, { requestIdentifier: name, errorMessage: { message: /refused its response/ } })
  }
  t.match(await dispatch(command({ id: 'long', name: 'x'.repeat(1025) })), {
    requestIdentifier: 'long',
    errorCode: 'AXONIQ-2001',
    errorMessage: { message: /1025 characters, but the limit is 1024/ }
  })
  stream.sendBytes(wrapMessage(4, commandResponse('bystander')))
  t.equal((await bystander).errorCode, '')
  t.equal(stream.received.length, 2 + Object.keys(DEFECTS).length)
  t.match([...messaging.commands.stats.failuresByName.rows()][0], {
    name: 'order',
    reason: 'refused',
    count: 10
  })
})

t.test('an invalid query response or update ends its own call, and is cancelled at the handler', async t => {
  const server = await new QueryTestServer().start(t)
  const queryHandler = await server.handler().registered()
  const defect = DEFECTS['a string that is not UTF-8']
  const [caller, subscriber, bystander] = [
    server.ask({ id: 'q' }),
    server.subscribe('s', 9),
    server.subscribe('b', 9)
  ]
  await until(() => queryHandler.count('query') === 1 && queryHandler.count('subscriptionQueryRequest') === 2)
  queryHandler.call.write(wrapMessage(4, join(queryResponse('q'), defect)))
  queryHandler.respond('q', 'the next result')
  queryHandler.call.write(wrapMessage(6, join(text(2, 's'), wrapMessage(4, wrapMessage(5, Buffer.of(0xff))))))
  queryHandler.update('b', 'fine')
  t.same((await caller.ended()).results, ['AXONIQ-0001'], 'no result is skipped silently')
  t.match((await subscriber.ended()).status, { details: /refused its response.*UTF-8/ })
  await until(() => bystander.updates.length === 1 && queryHandler.count('queryCancel') === 1)
  await until(() => queryHandler.count('subscriptionQueryRequest') === 3)
})

t.test('a response above the size limit fails only its own request', async t => {
  const server = await new QueryTestServer().start(t)
  const queryHandler = await server.handler().registered()
  const large = 'x'.repeat(5 * 1024 * 1024)
  const [caller, bystander, subscriber] = [
    server.ask({ id: 'q' }),
    server.ask({ id: 'b' }),
    server.subscribe('s', 9)
  ]
  await until(() => queryHandler.count('query') === 2 && queryHandler.count('subscriptionQueryRequest') === 1)
  queryHandler.respond('q', large)
  queryHandler.update('s', large)
  queryHandler.respond('b', 'fine')
  queryHandler.complete('b')
  t.same((await caller.ended()).results, ['AXONIQ-0001'])
  t.match((await subscriber.ended()).status, { details: /refused its response.*max-message-size/ })
  t.same((await bystander.ended()).results, ['fine'])
  const failure = new Promise(resolve => queryHandler.call.once('error', resolve))
  queryHandler.call.write(Buffer.alloc(large.length, 0xff))
  t.match(await failure, { code: 8 }, 'a message that names no request still ends the stream')
})

t.test('a caller on another node learns of an invalid response', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const [near, far] = [cluster.get('a'), cluster.get('b')]
  const commandHandler = handler(far.commands)
  const queryHandler = new Handler(far.queries)
  cluster.network.settle()
  const [responses, caller, subscriber] = [new CommandResponses(), new Caller(), new Subscriber(near.queries)]
  near.commands.context('default').dispatch(command({ id: 'c' }), responses.reply)
  near.queries.query('default', queryRequest({ id: 'q' }), caller)
  subscriber.subscribe('s')
  cluster.network.settle()
  commandHandler.stream.refuseResponse(commandResponse('c'), new Error('invalid'))
  queryHandler.stream.refuseResponse(queryResponse('q'), new Error('invalid'))
  queryHandler.stream.refuseSubscriptionResponse(text(2, 's'), new Error('invalid'))
  cluster.network.settle()
  t.same([responses.codes, caller.results, subscriber.outcome], [['AXONIQ-0001'], ['AXONIQ-0001'], 'failed'])
  t.equal(far.commands.inProgress + far.queries.inProgress, 0)
})
