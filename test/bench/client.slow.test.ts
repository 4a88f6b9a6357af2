import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type ServerHttp2Stream } from 'node:http2'
import type { AddressInfo } from 'node:net'
import t from 'tap'
import { Connection, STREAM_WINDOW_BYTES } from '../../bench/grpc/connection.js'
import { MessageReader } from '../../bench/grpc/message-reader.js'
import { field, message } from '../../bench/grpc/protobuf.js'
import { withMyelin } from '../../bench/systems/myelin.js'
import { PATHS } from '../../bench/systems/myelin-client.js'
import { fill, openLoad, WORKLOADS } from '../../bench/workloads.js'
import { SourceEventsResponse } from '../../src/wire/generated/dcb.js'
import { decodeMessage, GrpcStatus } from '../../src/wire/index.js'

t.test('messages do not depend on how the response is split', async t => {
  const texts = ['first', '', 'x'.repeat(300), 'last']
  const bytes = message(...texts.flatMap(text => [Buffer.of(0, 0, 0, text.length >> 8, text.length), text]))
  for (const size of [1, 2, 3, 7, 100, bytes.length]) {
    const received: string[] = []
    const reader = new MessageReader((chunk, from, to) => received.push(chunk.toString('utf8', from, to)))
    for (let at = 0; at < bytes.length; at += size) reader.push(bytes, at, Math.min(bytes.length, at + size))
    t.strictSame(received, texts, `in chunks of ${size}`)
  }
})

t.test("the client obeys another implementation's small windows and stream limit", async t => {
  const server = createServer({ settings: { maxConcurrentStreams: 2, initialWindowSize: 1000 } })
  server.on('stream', (stream: ServerHttp2Stream) => {
    stream.respond({ ':status': 200 }, { waitForTrailers: true })
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' })).pipe(stream)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const connection = await Connection.open((server.address() as AddressInfo).port)
  t.teardown(() => {
    connection.close()
    server.close()
  })
  const echo = async (request: Buffer, i: number) => {
    let response: Buffer | undefined
    await connection.call(`/echo/${i % 3}`, request, (bytes, from, to) => {
      response = Buffer.from(bytes.subarray(from, to))
    })
    return response?.equals(request)
  }
  const requests = [100_000, 0, 10, 70_000, 995, 996, 5].map(size => randomBytes(size))
  t.strictSame(
    await Promise.all(requests.map(echo)),
    requests.map(() => true)
  )
})

t.test('the client works against a server with TLS', t =>
  withMyelin({ tls: true }, async myelin => {
    for (const classic of [false, true]) {
      await fill(myelin, 1000, { classic })
      const client = await myelin.connect({ classic })
      await t.resolves(client.replay(1000), 'a replay reads every event')
      await t.rejects(client.source(7, 9), /expected 9 .*, but got 10/, 'a wrong count is an error')
      await t.resolves(client.append(7, 10, await client.source(7, 10)), 'a current append succeeds')
      await t.rejects(client.append(7, 0, 0), /failed with status [1-9]/, 'a conflicting append fails')
      client.close()
    }

    const client = await myelin.connect()
    await t.rejects(client.command(-1), /AXONIQ-4000/, 'a command without a handler fails')
    await client.handleCommands(-1)
    await t.resolves(client.command(-1), 'the connection remains usable')
    client.close()
    const commands = (await openLoad(myelin, WORKLOADS['command-64']))!
    await t.resolves(
      Promise.all(Array.from({ length: 64 }, (_, loop) => commands.operation(loop))),
      'commands get their responses'
    )
    await commands.close()

    const { connection } = await myelin.connect()
    await t.rejects(connection.call('/no.Such/Method', message()), { code: GrpcStatus.UNIMPLEMENTED })
    const payload = randomBytes(2 * STREAM_WINDOW_BYTES)
    const tag = field(2, field(1, 'size'), field(2, 'large'))
    await connection.call(
      PATHS.append,
      field(2, field(1, field(1, 'id'), field(3, 'Large'), field(5, payload)), tag)
    )
    const received: Buffer[] = []
    await connection.call(PATHS.source, field(2, field(1, tag)), (bytes, from, to) => {
      const { result } = decodeMessage(SourceEventsResponse, bytes.subarray(from, to))
      if (result?.$case === 'event') received.push(Buffer.from(result.value.event!.payload))
    })
    t.ok(Buffer.concat(received).equals(payload), 'a message larger than both windows arrives intact')

    const waiting = connection.call(PATHS.stream, message())
    myelin.server().killNow()
    await t.rejects(waiting, 'a call fails when the server dies')
  })
)
