import { connect as connectHttp2 } from 'node:http2'
import { type AddressInfo, connect as connectTcp } from 'node:net'
import { createServer } from 'node:tls'
import t from 'tap'
import { unaryMethod } from '../../../src/wire/grpc/index.js'
import { TestAuthority } from '../../support/certificates.js'
import { eventually, exchange, recorder, serve } from './fixture.js'

t.test('serves TLS connections whose records split frames at arbitrary offsets', async t => {
  const { key, certificate: cert } = new TestAuthority(t.testdir()).issue()

  const take = recorder('/test.Service/Take', 'clientStream', ({ call, messages }) => ({
    onHalfClose() {
      for (const message of messages) call.write(message)
      call.end()
    }
  }))
  const echo = unaryMethod('/test.Service/Echo', message => message)
  const server = await serve(t, [take.method, echo], { transport: 'own' })
  const options = { key, cert, ALPNProtocols: ['h2'] }
  const secure = createServer(options, socket => server.transport!.accept(socket))
  await new Promise<void>(resolve => secure.listen(0, '127.0.0.1', resolve))
  t.teardown(() => secure.close())
  const { port } = secure.address() as AddressInfo

  const session = connectHttp2(`https://127.0.0.1:${port}`, { rejectUnauthorized: false })
  t.teardown(() => session.destroy())
  const sent = Array.from({ length: 30 }, (_, index) => Buffer.alloc(index * 3000, index))
  t.strictSame((await exchange(session, '/test.Service/Take', sent)).messages, sent)
  const responses = await Promise.all(
    Array.from({ length: 200 }, (_, index) => exchange(session, echo.path, [Buffer.of(index)]))
  )
  t.ok(responses.every(({ messages, status }, index) => status === '0' && messages[0]?.[0] === index))
  t.equal(session.alpnProtocol, 'h2')

  session.destroy()
  const plain = connectTcp(port, '127.0.0.1')
  plain.on('error', () => {}).end('GET / HTTP/1.1\r\n\r\n')
  await eventually(() => plain.closed, 'a connection without TLS is closed')
})
