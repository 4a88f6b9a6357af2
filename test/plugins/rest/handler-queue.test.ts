import { connect } from 'node:net'
import t, { type Test } from 'tap'
import { createAuthGuard } from '../../../plugins/rest/access/guard.js'
import { Sessions } from '../../../plugins/rest/access/sessions.js'
import { ManualClock } from '../../../src/kernel/index.js'
import type { HttpRoute } from '../../../src/wire/index.js'
import { accessControl } from '../../support/access-control.js'
import { until } from '../../support/cluster-processes.js'
import { listener } from './fixtures.js'

const ROLES = ['READ_EVENTS@default']

/** Opens a port whose handler takes 4 ms, or 1 ms for the caller `cheap`. The port's next event loop iteration begins only when the test calls `iterate`. */
async function start(t: Test) {
  const clock = new ManualClock()
  const deferred: (() => void)[] = []
  clock.defer = task => void deferred.push(task)
  const { gate } = accessControl({ heavy: ROLES, light: ROLES, cheap: ROLES })
  const guard = createAuthGuard({ gate, sessions: new Sessions(clock, 1000), clientOf: () => undefined })
  const http = listener(t, { clock, guard })
  const served: string[] = []
  const handle: HttpRoute['handle'] = async ({ rights }) => {
    await Promise.resolve()
    clock.advance(rights.identity.name === 'cheap' ? 1 : 4)
    served.push(rights.identity.name)
    return {}
  }
  await http.listen([{ method: 'GET', path: '/a', operation: 'LIST_EVENTS', handle }])
  const port = {
    send(token: string, requests = 1) {
      const socket = connect(http.port, '127.0.0.1').on('error', () => {})
      t.teardown(() => socket.destroy())
      socket.write(`GET /a HTTP/1.1\r\nHost: a\r\nAxonIQ-Access-Token: ${token}\r\n\r\n`.repeat(requests))
      return socket
    },
    untilWaiting: (count: number) =>
      until(`${count} requests wait`, () =>
        [...http.measurements()].some(
          metric => metric.name === 'myelin.http.waiting' && 'value' in metric && metric.value === count
        )
      ),
    /** Returns the callers that were served in the iteration. */
    async iterate() {
      deferred.shift()!()
      await new Promise(resolve => setImmediate(resolve))
      return served.splice(0)
    }
  }
  port.send('light')
  await until(
    'an idle queue starts a handler without waiting for an iteration',
    () => served.pop() !== undefined
  )
  return port
}

t.test('handlers start in time slices, one per connection, and callers take turns', async t => {
  const { send, untilWaiting, iterate } = await start(t)
  for (let i = 0; i < 20; i++) send('heavy', 3)
  await untilWaiting(20)
  send('light')
  await untilWaiting(21)
  t.same(await iterate(), ['heavy', 'light', 'heavy'])
  t.same(await iterate(), ['heavy', 'heavy', 'heavy'])
})

t.test('a turn is a share of time, so cheap requests are not paced by costly ones', async t => {
  const { send, untilWaiting, iterate } = await start(t)
  for (let i = 0; i < 5; i++) send('heavy')
  await untilWaiting(5)
  for (let i = 0; i < 10; i++) send('cheap')
  await untilWaiting(15)
  t.same(await iterate(), ['heavy', 'cheap', 'cheap', 'cheap', 'cheap', 'heavy'])
})

t.test('pipelined requests are served in time slices', async t => {
  const { send, untilWaiting, iterate } = await start(t)
  send('heavy', 32)
  for (let remaining = 32; remaining > 0; ) {
    await untilWaiting(1)
    const { length } = await iterate()
    t.ok(length >= 1 && length <= 3)
    remaining -= length
  }
})

t.test('a waiting request is dropped when its caller disconnects', async t => {
  const { send, untilWaiting, iterate } = await start(t)
  const socket = send('heavy')
  send('light')
  await untilWaiting(2)
  socket.destroy()
  await untilWaiting(1)
  t.same(await iterate(), ['light'])
})
