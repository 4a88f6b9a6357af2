import { gzipSync } from 'node:zlib'
import t from 'tap'
import { unaryMethod } from '../../../src/wire/grpc/index.js'
import { connect, eventually, exchange, frame, recorder, request, serve } from './fixture.js'

const MESSAGES = Array.from({ length: 200 }, (_, i) => Buffer.alloc(i, i))
const filler = unaryMethod('/test.Service/Filler', () => Buffer.alloc(0))

function pinnedBytes(messages: readonly Buffer[]): number {
  return [...new Set(messages.map(({ buffer }) => buffer))].reduce(
    (sum, { byteLength }) => sum + byteLength,
    0
  )
}

for (const encoding of ['identity', 'gzip'])
  t.test(`the small messages of a client stream pin little more than their size (${encoding})`, async t => {
    const { method, calls } = recorder('/test.Service/Append', 'clientStream')
    const session = connect(t, (await serve(t, [method, filler])).port)
    const stream = request(session, method.path, { 'grpc-encoding': encoding })
    for (const message of MESSAGES) {
      stream.write(encoding === 'gzip' ? frame(gzipSync(message), 1) : frame(message))
      // These calls share a read buffer with the message, and use up Node's buffer pool.
      await Promise.all([1, 2, 3].map(() => exchange(session, filler.path, [Buffer.alloc(4000)])))
    }
    await eventually(() => calls[0]?.messages.length === MESSAGES.length, 'all messages arrive')
    const { messages } = calls[0]!
    t.same(messages, MESSAGES)
    t.ok(pinnedBytes(messages) < 2 * Buffer.concat(MESSAGES).length, `${pinnedBytes(messages)} bytes`)
  })

t.test('no kind of call gets a small view of a large buffer', async t => {
  const received: Buffer[] = []
  const onMessage = (message: Buffer) => void received.push(message)
  const methods = [
    unaryMethod('/test.Service/unary', message => onMessage(message) ?? message),
    ...(['clientStream', 'serverStream', 'bidiStream'] as const).map(
      kind =>
        recorder(`/test.Service/${kind}`, kind, ({ call }) => ({ onMessage, onHalfClose: () => call.end() }))
          .method
    )
  ]
  const session = connect(t, (await serve(t, [...methods, filler])).port)
  for (const { path } of methods) {
    await Promise.all([
      exchange(session, path, [Buffer.of(1)]),
      exchange(session, filler.path, [Buffer.alloc(40_000)])
    ])
    t.ok(received.pop()!.buffer.byteLength <= 8192, path)
  }
})
