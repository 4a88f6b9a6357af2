import t from 'tap'
import type { Clock } from '../../../src/kernel/index.js'
import type { ClientSession } from '../../../src/messaging/platform/client-session.js'
import { HeartbeatMonitor } from '../../../src/messaging/platform/heartbeat-monitor.js'
import { ServerError } from '../../../src/wire/index.js'
import { unhurriedScheduler } from '../../support/scheduler.js'
import { defaultOptions, FakeStream, messagingWith } from '../fixtures.js'
import { connect } from '../platform-fixtures.js'

t.test('heartbeats', async t => {
  t.test('are sent every 500 ms after 5 s, without an id, to client versions that support them', async t => {
    const { messaging, clock } = messagingWith()
    const young = connect(messaging)
    const old = connect(messaging, { clientId: 'old', version: '4.2.0' })
    clock.advance(4999)
    t.equal(young.out.written.length, 0)
    clock.advance(1)
    t.equal(young.out.written.length, 1)
    clock.advance(2000)
    t.equal(young.out.written.length, 5)
    t.match(young.out.instructions()[0], { request: { $case: 'heartbeat' }, instructionId: '' })
    t.equal(old.out.written.length, 0)
  })

  t.test('do not accumulate for a client that does not read', async t => {
    const { messaging, clock } = messagingWith()
    const { out, session } = connect(messaging)
    out.flowingMax = 1
    clock.advance(8000)
    t.equal(out.written.length, 1)
    out.flowingMax = Number.POSITIVE_INFINITY
    session.resume()
    clock.advance(500)
    t.equal(out.written.length, 2)
  })

  t.test('do not time out because the server itself was paused', t => {
    let nowMs = 0
    const tasks: (() => void)[] = []
    const clock: Clock = {
      now: () => nowMs,
      monotonicMs: () => nowMs,
      defer: task => task(),
      after: (_delayMs, task) => {
        task()
        return { cancel: () => {} }
      },
      every: (_intervalMs, task) => {
        tasks.push(task)
        return { cancel: () => {} }
      }
    }
    const monitored = { lastHeartbeatMs: 0, hasBackpressure: false, version: '', write: () => true }
    const silent: unknown[] = []
    const sessions = [monitored as unknown as ClientSession]
    new HeartbeatMonitor(
      defaultOptions.heartbeat,
      { clock, scheduler: unhurriedScheduler() },
      () => sessions,
      session => silent.push(session)
    )
    const check = tasks[1]!
    nowMs = 60_000
    check()
    t.same(silent, [], 'no client is reported after a minute in which the process was paused')
    nowMs += 1000
    check()
    t.same(silent, [monitored], 'the client has had time to respond')
    t.end()
  })

  t.test('are sent only if enabled', async t => {
    const { messaging, clock } = messagingWith({ heartbeat: { ...defaultOptions.heartbeat, enabled: false } })
    const { out, session } = connect(messaging)
    session.heartbeat()
    clock.advance(60_000)
    t.same(out.written, [])
    t.equal(out.ended, 'open')
  })

  t.test('are not expected from a client that never sent one', async t => {
    const { messaging, clock } = messagingWith()
    const { out } = connect(messaging)
    clock.advance(60_000)
    t.equal(out.ended, 'open')
  })

  t.test('a client that is silent for 5 s is disconnected, with its handlers in that context', async t => {
    const { messaging, clock } = messagingWith()
    const silent: string[] = []
    messaging.platform.addListener({ clientTimedOut: ({ clientId }) => silent.push(clientId) })
    const client = connect(messaging)
    const alive = connect(messaging, { clientId: 'alive' })
    const handlerOf = (context: string, clientId: string) => {
      const out = new FakeStream()
      const stream = messaging.commands.openHandlerStream(context, out)
      stream.subscribe({ name: 'order', clientId, componentName: 'orders', loadFactor: 0 })
      return out
    }
    const handlers = [
      handlerOf('default', 'client'),
      handlerOf('other', 'client'),
      handlerOf('default', 'alive')
    ]
    client.session.heartbeat()
    for (let second = 0; second < 12; second++) {
      alive.session.heartbeat()
      clock.advance(1000)
    }
    t.equal(client.out.ended, 'failed')
    t.ok(client.out.error instanceof ServerError)
    t.match(client.out.error, { code: 'AXONIQ-0001' })
    t.same(
      handlers.map(({ ended }) => ended),
      ['failed', 'open', 'open']
    )
    t.equal(alive.out.ended, 'open')
    t.same(silent, ['client'])
  })

  t.test('the handlers of a client that has reconnected stay registered', async t => {
    const { messaging, clock } = messagingWith()
    const old = connect(messaging)
    old.session.heartbeat()
    connect(messaging)
    const handler = new FakeStream()
    const stream = messaging.commands.openHandlerStream('default', handler)
    stream.subscribe({ name: 'order', clientId: 'client', componentName: 'orders', loadFactor: 0 })
    clock.advance(12_000)
    t.equal(old.out.ended, 'failed')
    t.equal(handler.ended, 'open')
  })
})
