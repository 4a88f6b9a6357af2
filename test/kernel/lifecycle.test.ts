import t from 'tap'
import { provide, token } from '../../src/kernel/index.js'
import { Kernel } from '../../src/kernel/kernel.js'
import { ManualClock } from '../../src/kernel/manual-clock.js'
import { TestKernel } from '../../src/testing.js'
import { quiet, recorded } from './support/plugins.js'

const Engine = token<string>('test/Engine@1')

t.test('plugins start after the providers of their dependencies, and stop in reverse order', async t => {
  const events: string[] = []
  const user = recorded('user', events, { inject: Engine })
  const engine = recorded('engine', events, { services: [provide(Engine, {}, () => 'diesel')] })
  const kernel = await TestKernel.start({ plugins: [user, engine] })
  await kernel.stop()
  t.same(events, ['start engine', 'start user', 'stop user', 'stop engine'])
})

t.test('if a preflight check fails, no plugin starts', async t => {
  const events: string[] = []
  const wary = recorded('wary', events, {
    preflight(settings) {
      throw new Error(`port ${settings.number('server.port')} is unlucky`)
    }
  })
  await t.rejects(TestKernel.start({ plugins: [recorded('first', events), wary] }), {
    code: 'KERNEL_START_FAILED',
    message: /Plugin wary failed to start: port 8024 is unlucky/
  })
  t.strictSame(events, [])
})

t.test('a startup failure names the plugin and stops the started plugins in reverse order', async t => {
  const events: string[] = []
  const cause = new Error('port 8124 is taken')
  const plugins = [
    recorded('one', events),
    recorded('two', events),
    recorded('bad', events, {
      start() {
        throw cause
      }
    }),
    recorded('never', events)
  ]
  await t.rejects(TestKernel.start({ plugins }), {
    code: 'KERNEL_START_FAILED',
    message: /Plugin bad failed to start: port 8124 is taken\./,
    cause
  })
  t.same(events, ['start one', 'start two', 'stop two', 'stop one'])
})

t.test('a plugin that exceeds its start timeout is aborted, and the other plugins are stopped', async t => {
  const events: string[] = []
  const clock = new ManualClock()
  let signal: AbortSignal | undefined
  const stuck = recorded('stuck', events, {
    startDeadlineMs: 5000,
    start: (_injected, startSignal) => {
      signal = startSignal
      return new Promise<void>(() => {})
    }
  })
  const starting = Kernel.start({ ...quiet, clock, plugins: [recorded('one', events), stuck] })
  starting.catch(() => {})
  await until(() => signal !== undefined)
  clock.advance(4999)
  t.equal(signal?.aborted, false)
  clock.advance(1)
  await t.rejects(starting, {
    code: 'KERNEL_START_TIMEOUT',
    message: /stuck did not start within 5 seconds/
  })
  t.equal(signal?.aborted, true)
  t.same(events.slice(-2), ['start one', 'stop one'])
})

t.test('a plugin may take minutes to start on a starved machine', async t => {
  const clock = new ManualClock()
  let finish: (() => void) | undefined
  const slow = recorded('slow', [], { start: () => new Promise<void>(resolve => (finish = resolve)) })
  const starting = Kernel.start({ ...quiet, clock, plugins: [slow] })
  await until(() => finish !== undefined)
  clock.advance(9 * 60_000)
  await new Promise(setImmediate)
  finish!()
  await t.resolves(starting.then(kernel => kernel.stop()))
})

t.test('cancelling startup aborts the starting plugin and stops the started ones', async t => {
  const events: string[] = []
  const cancel = new AbortController()
  const slow = recorded('slow', events, {
    start: (_injected, signal) => {
      setImmediate(() => cancel.abort())
      return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
    }
  })
  const plugins = [recorded('one', events), slow, recorded('two', events)]
  await t.rejects(Kernel.start({ ...quiet, plugins, cancel: cancel.signal }), {
    code: 'KERNEL_START_CANCELLED',
    message: /cancelled at plugin slow/
  })
  t.same(events, ['start one', 'stop one'])
})

t.test(
  'a plugin that ignores cancellation gets ten seconds, and is stopped if it starts within that time',
  async t => {
    for (const finishes of [true, false]) {
      const events: string[] = []
      const clock = new ManualClock()
      const cancel = new AbortController()
      let finish: (() => void) | undefined
      const deaf = recorded('deaf', events, {
        startDeadlineMs: 600_000,
        start: () =>
          new Promise<void>(resolve => {
            finish = resolve
          })
      })
      const starting = Kernel.start({ ...quiet, clock, plugins: [deaf], cancel: cancel.signal })
      starting.catch(() => {})
      await until(() => finish !== undefined)
      cancel.abort()
      if (finishes) finish!()
      else clock.advance(10_000)
      await t.rejects(starting, { code: 'KERNEL_START_CANCELLED' })
      t.same(events.includes('stop deaf'), finishes)
    }
  }
)

t.test('a plugin that fails to stop is reported, and the others are still stopped', async t => {
  const events: string[] = []
  const clock = new ManualClock()
  let isStopping = false
  const plugins = [
    recorded('first', events),
    recorded('throws', events, { stop: () => Promise.reject(new Error('disk gone')) }),
    recorded('hangs', events, {
      stopDeadlineMs: 2000,
      stop: () => {
        isStopping = true
        return new Promise<void>(() => {})
      }
    })
  ]
  const kernel = await Kernel.start({ ...quiet, clock, plugins })
  const stopping = kernel.stop()
  t.equal(kernel.stop(), stopping, 'a second stop returns the same promise')
  await until(() => isStopping)
  clock.advance(2000)
  t.match(await stopping, [
    { code: 'KERNEL_STOP_TIMEOUT', message: /hangs did not stop within 2 seconds/ },
    { code: 'KERNEL_STOP_FAILED', message: /throws failed to stop: disk gone/ }
  ])
  t.equal(events.at(-1), 'stop first')
})

async function until(isTrue: () => boolean): Promise<void> {
  const endMs = Date.now() + 5000
  while (!isTrue()) {
    if (Date.now() > endMs) throw new Error('the condition was not met in time')
    await new Promise(resolve => setImmediate(resolve))
  }
}
