import { once } from 'node:events'
import { connect as connectTcp } from 'node:net'
import t from 'tap'
import type { GrpcPort } from '../../../plugins/grpc/grpc-port.js'
import { unaryMethod } from '../../../src/wire/grpc/index.js'
import { testTransport } from '../../support/transport.js'
import { connect, eventually, exchange, serve } from './fixture.js'

const echo = unaryMethod('/test.Service/Echo', message => message)
const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
const settings = Buffer.from('000000040000000000', 'hex')

t.test(
  'with keepalive disabled, closes connections that do not speak HTTP/2 but keeps idle clients',
  async t => {
    const server = await serve(t, [echo], { keepAliveMs: 0, sessionCheckMs: 50 })
    const silent = connect(t, server.port)
    await once(silent, 'connect')
    const attacks = {
      nothing: '',
      'a preface alone': preface.toString('hex'),
      'a frame larger than allowed': 'ffffff000000000001',
      'DATA on stream 0': '00000100000000000041',
      'headers that are not HPACK': '000004010400000001ffffffff',
      noise: Buffer.from(Array.from({ length: 5000 }, (_, index) => (index * 7919) & 255)).toString('hex')
    }
    for (const [name, hex] of Object.entries(attacks)) {
      const socket = connectTcp(server.port, '127.0.0.1')
      socket.on('error', () => {})
      const opening = hex === '' || hex.startsWith(preface.toString('hex')) ? [] : [preface, settings]
      socket.write(Buffer.concat([...opening, Buffer.from(hex, 'hex')]))
      socket.resume()
      await once(socket, 'close')
      await eventually(() => server.connections.open === 1, `the connection with ${name} is closed`)
    }
    // Under grpc-js, Node.js itself closes the four connections with a protocol error, so the server does not count them.
    const counts = testTransport === 'grpc-js' ? [2, 6] : [6]
    t.ok(counts.includes(endedConnections(server)), `${endedConnections(server)} connections were counted`)
    const gone = connectTcp(server.port, '127.0.0.1')
    gone.write(Buffer.concat([preface, settings, Buffer.from(attacks['DATA on stream 0'], 'hex')]))
    await once(gone, 'data')
    gone.destroy()
    await eventually(
      () => server.connections.open === 1,
      'a misbehaving client is removed after it disconnects'
    )
    t.match(await exchange(silent, '/test.Service/Echo', [Buffer.of(1)]), { status: '0' })
  }
)

t.test('a client that closes before sending a request is removed immediately', async t => {
  const server = await serve(t, [echo])
  for (const opening of [Buffer.alloc(0), preface, Buffer.concat([preface, settings])]) {
    const socket = connectTcp({ port: server.port, host: '127.0.0.1', allowHalfOpen: true })
    socket.resume().write(opening)
    socket.end()
    await once(socket, 'end')
    await eventually(() => server.connections.open === 0, 'the server has closed its side')
  }
  t.equal(endedConnections(server), 0, 'the periodic check was not needed')
})

t.test('a suspended client stays connected when keepalive is disabled', async t => {
  const server = await serve(t, [echo], { keepAliveMs: 0, sessionCheckMs: 30 })
  const socket = connectTcp(server.port, '127.0.0.1')
  t.teardown(() => socket.destroy())
  socket.write(Buffer.concat([preface, settings]))
  let received = ''
  socket.on('data', chunk => {
    received += chunk.toString('hex')
  })
  const pings = () => received.split('0000080600').length - 1
  // A Node.js HTTP/2 session stalls without emitting an event after a protocol error, so the server probes it with a ping.
  const expected = testTransport === 'grpc-js' ? 1 : 0
  await eventually(() => pings() >= expected, 'the ping was sent')
  await new Promise(resolve => setTimeout(resolve, 300))
  t.equal(server.connections.open, 1)
  t.equal(pings(), expected, 'there was only one ping')
})

t.test('a client can ping at a high rate, as grpc-java does while reading', async t => {
  const server = await serve(t, [echo])
  const session = connect(t, server.port)
  for (let sent = 0; sent < 300; sent++) await new Promise(resolve => session.ping(resolve))
  t.notOk(session.destroyed)
  t.equal((await exchange(session, '/test.Service/Echo', [Buffer.of(1)])).messages.length, 1)
})

function endedConnections(server: GrpcPort): number {
  const ended = [...server.measurements()].filter(({ name }) => name === 'grpc.server.connections.ended')
  return ended.reduce((sum, { value }) => sum + value, 0)
}
