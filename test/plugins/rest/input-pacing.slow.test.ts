import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { Scheduler, systemClock } from '../../../src/kernel/index.js'
import { MIB, smallAdmission } from '../../support/admission.js'
import { until } from '../../support/until.js'
import { listener, textRoute } from './fixtures.js'

const HEAD =
  'POST /upload HTTP/1.1\r\nHost: localhost\r\nContent-Type: text/plain\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n'
const TINY_CHUNKS = `${HEAD}${'1\r\na\r\n'.repeat(10_000)}0\r\n\r\n`

/** Opens connections and waits until the server has accepted them, so that their input can arrive in one event loop iteration. */
async function open(
  t: Test,
  connections: number,
  memoryBytesMax: number,
  options: { scheduler?: Scheduler } = {}
) {
  const admission = smallAdmission(memoryBytesMax)
  const http = listener(t, { admission, connectionsMax: 1000, ...options })
  await http.listen([
    textRoute('/upload', 'done', { method: 'POST' }),

    textRoute('/large', '#'.repeat(MIB))
  ])
  const sockets = Array.from({ length: connections }, () => connect(http.port, '127.0.0.1'))
  await Promise.all(sockets.map(socket => once(socket, 'connect')))
  await until('all connections are accepted', () => [...http.measurements()][0]!.value === connections)
  return { sockets, memory: admission.memory }
}

t.test('a small request overtakes input that is expensive to parse', async t => {
  // This clock advances with each slice of input. On the real one, a fast machine parses a whole request in one turn.
  let nowMs = 0
  const scheduler = new Scheduler({
    monotonicMs: () => (nowMs += 0.25),
    defer: task => systemClock.defer(task)
  })
  const { sockets, memory } = await open(t, 21, 256 * MIB, { scheduler })
  const finished: number[] = []
  await Promise.all(
    sockets.map(async (socket, index) => {
      socket.write(index < 20 ? TINY_CHUNKS : `${HEAD}0\r\n\r\n`)
      t.match(await text(socket), /^HTTP\/1.1 200.*done$/s)
      finished.push(index)
    })
  )
  t.ok(finished.indexOf(20) < 10, `the order was ${finished}`)
  await until('the memory is released', () => memory.used === 0)
})

t.test('input that waits is charged, and connections are evicted if there is too much', async t => {
  const { sockets, memory } = await open(t, 100, 32 * MIB)
  const responses = await Promise.all(
    sockets.map(socket => {
      socket.write(TINY_CHUNKS)
      return text(socket).catch(() => '')
    })
  )
  t.ok(responses.includes(''), 'some are evicted')
  t.ok(
    responses.some(response => response.endsWith('done')),
    'others are served'
  )
  await until('the memory is released', () => memory.used === 0)
})

t.test('pipelined requests are all served while unread responses pause the connection', async t => {
  const [socket] = (await open(t, 1, 256 * MIB)).sockets
  const head = `GET /large HTTP/1.1\r\nHost: localhost\r\n${'Name: value\r\n'.repeat(900)}`
  socket!.write(`${`${head}\r\n`.repeat(39)}${head}Connection: close\r\n\r\n`)
  t.equal((await text(socket!)).match(/HTTP\/1.1 200/g)?.length, 40)
})

t.test('a burst of small requests is not evicted while it waits', async t => {
  const { sockets } = await open(t, 200, 48 * MIB)
  const [heavy, light] = [sockets.slice(0, 20), sockets.slice(20)]
  for (const socket of heavy) socket.resume().write(TINY_CHUNKS)
  for (const socket of light) socket.write(`${HEAD}0\r\n\r\n`)
  for (const response of await Promise.all(light.map(text))) t.match(response, /done$/)
  for (const socket of heavy) socket.destroy()
})

t.test('status 408 is only for a client that is late, and not for input that waits for its turn', async t => {
  async function exchange(scheduler: Scheduler, request: string) {
    const http = listener(t, { scheduler, headersTimeoutMs: 200 })
    await http.listen([textRoute('/upload', 'done', { method: 'POST' })])
    const socket = connect(http.port, '127.0.0.1')
    socket.write(request)
    return text(socket)
  }
  let nowMs = 0
  const idle = new Scheduler({ monotonicMs: () => 0, defer() {} })
  const overloaded = new Scheduler({ monotonicMs: () => nowMs, defer() {} })
  t.notOk(overloaded.isSpent, 'the first check starts the budget')
  nowMs += 1000
  t.match(await exchange(idle, 'POST /upload HTTP/1.1\r\n'), /^HTTP\/1.1 408/)
  t.equal(await exchange(overloaded, `${HEAD}0\r\n\r\n`), '')
})
