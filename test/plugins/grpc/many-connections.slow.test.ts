import { Duplex } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { BuiltInTransport } from '../../../plugins/grpc/built-in/built-in-transport.js'
import { ManualClock, Scheduler } from '../../../src/kernel/index.js'
import { PREFACE } from '../../../src/wire/http2/protocol.js'
import { frame, grpcHeaders, headerBlock } from '../../hostile/support/raw-connection.js'
import { MIB, smallAdmission, testOwner } from '../../support/admission.js'
import { defaults, eventually } from './fixture.js'

const GREETING = Buffer.concat([PREFACE, frame(4, 0, 0, Buffer.alloc(0))])
const FILLER = frame(0xfa, 0, 0, Buffer.alloc(16_384))
const call = (path: string, id = 1) =>
  frame(1, 4, id, headerBlock({ ':method': 'POST', ':scheme': 'http', ':path': path, ...grpcHeaders }))

/** Starts a transport on which each call takes `callMs` of simulated time. A connection's address is the name of its context. */
function start(
  t: Test,
  { callMs = 1, keepAliveMs = 0, memoryBytesMax = 256 * MIB, isUnauthenticated = false } = {}
) {
  const clock = new ManualClock()
  const { memory } = smallAdmission(memoryBytesMax)
  const served: string[] = []
  const options = {
    ...defaults,
    clock,
    scheduler: new Scheduler(clock),
    memory,
    keepAliveMs,
    keepAliveTimeoutMs: keepAliveMs,
    sessionCheckMs: 60_000,
    isUnauthenticated: () => isUnauthenticated,
    ownerOf: (peer: string) => testOwner(peer, peer.split(':')[0]),
    serve(path: string) {
      served.push(path)
      clock.advance(callMs)
      return false
    }
  }
  const transport = new BuiltInTransport(options)
  t.teardown(() => transport.destroy())
  async function open(remoteAddress: string, length: number, isReading = true) {
    const sockets = Array.from({ length }, (_, remotePort) => {
      const socket = new Duplex({ read() {}, write: (_bytes, _encoding, done) => isReading && done() })
      transport.accept(Object.assign(socket, { remoteAddress, remotePort }))
      socket.push(GREETING)
      return socket
    })
    await setImmediate()
    return sockets
  }
  const waiting = () =>
    [...transport.measurements()].find(({ name }) => name === 'grpc.server.connections.waiting')
  return { clock, memory, served, open, waiting }
}

for (const callMs of [0.125, 1])
  for (const isUnauthenticated of [false, true])
    t.test(
      `simultaneous input is spread out, and contexts take turns (${callMs} ms, unauthenticated: ${isUnauthenticated})`,
      async t => {
        const { memory, served, open, waiting } = start(t, { callMs, isUnauthenticated })
        const noisy = await open('noisy', 900)
        const [quiet] = await open('quiet', 1)
        for (const socket of noisy) socket.push(call('/noisy'))
        quiet!.push(call('/first'))
        quiet!.push(call('/second', 3))
        t.ok(served.length * callMs < 100, `${served.length} calls in one iteration`)
        t.match(waiting(), { value: 901 - served.length })
        await eventually(() => served.length === 902, 'all calls are served')
        t.same(
          served.slice(0, 500).filter(path => path !== '/noisy'),
          ['/first', '/second']
        )
        t.match(waiting(), { value: 0 })
        await eventually(() => memory.used === 0, 'the memory is released')
      }
    )

for (const isUnauthenticated of [false, true])
  t.test(
    `input that waits is charged, and can be evicted (unauthenticated: ${isUnauthenticated})`,
    async t => {
      const { memory, open } = start(t, { memoryBytesMax: MIB, isUnauthenticated })
      const sockets = await open('noisy', 45)
      for (const socket of sockets) socket.push(Buffer.concat([call('/noisy'), FILLER, FILLER, FILLER]))
      await setImmediate()
      t.ok(sockets.some(({ destroyed }) => destroyed))
      for (const socket of sockets) socket.destroy()
      await eventually(() => memory.used === 0, 'the memory is released')
    }
  )

