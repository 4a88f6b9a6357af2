import { once } from 'node:events'
import { connect } from 'node:net'
import t from 'tap'
import { type Clock, systemClock } from '../../../src/kernel/index.js'
import { listener, textRoute } from './fixtures.js'

const routes = [textRoute('/', 'here')]
/** An address reserved for documentation (RFC 5737), which no machine has. */
const ABSENT = '203.0.113.1'

t.test('reports the bound port, and releases it on close', async t => {
  const first = listener(t)
  await first.listen(routes)
  t.not(first.port, 0)
  t.equal(await (await fetch(`http://127.0.0.1:${first.port}/`)).text(), 'here')
  const { port } = first
  await first.close()
  const second = listener(t, { port })
  await second.listen(routes)
  t.equal(second.port, port)
})

t.test('skips an address that this machine does not have, as long as another one remains', async t => {
  const created = listener(t, { hosts: [ABSENT, '127.0.0.1'] })
  await created.listen(routes)
  t.equal(await (await fetch(`http://127.0.0.1:${created.port}/`)).text(), 'here')
  await t.rejects(listener(t, { hosts: [ABSENT] }).listen(routes), {
    message:
      /^Cannot listen for HTTP on 203\.0\.113\.1 port 0: .*EADDRNOTAVAIL.*server\.address.*\(server\.port\)$/
  })
})

t.test('fails with a clear error if the port is in use, without trying another address', async t => {
  const first = listener(t)
  await first.listen(routes)
  const second = listener(t, {
    port: first.port,
    hosts: ['127.0.0.1', '127.0.0.2'],
    portProperty: 'its.port'
  })
  await t.rejects(second.listen(routes), {
    message: `Cannot listen for HTTP on 127.0.0.1 port ${first.port}: the port is already in use. Stop the other process, or choose another port (its.port)`
  })
})

t.test('close does not wait for keep-alive connections', async t => {
  const created = listener(t)
  await created.listen(routes)
  await (await fetch(`http://127.0.0.1:${created.port}/`, { headers: { connection: 'keep-alive' } })).text()
  const startMs = performance.now()
  await created.close()
  t.ok(performance.now() - startMs < 3000)
})

t.test(
  'connections beyond the limit are refused and counted, and accepted again when another one closes',
  async t => {
    const created = listener(t, { connectionsMax: 2 })
    await created.listen(routes)
    const metrics = () => [...created.measurements()].slice(0, 2).map(({ value }) => value)
    const open = async () => {
      const socket = connect(created.port, '127.0.0.1')
      socket.on('error', () => {})
      t.teardown(() => socket.destroy())
      await once(socket, 'connect')
      return socket
    }
    const [first] = [await open(), await open()]
    const third = await open()
    third.resume()
    await once(third, 'close')
    t.same(metrics(), [2, 1])
    first!.destroy()
    for (let tries = 0; metrics()[0] === 2 && tries < 500; tries++) await new Promise(setImmediate)
    t.equal(await (await fetch(`http://127.0.0.1:${created.port}/`)).text(), 'here')
  }
)

t.test(
  'a connection without a request is closed after a timeout, or immediately if the client half-closes it',
  async t => {
    const withDefaultTimeout = listener(t)
    await withDefaultTimeout.listen(routes)
    const finished = connect({ port: withDefaultTimeout.port, host: '127.0.0.1', allowHalfOpen: true })
    finished.resume().end()
    await once(finished, 'end')

    const created = listener(t, { headersTimeoutMs: 50 })
    await created.listen(routes)
    for (const beginning of ['', 'GET / HTTP/1.1\r\n']) {
      const silent = connect(created.port, '127.0.0.1')
      silent.resume().write(beginning)
      await once(silent, 'close')
    }
    t.equal(await (await fetch(`http://127.0.0.1:${created.port}/`)).text(), 'here')
  }
)

t.test('throttles a connection that floods an open route', async t => {
  let waits = 0
  const clock: Clock = {
    ...systemClock,
    monotonicMs: () => 0,
    after: (_delayMs, task) => {
      waits++
      return systemClock.after(0, task)
    }
  }
  const created = listener(t, { clock, guard: async () => undefined })
  await created.listen([textRoute('/open', '')])
  const socket = connect(created.port, '127.0.0.1')
  t.teardown(() => socket.destroy())
  for (let i = 0; i < 204; i++) {
    socket.write('GET /open HTTP/1.1\r\nHost: x\r\n\r\n')
    await once(socket, 'data')
  }
  t.equal(waits, 3)
})
