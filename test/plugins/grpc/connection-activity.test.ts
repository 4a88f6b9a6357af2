import type { ClientHttp2Session } from 'node:http2'
import t, { type Test } from 'tap'
import { ManualClock } from '../../../src/kernel/index.js'
import type { GrpcMethod } from '../../../src/wire/grpc/index.js'
import { connectWithSocket, eventually, frame, recorder, request, serve } from './fixture.js'

const PACKAGE = '/io.axoniq.axonserver.grpc'
const PATHS = {
  platform: `${PACKAGE}.control.PlatformService/OpenStream`,
  events: `${PACKAGE}.event.EventStore/ListEvents`,
  subscription: `${PACKAGE}.query.QueryService/Subscription`,
  append: `${PACKAGE}.event.EventStore/AppendEvent`
}

async function setUp(t: Test) {
  const clock = new ManualClock()
  const recorders = new Map(Object.values(PATHS).map(path => [path, recorder(path, 'bidiStream')]))
  const methods = Array.from(recorders, ([path, { method }]) => ({
    ...method,
    isEndless: path !== PATHS.append,
    operation: path === PATHS.platform ? 'AUTHENTICATED' : 'READ_EVENTS'
  }))
  const port = await serve(t, methods as GrpcMethod[], { clock })
  /** Opens a call, and resolves with its server side once its first message has arrived. */
  const open = async (session: ClientHttp2Session, path: string) => {
    const { calls } = recorders.get(path)!
    const index = calls.length
    request(session, path).write(frame(Buffer.of(1)))
    await eventually(() => calls[index]?.messages.length === 1, 'the call has arrived')
    return calls[index]!.call
  }
  const join = async () => {
    const { session } = connectWithSocket(t, port.port)
    const platform = await open(session, PATHS.platform)
    return { session, platform, idleMs: () => port.idleTimesMs().get(platform.peer) }
  }
  return { clock, port, open, join }
}

t.test('a connection is idle from the end of its last call or its last event', async t => {
  const { clock, open, join } = await setUp(t)
  const [{ session, platform, idleMs }, other] = [await join(), await join()]
  for (const path of [PATHS.append, PATHS.subscription]) {
    const call = await open(session, path)
    clock.advance(500)
    t.equal(idleMs(), 0, path)
    call.end()
    clock.advance(100)
    t.equal(idleMs(), 100)
  }
  const events = await open(session, PATHS.events)
  clock.advance(200)
  platform.write(Buffer.of(1))
  t.equal(idleMs(), 200, 'neither a silent event stream nor a heartbeat counts')
  events.write(Buffer.of(1))
  t.same([idleMs(), other.idleMs()], [0, Number.POSITIVE_INFINITY])
})

t.test('calls that a proxy sends over other connections count for the clients behind it', async t => {
  const { clock, port, open, join } = await setUp(t)
  const { idleMs } = await join()
  const { session, socket } = connectWithSocket(t, port.port)
  await open(session, PATHS.append)
  clock.advance(500)
  t.equal(idleMs(), 0)
  socket.destroy()
  await eventually(() => port.idleTimesMs().size === 1, 'the connection is forgotten')
  clock.advance(100)
  t.equal(idleMs(), 100)
})
