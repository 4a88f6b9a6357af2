import { EventEmitter } from 'node:events'
import type { ServerResponse } from 'node:http'
import { connect } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { eventRoute } from '../../../plugins/add-ons/dashboard/event-route.js'
import type { EventPage } from '../../../plugins/add-ons/dashboard/state.js'
import { type AuthGuard, createAuthGuard } from '../../../plugins/rest/access/guard.js'
import { Sessions } from '../../../plugins/rest/access/sessions.js'
import { HandlerQueue } from '../../../plugins/rest/handler-queue.js'
import { LimitMeters } from '../../../plugins/rest/meters/limit-meters.js'
import { type Reservation, SERVER_OWNER } from '../../../src/kernel/index.js'
import type { HttpRoute, RouteInput } from '../../../src/wire/index.js'
import { accessControl } from '../../support/access-control.js'
import { manualScheduler } from '../../support/scheduler.js'
import { until } from '../../support/until.js'
import { listener } from './fixtures.js'

const ROLES = ['READ_EVENTS@default']

/** Makes all who call `wait` continue together, once `open` has been called. */
function latch() {
  let count = 0
  let resolve!: () => void
  const opened = new Promise<void>(done => {
    resolve = done
  })
  const reach = (waiters: number) => until(`${waiters} requests wait together`, () => count === waiters)
  return {
    reach,
    wait() {
      count++
      return opened
    },
    async open(waiters: number) {
      await reach(waiters)
      resolve()
      await setImmediate()
    }
  }
}

/**
 * Opens a port on which requests wait for `authenticated`. By default, its handler takes 2 ms, or 0.5 ms for the caller `cheap`. The next
 * event loop iteration begins only when the test calls `iterate`.
 */
async function start(t: Test, handler?: HttpRoute['handle']) {
  const { scheduler, clock, iterate } = manualScheduler()
  const { gate } = accessControl({ heavy: ROLES, light: ROLES, cheap: ROLES })
  const check = createAuthGuard({ gate, sessions: new Sessions(clock, 1000), clientOf: () => undefined })
  const authenticated = latch()
  const guard: AuthGuard = request => authenticated.wait().then(() => check(request))
  const http = listener(t, { clock, scheduler, guard })
  const served: string[] = []
  const handle: HttpRoute['handle'] = async ({ rights }) => {
    await Promise.resolve()
    clock.advance(rights.identity.name === 'cheap' ? 0.5 : 2)
    served.push(rights.identity.name)
    return {}
  }
  await http.listen([{ method: 'GET', path: '/a', operation: 'LIST_EVENTS', handle: handler ?? handle }])
  let sent = 0
  return {
    scheduler,
    clock,
    served,
    /** Resolves once the requests have arrived, so that they are in the order of the calls. */
    async send(token: string, connections = 1, requests = 1) {
      const sockets = Array.from({ length: connections }, () => {
        const socket = connect(http.port, '127.0.0.1').on('error', () => {})
        t.teardown(() => socket.destroy())
        socket.write(`GET /a HTTP/1.1\r\nHost: a\r\nAxonIQ-Access-Token: ${token}\r\n\r\n`.repeat(requests))
        return socket
      })
      sent += connections * requests
      await authenticated.reach(sent)
      return sockets
    },
    authenticate: () => authenticated.open(sent),
    untilWaiting: (count: number) =>
      until(`${count} requests wait`, () =>
        [...http.measurements()].some(
          metric => metric.name === 'myelin.http.waiting' && 'value' in metric && metric.value === count
        )
      ),
    /** Returns the callers that were served in the iteration. */
    async iterate() {
      served.length = 0
      await iterate()
      return [...served]
    }
  }
}

t.test('handlers start in turns, one per connection, and callers take turns', async t => {
  const { send, authenticate, untilWaiting, iterate, served } = await start(t)
  await send('heavy', 20, 3)
  await send('light')
  await authenticate()
  t.same(
    served,
    Array(3).fill('heavy'),
    'an idle node serves one connection without waiting for an iteration'
  )
  await untilWaiting(20)
  t.same(await iterate(), ['heavy', 'light', 'heavy', 'heavy', 'heavy'])
  t.same(await iterate(), Array(5).fill('heavy'))
})

t.test('a turn is a share of time, so cheap requests are not paced by costly ones', async t => {
  const { send, authenticate, iterate } = await start(t)
  await send('heavy', 5)
  await send('cheap', 10)
  await authenticate()
  const turns = ['heavy', ...Array(4).fill('cheap')]
  t.same(await iterate(), [...turns, ...turns, 'heavy'])
})

t.test('pipelined requests are served in turns', async t => {
  const { send, authenticate, untilWaiting, iterate, served } = await start(t)
  await send('heavy', 1, 32)
  await authenticate()
  await untilWaiting(1)
  t.ok(served.length <= 5)
  for (let remaining = 32 - served.length; remaining > 0;) {
    await untilWaiting(1)
    const { length } = await iterate()
    t.ok(length >= 1 && length <= 5)
    remaining -= length
  }
})

