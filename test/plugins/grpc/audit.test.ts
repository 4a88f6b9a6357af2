import { constants } from 'node:http2'
import t from 'tap'
import { STREAM_AUDIT } from '../../../plugins/eventstore/streams/stream-audit.js'
import { ManualClock } from '../../../src/kernel/index.js'
import { StreamRequest } from '../../../src/wire/generated/persistent-streams.js'
import { type GrpcMethod, listStreamMethod, unaryMethod } from '../../../src/wire/grpc/index.js'
import { encodeMessage, ServerError } from '../../../src/wire/index.js'
import { accessControl } from '../../support/access-control.js'
import { recordingLogger } from '../../support/audit-records.js'
import { activeCalls, connect, eventually, exchange, frame, recorder, request, serve } from './fixture.js'

const ADMIN = { 'axoniq-access-token': 'ann' }
const CHANGE = {
  operation: 'DELETE_CONTEXT',
  audit: (message: Buffer) => ({ target: String(message) })
} as const
const bytes = (...texts: string[]) => texts.map(text => Buffer.from(text))

for (const transport of ['own', 'grpc-js'] as const) {
  t.test(`${transport}: a call gets one record, with its caller and its outcome`, async t => {
    const { logger: log, take, lines } = recordingLogger()
    const pending: (() => void)[] = []
    const run = async (message: Buffer) => {
      if (String(message) === 'invalid') throw new ServerError('AXONIQ-2311', 'It quotes the request')
      if (String(message) === 'broken') throw new ServerError('AXONIQ-9000', 'It quotes the request')
      if (String(message) === 'slow') await new Promise<void>(resolve => pending.push(resolve))
      return Buffer.alloc(0)
    }
    const methods: GrpcMethod[] = [
      unaryMethod('/acme.Shop/Unary', run, CHANGE),
      listStreamMethod('/acme.Shop/List', message => run(message).then(() => []), CHANGE),
      unaryMethod('/acme.Shop/Undeclared', run),
      unaryMethod('/acme.Shop/Read', run, { operation: 'LIST_NODES' })
    ]
    const { gate: access } = accessControl({ ann: ['ADMIN'], bob: ['READ'] })
    const port = await serve(t, methods, { transport, log, access })
    t.match(lines.join(''), /declares no audit/)
    const session = connect(t, port.port)
    const recordsOf = async (name: string, messages: string[], headers = ADMIN) => {
      await exchange(session, `/acme.Shop/${name}`, bytes(...messages), headers)
      t.notMatch(lines.join(''), /quotes/)
      return take().map(({ message, request, outcome, status }) => [message, request, outcome, status])
    }
    for (const name of ['Unary', 'List'])
      for (const [target, outcome, status] of [
        ['fine', 'succeeded'],
        ['invalid', 'rejected', 'AXONIQ-2311'],
        ['broken', 'failed', 'AXONIQ-9000']
      ])
        t.same(await recordsOf(name, [target!]), [
          [`[ann] acme.Shop/${name}`, { context: 'default', target }, outcome, status]
        ])
    t.same(await recordsOf('Unary', ['fine'], { 'axoniq-access-token': 'bob' }), [
      ['[bob] acme.Shop/Unary', { context: 'default' }, 'rejected', 'AXONIQ-1001']
    ])
    t.same(await recordsOf('Undeclared', ['fine']), [
      ['[ann] acme.Shop/Undeclared', { context: 'default' }, 'succeeded', undefined]
    ])
    t.same(await recordsOf('Read', ['fine']), [])

    for (const [name, outcome] of [
      ['Unary', 'succeeded'],
      ['List', 'unknown']
    ]) {
      const stream = request(session, `/acme.Shop/${name}`, ADMIN).end(frame(Buffer.from('slow')))
      await eventually(() => pending.length > 0, 'the handler runs')
      stream.close(constants.NGHTTP2_CANCEL)
      await eventually(() => activeCalls(port) === 0, 'the call is cancelled')
      pending.pop()!()
      await eventually(() => lines.length > 0, 'the call is recorded')
      const records = take()
      t.match(
        records,
        [{ request: { target: 'slow' }, caller: 'application/ann', from: '127.0.0.1', outcome }],
        'cancelling hides nothing'
      )
      t.equal(records.length, 1)
    }
    t.match(
      await recordsOf('List', ['slow', 'surplus']),
      [[String, { target: 'slow' }, 'unknown']],
      'nor does breaking the protocol'
    )
  })
}

t.test(
  'the instructions of a stream are recorded while it stays open, and those of a reader are bounded',
  async t => {
    const { logger: log, take } = recordingLogger()
    const clock = new ManualClock()
    const { method, calls } = recorder('/acme.Shop/Open', 'bidiStream')
    const audit = (message: Buffer) => (String(message) === 'ack' ? undefined : JSON.parse(String(message)))
    const port = await serve(t, [{ ...method, operation: 'LIST_EVENTS', audit }], { log, clock })
    const stream = request(connect(t, port.port), method.path)
    let sent = 0
    const send = async (...texts: string[]) => {
      stream.write(Buffer.concat(bytes(...texts).map(message => frame(message))))
      sent += texts.length
      await eventually(() => calls[0]?.messages.length === sent, 'the messages have arrived')
    }
    await send('{"stream":"a"}', 'ack', '{"seek":1}', '{"seek":1}')
    clock.advance(1000)
    t.same(
      take().map(({ request, outcome }) => [request, outcome]),
      [
        [{ context: 'default', stream: 'a' }, 'received'],
        [{ context: 'default', stream: 'a', seek: 1 }, 'received']
      ]
    )
    await send(...Array.from({ length: 1100 }, (_, i) => `{"seek":${i + 2}}`))
    clock.advance(1000)
    t.equal(take().length, 118)
    clock.advance(60_000)
    await send('{"seek":0}')
    calls[0]!.call.fail(new ServerError('AXONIQ-2311', 'No'))
    t.match(take(), [{ request: { seek: 0 }, outcome: 'failed', status: 'AXONIQ-2311', skipped: 982 }])
    stream.destroy()
  }
)

t.test('the opening of a stream cannot hide behind an acknowledgement', async t => {
  const describe = STREAM_AUDIT.OpenStream as (message: Buffer) => unknown
  const encode = (request: StreamRequest['request']) => encodeMessage(StreamRequest, { request })
  const ack = encode({ $case: 'acknowledgeProgress', value: { segment: 1, position: 7 } })
  const open = { streamId: 'a', clientId: 'c', initializationProperties: undefined }
  t.equal(describe(ack), undefined)
  t.same(describe(Buffer.concat([ack, encode({ $case: 'open', value: open })])), { stream: 'a', client: 'c' })
})
