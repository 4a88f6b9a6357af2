import t, { type Test } from 'tap'
import { createAuthGuard } from '../../../plugins/rest/access/guard.js'
import { Sessions } from '../../../plugins/rest/access/sessions.js'
import { type ActuatorOptions, actuatorRoutes } from '../../../plugins/rest/actuator/actuator.js'
import { LoopDelay } from '../../../plugins/rest/meters/process-meters.js'
import {
  counter,
  DurationHistogram,
  DurationTimer,
  gauge,
  type HealthCheck,
  histogram,
  ManualClock,
  type Measurement,
  maxGauge,
  silentLogger,
  systemClock,
  timer
} from '../../../src/kernel/index.js'
import { accessControl } from '../../support/access-control.js'
import { inject, serve } from './fixtures.js'

/** Serves the actuator with access control. Returns a function that gets the text at a path, as the application with that token. */
async function start(
  t: Test,
  measurements: () => Iterable<Measurement>,
  changes: Partial<ActuatorOptions> = {}
) {
  const { gate } = accessControl({ all: ['MONITOR'], red: ['READ_EVENTS@red'], blue: ['MONITOR@blue'] })
  const guard = createAuthGuard({
    gate,
    sessions: new Sessions(systemClock, 1000),
    clientOf: () => undefined
  })
  const routes = actuatorRoutes({
    basePath: '',
    exposes: () => true,
    app: undefined,
    checks: [],
    showsDetails: 'always',
    healthCode: () => 200,
    probes: true,
    sources: [{ measurements }],
    nodeName: 'n',
    logging: { logger: silentLogger, levels: () => new Map(), setLevel: () => true },
    configuration: { effective: () => [] },
    profiles: [],
    ...changes
  })
  const app = await serve(t, [routes], { guard })
  return async (url: string, token?: string) =>
    (await inject(app, { url, headers: token === undefined ? {} : { authorization: `Bearer ${token}` } }))
      .text
}

function component(name: string, details: Record<string, unknown>): HealthCheck {
  return { name, check: () => ({ status: 'WARN', details }) }
}

function samples(text: string, pattern: RegExp): string[] {
  return text.split('\n').filter(line => !line.startsWith('#') && pattern.test(line))
}

t.test('callers see the metrics of their own contexts, and anonymous ones the totals', async t => {
  const get = await start(t, function* () {
    for (const [context, value] of [
      ['red', 1],
      ['blue', 2]
    ] as const) {
      const durations = new DurationTimer(systemClock, 60_000)
      const buckets = new DurationHistogram()
      for (const recorder of [durations, buckets]) recorder.record(value * 1000)
      yield counter('myelin.failed', 'Failed', value, { context, reason: 'timeout', name: `${context}Name` })
      yield maxGauge('myelin.lag', 'Lag', value, { context })
      yield timer('timed', 'Timed', durations, { context })
      yield histogram('bucketed', 'Bucketed', buckets, { context })
      yield { ...gauge('queue', 'Queue', value, { destination: `client.${context}` }), context }
      yield counter('plugin.logins', 'Logins', value, { reason: `${context}User` })
    }
  })
  const [anonymous, wrong, red, blue, all] = await Promise.all(
    [undefined, 'wrong', 'red', 'blue', 'all'].map(token => get('/prometheus', token))
  )
  t.notMatch(anonymous, /\bred|blue/)
  t.equal(wrong, anonymous)
  for (const line of [
    'myelin_failed_total{axonserver="n",reason="timeout"} 3',
    'myelin_lag{axonserver="n"} 2',
    'timed_seconds_count{axonserver="n"} 2',
    'timed_seconds{axonserver="n",quantile="0.99"} 1.9',
    'bucketed_seconds_bucket{axonserver="n",le="2.5"} 2',
    'plugin_logins_total{axonserver="n"} 3',
    'myelin_metrics_restricted{axonserver="n"} 1'
  ])
    t.match(anonymous, line, line)
  t.notMatch(red, /blue|User/)
  t.match(red, /redName.*client\.red/s)
  t.notMatch(blue, /\bred|User/)
  t.match(all, /redName.*blueName.*redUser.*blueUser/s)
  t.notMatch(all, /restricted/)
  t.notMatch(await get('/metrics/myelin.failed'), /\bred|blue/)
  t.match(
    await get('/metrics/myelin.failed?tag=context:red'),
    /"status":404/,
    'a filter does not confirm a name'
  )
  t.match(await get('/metrics/myelin.failed?tag=context:red', 'red'), /"value":1.0/)
})

t.test('health details are private unless they are listed as public', async t => {
  const checks = [
    component('raft', { '_admin.leader': 'n', 'default.leader': 'n', 'red.leader': 'n', 'blue.leader': 'n' }),
    component('command', { 'a.red.permits.id.blue.permits': 1, 'redClient.id.red.permits': 2 }),
    component('cluster', { findings: [{ contexts: ['red', 'blue'] }] }),
    component('plugin', { 'red.user': 'ann' })
  ]
  const get = await start(t, () => [], { checks })
  const leaders = { '_admin.leader': 'n', 'default.leader': 'n' }
  const bare = { status: 'WARN' }
  const components = async (token?: string) => JSON.parse(await get('/health', token)).components
  t.same(await Promise.all([components(), components('red')]), [
    { cluster: bare, command: bare, plugin: bare, raft: { ...bare, details: leaders } },
    {
      cluster: bare,
      command: { ...bare, details: { 'redClient.id.red.permits': 2 } },
      plugin: bare,
      raft: { ...bare, details: { ...leaders, 'red.leader': 'n' } }
    }
  ])
  t.equal(await get('/health/plugin'), '{"status":"WARN"}')
  t.match(await components('all'), {
    plugin: { details: { 'red.user': 'ann' } },
    cluster: { details: { findings: [{}] } }
  })
})

