import { connect as connectTcp, type Socket } from 'node:net'
import t from 'tap'
import { unaryMethod } from '../../../src/wire/grpc/index.js'
import { frame as http2Frame, preface } from '../../hostile/support/raw-connection.js'
import { MIB, smallAdmission } from '../../support/admission.js'
import { request as beginCall, connect, eventually, exchange, frame, recorder, serve } from './fixture.js'

/** Headers of a gRPC POST to /test.Service/Chat: path and content type as literals, the rest from the static table. */
const request = Buffer.concat([
  Buffer.of(0x83, 0x86, 0x04, 18),
  Buffer.from('/test.Service/Chat'),
  Buffer.of(0x0f, 16, 16),
  Buffer.from('application/grpc')
])
const settings = http2Frame(4, 0, 0, Buffer.alloc(0))
const open = (id: number): Buffer => http2Frame(1, 4, id, request)
const reset = (id: number): Buffer => http2Frame(3, 0, id, Buffer.of(0, 0, 0, 8))
const half = http2Frame(9, 0, 1, Buffer.alloc(1000))

/** What an attacker sends repeatedly, keyed by the reason for which its connection is closed (see src/wire/http2/README.md). */
const attacks: Readonly<Record<string, (round: number) => Buffer>> = {
  resets: round =>
    Buffer.concat(
      Array.from({ length: 1000 }, (_, index) => {
        const id = (round * 1000 + index) * 2 + 1
        return Buffer.concat([open(id), reset(id)])
      })
    ),
  idleFrames: () => Buffer.concat(new Array(10_000).fill(http2Frame(6, 0, 0, Buffer.alloc(8)))),
  settings: () => settings,
  headers: round => (round === 0 ? http2Frame(1, 0, 1, request) : half),
  greeting: () => Buffer.alloc(0)
}

t.test('an attacker is disconnected and counted, and other clients are served', async t => {
  const echo = unaryMethod('/test.Service/Echo', message => message)
  const chat = recorder('/test.Service/Chat', 'bidiStream')
  const server = await serve(t, [echo, chat.method], { transport: 'own', sessionCheckMs: 200 })
  const good = connect(t, server.port)
  const ended = (reason: string) =>
    [...server.measurements()].find(
      ({ name, tags }) => name === 'grpc.server.connections.ended' && tags?.reason === reason
    )?.value
  for (const [reason, bytes] of Object.entries(attacks)) {
    const socket = connectTcp(server.port, '127.0.0.1')
    if (reason !== 'greeting') socket.write(Buffer.concat([preface, settings]))
    const attacked = repeat(socket, bytes)
    while (!socket.closed) {
      t.match(
        await exchange(good, echo.path, [Buffer.of(1)]),
        { status: '0' },
        `served during the attack: ${reason}`
      )
      await new Promise(resolve => setTimeout(resolve, 50))
    }
    await attacked
    t.equal(ended(reason), 1, reason)
  }
  await eventually(() => server.connections.open === 1, 'only the good connection is left')
  t.ok(
    chat.calls.every(({ events }) => events.join() === 'cancel'),
    "the attacker's calls were cancelled in their services"
  )
})

/** Sends as fast as the server reads, until the server closes the connection. */
async function repeat(socket: Socket, bytes: (round: number) => Buffer): Promise<void> {
  socket.on('error', () => {})
  socket.resume()
  for (let round = 0; !socket.closed; round++) {
    if (socket.writable && !socket.write(bytes(round)))
      await new Promise(resolve => socket.once('drain', resolve).once('close', resolve))
    await new Promise(resolve => setImmediate(resolve))
  }
}

t.test('incomplete messages from one client do not block other clients', async t => {
  const echo = unaryMethod('/test.Service/Echo', message => message)
  const admission = smallAdmission(2 * MIB)
  const server = await serve(t, [echo], { transport: 'own', admission })
  const greedy = connect(t, server.port)
  const unfinished = beginCall(greedy, echo.path)
  unfinished.write(frame(Buffer.alloc(2_000_000)).subarray(0, 999_990))
  await eventually(() => admission.memory.used > 999_990, 'the limit is nearly reached')
  const other = connect(t, server.port)
  t.match(await exchange(other, echo.path, [Buffer.alloc(200_000)]), { status: '0' })
  t.match(await exchange(greedy, echo.path, [Buffer.alloc(200_000)]), {
    status: '8',
    text: /AXONIQ-1900.*myelin\.admission\.client-percent/
  })
  unfinished.close()
  await eventually(() => admission.memory.used === 0, 'the bytes are released')
  t.match(await exchange(greedy, echo.path, [Buffer.alloc(200_000)]), { status: '0' })
})