t.test('bulk input pauses after a small call in another context, but not in its own', async t => {
  const { clock, served, open } = start(t, { callMs: 0 })
  const [[bulk, own], [quiet]] = [await open('noisy', 2), await open('quiet', 1)]
  own!.push(call('/own'))
  bulk!.push(Buffer.concat([call('/first'), FILLER]))
  quiet!.push(call('/quiet'))
  bulk!.push(Buffer.concat([call('/second', 3), FILLER]))
  for (let i = 0; i < 5; i++) await setImmediate()
  t.same(served, ['/own', '/first', '/quiet'])
  clock.advance(3)
  await eventually(() => served.includes('/second'), 'the bulk input continues')
})

// TLS delivers one record per chunk, and the sender chooses their size.
for (const chunkBytes of [16_367, 512])
  t.test(`bulk input also pauses if it arrives in chunks of ${chunkBytes} bytes`, async t => {
    const { clock, served, open } = start(t, { callMs: 0 })
    const [[bulk], [quiet]] = [await open('noisy', 1), await open('quiet', 1)]
    quiet!.push(call('/quiet'))
    const input = Buffer.concat([FILLER, call('/bulk')])
    for (let at = 0; at < input.length; at += chunkBytes) bulk!.push(input.subarray(at, at + chunkBytes))
    for (let i = 0; i < 5; i++) await setImmediate()
    t.same(served, ['/quiet'])
    clock.advance(3)
    await eventually(() => served.includes('/bulk'), 'the bulk input continues')
  })

t.test('small calls do not add up to bulk input over time', async t => {
  const { served, open } = start(t, { callMs: 0 })
  const [[steady], [quiet]] = [await open('steady', 1), await open('quiet', 1)]
  quiet!.push(call('/quiet'))
  for (let i = 0; i < 10; i++) {
    steady!.push(Buffer.concat([call('/steady', 2 * i + 1), frame(0xfa, 0, 0, Buffer.alloc(4000))]))
    await setImmediate()
  }
  t.equal(served.length, 11)
})

t.test('a flood of small calls does not starve the bulk input of another context', async t => {
  const { clock, served, open } = start(t, { callMs: 0.5 })
  const [[bulk], flood] = [await open('bulk', 1), await open('flood', 16)]
  for (let id = 1; id < 2000; id += 2) bulk!.push(Buffer.concat([call('/bulk', id), FILLER]))
  for (let id = 1; id < 80; id += 2) {
    for (const socket of flood) socket.push(call('/flood', id))
    await setImmediate()
    clock.advance(0)
  }
  const share = served.filter(path => path === '/bulk').length / served.length
  t.ok(share > 1 / 3, `bulk input had ${share} of the time`)
})

t.test('output that a socket does not accept is charged, and can be evicted', async t => {
  const { clock, memory, open } = start(t, { memoryBytesMax: MIB })
  const stuck = await open('noisy', 900, false)
  const [reader] = await open('noisy', 1)
  clock.advance(100)
  await setImmediate()
  t.ok(stuck.some(({ destroyed }) => destroyed))
  t.notOk(reader!.destroyed)
  for (const socket of stuck) socket.destroy()
  await eventually(() => memory.used === 0, 'the memory is released')
})

t.test('input that waits is processed even if its connection closes, or its keepalive times out', async t => {
  const { served, open } = start(t, { callMs: 2, keepAliveMs: 100 })
  const sockets = await open('noisy', 500)
  for (const socket of sockets) socket.push(call('/noisy'))
  sockets.at(-1)!.destroy()
  await eventually(() => served.length === 500, 'all calls are served')
})

t.test('unauthenticated input is still throttled after it has waited', async t => {
  const { served, open } = start(t, { isUnauthenticated: true })
  const sockets = await open('noisy', 61)
  for (const socket of sockets.slice(2)) socket.push(call('/noisy'))
  sockets[0]!.push(Buffer.concat([FILLER, call('/throttled')]))
  sockets[1]!.push(call('/last'))
  await eventually(() => served.includes('/last'), 'all connections have had their turn')
  t.notOk(served.includes('/throttled'))
})

t.test('each chunk in a paused socket is charged for its overhead', async t => {
  const { memory, open } = start(t, { callMs: 10 })
  const [socket] = await open('noisy', 1)
  socket!.push(Buffer.concat([call('/noisy'), FILLER]))
  for (const byte of FILLER) socket!.push(Buffer.of(byte))
  t.ok(memory.used > 300 * FILLER.length)
  await eventually(() => memory.used === 0, 'the memory is released')
})