t.test('a waiting request is dropped when its caller disconnects', async t => {
  const { send, authenticate, untilWaiting, iterate, scheduler } = await start(t)
  await send('cheap')
  const [socket] = await send('heavy')
  await send('light')
  await authenticate()
  await untilWaiting(2)
  socket!.destroy()
  await untilWaiting(1)
  t.equal(scheduler.waiting, 1)
  t.same(await iterate(), ['light'])
})

t.test('a request that has had its turn leaves no listener on its response', async t => {
  const { scheduler, clock, iterate } = manualScheduler()
  scheduler.run('other', () => clock.advance(10))
  const socket = { destroyed: false }
  const response = Object.assign(new EventEmitter(), { socket, req: { socket } }) as unknown as ServerResponse
  const started = new HandlerQueue(scheduler, new LimitMeters()).start(SERVER_OWNER, response, () => {})
  t.equal(response.listenerCount('close'), 1)
  await Promise.all([iterate(), started])
  t.equal(response.listenerCount('close'), 0)
})

t.test('handlers that return together have their responses encoded in turns', async t => {
  const shared = latch()
  const port = await start(t, async ({ rights }) => {
    await shared.wait()
    const toJSON = () => {
      port.clock.advance(2)
      return port.served.push(rights.identity.name)
    }
    return { json: { toJSON } }
  })
  const sockets = await port.send('heavy', 50)
  await port.send('light')
  await port.authenticate()
  await port.iterate()
  await shared.open(51)
  t.equal(port.served.length, 6, 'the budget, and one more')
  t.same(await port.iterate(), ['heavy', 'light', 'heavy', 'heavy', 'heavy'])
  for (const socket of sockets) socket.destroy()
  await until('the responses to disconnected callers are dropped', () => port.scheduler.waiting === 0)
})

t.test('a JSON result is charged while it waits to be encoded', async t => {
  const shared = latch()
  const reservations: Reservation[] = []
  const port = await start(t, async ({ memory }) => {
    reservations.push(memory)
    await shared.wait()
    const rows = Array.from({ length: 1000 }, () => ({ name: 'x'.repeat(1000) }))
    return { json: { rows, toJSON: () => port.clock.advance(20) ?? 0 } }
  })
  await port.send('heavy', 5)
  await port.authenticate()
  await port.iterate()
  await shared.open(5)
  t.equal(reservations.filter(({ amount }) => amount > 1_000_000).length, 3)
})

t.test('the result of a costly handler is encoded before the next such handler starts', async t => {
  const port = await start(t, () => {
    port.clock.advance(20)
    port.served.push('built')
    return { json: { toJSON: () => port.served.push('encoded') } }
  })
  await port.send('heavy', 5)
  await port.authenticate()
  t.same(port.served, ['built', 'encoded'])
  for (let i = 0; i < 4; i++) t.same(await port.iterate(), ['built', 'encoded'])
})

t.test('results that are built in turns after an await do not pile up uncharged', async t => {
  const shared = latch()
  const port = await start(t, async ({ memory }) => {
    await shared.wait()
    await port.scheduler.nextTurn(memory.owner)
    port.clock.advance(20)
    port.served.push('built')
    return { json: { toJSON: () => port.served.push('encoded') } }
  })
  await port.send('heavy', 5)
  await port.authenticate()
  await port.iterate()
  await shared.open(5)
  for (let i = 0; i < 5; i++) t.same(await port.iterate(), ['built', 'encoded'])
})

t.test('a streamed body is produced in turns', async t => {
  async function* chunks() {
    for (let i = 0; i < 100; i++) {
      port.clock.advance(1)
      yield `${port.served.push('chunk')}`
    }
  }
  const port = await start(t, () => ({ body: chunks() }))
  await port.send('heavy')
  await port.authenticate()
  await until('the stream waits', () => port.scheduler.waiting === 1)
  t.equal(port.served.length, 10)
})

t.test('a response is charged while it waits for its turn', async t => {
  const data = 'x'.repeat(1_000_000)
  const page = {
    firstPosition: 0,
    lastPosition: 0,
    events: [{ payloadBase64: data, metaData: [] }]
  } as unknown as EventPage
  const events = eventRoute({ events: async () => page })
  const handlers: Record<string, HttpRoute['handle']> = {
    body: () => ({ body: data }),
    'page of events': request => events.handle(request, { query: {} } as RouteInput)
  }
  for (const [name, handle] of Object.entries(handlers)) {
    const shared = latch()
    const charged: Reservation[] = []
    const port = await start(t, async (request, input) => {
      await shared.wait()
      port.scheduler.run('other', () => port.clock.advance(10))
      charged.push(request.memory)
      return handle(request, input)
    })
    await port.send('heavy', 5)
    await port.authenticate()
    await port.iterate()
    await shared.open(5)
    const uncharged = charged.filter(({ amount, isClosed }) => !isClosed && amount < data.length)
    t.equal(uncharged.length, 0, name)
  }
})