t.test('series beyond the limit of a metric are counted, and keep its total correct', async t => {
  const seriesLimits = { seriesMax: 10, bytesMax: 1e6 }
  const get = await start(
    t,
    function* () {
      for (let id = 0; id < 1000; id++)
        yield counter('sent', 'Sent', 1, { context: 'red', stream: `${'€'.repeat(500)}${id}` })
      yield counter('sent', 'Sent', 1, { context: 'blue', stream: 'orders' })
    },
    { seriesLimits }
  )
  const text = await get('/prometheus', 'all')
  t.equal(new Set(samples(text, /stream="€{191}~\w{8}"/)).size, 10, 'shortened labels stay distinct')
  t.match(text, 'sent_total{axonserver="n",context="red",overflow="true"} 990')
  t.match(text, 'myelin_metrics_series_dropped{axonserver="n",context="red",metric="sent"} 990')
  t.match(text, 'stream="orders"')
  t.match(await get('/metrics/sent', 'all'), '"value":1001.0')
})

t.test('contexts and their metrics share the size limit fairly, whichever comes first', async t => {
  const seriesLimits = { seriesMax: 1000, bytesMax: 200_000 }
  const noisy = Array.from({ length: 10 }, (_, index) => `noisy${index}`)
  const get = await start(
    t,
    function* () {
      for (const context of noisy)
        for (let id = 0; id < 1000; id++)
          yield gauge('first', 'First', 1, { context, stream: String(id).padEnd(200, '"') })
      for (const context of [...noisy, 'quiet'])
        for (let id = 0; id < 20; id++) yield gauge('second', 'Second', 1, { context, stream: String(id) })
    },
    { seriesLimits }
  )
  const text = await get('/prometheus', 'all')
  t.ok(Buffer.byteLength(samples(text, /stream=/).join('\n')) <= seriesLimits.bytesMax)
  t.equal(samples(text, /^second.*stream=/).length, 11 * 20)
  for (const context of noisy)
    t.ok(samples(text, new RegExp(`^first.*"${context}",stream`)).length > 20, context)
  t.match(await get('/metrics/first', 'all'), '"value":10000.0')
})

t.test('one context cannot inflate the health details, or crowd out those of another', async t => {
  const details: Record<string, unknown> = {}
  for (let id = 0; id < 5000; id++) details[`${String(id).padEnd(1000, 'x')}.red.permits`] = 1
  details['client.blue.permits'] = 1
  const readers = {
    'red.readersBeyondEnd': Array(1000).fill({ reader: 'x'.repeat(1e6) }),
    'red.lastEvent': 1
  }
  const get = await start(t, () => [], {
    checks: [component('command', details), component('localEventStore', readers)]
  })
  const text = await get('/health', 'all')
  t.ok(text.length < 300_000, `${text.length} characters`)
  t.match(JSON.parse(text).components, {
    command: { details: { 'client.blue.permits': 1, omittedDetails: Number } },
    localEventStore: { details: { 'red.lastEvent': 1 } }
  })
  t.notMatch(await get('/health', 'blue'), /omitted/)
})

t.test('the event loop keeps running while many callers scrape hundreds of contexts', async t => {
  const durations = new DurationTimer(systemClock, 60_000)
  durations.record(1)
  const get = await start(t, function* () {
    for (let context = 0; context < 500; context++)
      for (let metric = 0; metric < 30; metric++)
        yield timer(`m${metric}`, 'M', durations, { context: `c${context}` })
  })
  await get('/info')
  const cpuMs = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000
  const turnsMs: number[] = []
  let isDone = false
  const scrapes = Promise.all([
    get('/prometheus', 'all'),
    ...Array.from({ length: 20 }, () => get('/prometheus'))
  ])
  void scrapes.finally(() => (isDone = true))
  while (!isDone) {
    const startMs = cpuMs()
    await new Promise(resolve => setImmediate(resolve))
    turnsMs.push(cpuMs() - startMs)
  }
  const totalMs = turnsMs.reduce((sum, ms) => sum + ms)
  t.ok(
    Math.max(...turnsMs) < totalMs / 3,
    `the longest turn took ${Math.max(...turnsMs)} of ${totalMs} ms of CPU`
  )
})

t.test('the event loop delay is the lateness of a timer', async t => {
  const clock = new ManualClock()
  let blockedMs = 0
  const delay = new LoopDelay({
    after: (delayMs, task) => clock.after(delayMs, task),
    monotonicMs: () => clock.monotonicMs() + blockedMs
  })
  clock.advance(50)
  blockedMs = 300
  clock.advance(50)
  delay.close()
  clock.advance(500)
  t.match([...delay.measurements()], [{ value: 2, totalSeconds: 0.3 }])
})
