import * as fc from 'fast-check'
import t, { type Test } from 'tap'
import { diskSpaceHealth, mountPoint } from '../../../plugins/cluster/disk-space.js'
import { type ActuatorOptions, actuatorRoutes } from '../../../plugins/rest/actuator/actuator.js'
import { prometheusLines } from '../../../plugins/rest/actuator/prometheus-text.js'
import { restOptions } from '../../../plugins/rest/rest-options.js'
import { createSettings } from '../../../src/kernel/config/index.js'
import {
  DurationWindow,
  diagnostic,
  gauge,
  type Health,
  type HealthCheck,
  type Measurement,
  silentLogger
} from '../../../src/kernel/index.js'
import { ErrorLog, inject, serve } from './fixtures.js'

const measurements: Measurement[] = [
  {
    name: 'axon.commands',
    kind: 'timer',
    unit: 'seconds',
    description: 'Commands',
    tags: { context: 'a' },
    value: 3,
    totalSeconds: 0.5,
    maxSeconds: 0.25
  },
  {
    name: 'axon.commands',
    kind: 'timer',
    unit: 'seconds',
    description: 'Commands',
    tags: { context: 'b' },
    value: 1,
    totalSeconds: 1e-7,
    maxSeconds: 1e-7
  },
  { name: 'axon.x.total', kind: 'counter', description: 'X', value: 7 },
  {
    name: 'disk.free',
    kind: 'gauge',
    unit: 'bytes',
    description: 'Free',
    tags: { path: '/a "b"\\' },
    value: 1e21
  },
  { name: 'small', kind: 'gauge', description: 'Small', value: 1e-7 },
  { name: 'none', kind: 'gauge', description: 'None', value: Number.NaN }
]

function check(name: string, health: Health | Error): HealthCheck {
  return {
    name,
    check: () => {
      if (health instanceof Error) throw health
      return health
    }
  }
}

async function start(t: Test, changes: Partial<ActuatorOptions> = {}, contextPath = '') {
  const options: ActuatorOptions = {
    basePath: '/actuator',
    exposes: () => true,
    app: { name: 'Product', description: 'It', version: '1.2.3' },
    checks: [],
    showsDetails: 'always' as const,
    healthCode: restOptions(createSettings({})).healthCode,
    probes: false,
    sources: [{ measurements: () => measurements }],
    nodeName: 'node-1',
    logging: { logger: silentLogger, levels: () => new Map(), setLevel: () => true },
    configuration: { effective: () => [] },
    profiles: [],
    ...changes
  }
  return serve(t, [actuatorRoutes(options)], { contextPath })
}

t.test('health reports the worst status of its components, with 503 for DOWN and OUT_OF_SERVICE', async t => {
  const up = check('up', { status: 'UP', details: { a: 1 } })
  const warn = check('attention', { status: 'WARN' })
  const down = check('zdown', new Error('broken'))
  const out = check('out', { status: 'OUT_OF_SERVICE' })
  for (const [checks, status, code] of [
    [[], 'UNKNOWN', 200],
    [[up], 'UP', 200],
    [[up, check('?', { status: 'UNKNOWN' })], 'UP', 200],
    [[up, warn], 'WARN', 200],
    [[warn, out], 'OUT_OF_SERVICE', 503],
    [[out, down, up], 'DOWN', 503]
  ] as const) {
    t.match(await inject(await start(t, { checks }), '/actuator/health'), { status: code, body: { status } })
  }
  const app = await start(t, { checks: [up, warn, down] })
  const { text, body } = await inject(app, '/actuator/health')
  t.equal(text.indexOf('attention') < text.indexOf('"up"'), true, 'components are sorted by name')
  t.match(body, { components: { zdown: { status: 'DOWN', details: { error: 'broken' } } } })
  t.notOk('groups' in (body as object))
  t.match(await inject(app, '/actuator/health/up'), {
    status: 200,
    body: { status: 'UP', details: { a: 1 } }
  })
  t.match(await inject(app, '/actuator/health/zdown'), { status: 503 })
  for (const path of ['nothing', 'liveness', 'readiness']) {
    t.match(await inject(app, `/actuator/health/${path}`), { status: 404 }, path)
  }
})

t.test('health details are hidden when they are disabled', async t => {
  const app = await start(t, {
    checks: [check('up', { status: 'UP', details: { a: 1 } })],
    showsDetails: 'never' as const
  })
  t.equal((await inject(app, '/actuator/health')).text, '{"status":"UP"}')
  t.equal((await inject(app, '/actuator/health/up')).text, '{"status":"UP"}')
})

t.test('serves the liveness and readiness probes', async t => {
  const checks = [
    check('livenessState', { status: 'UP' }),
    check('readinessState', { status: 'OUT_OF_SERVICE' })
  ]
  const app = await start(t, { checks, probes: true })
  t.match(await inject(app, '/actuator/health/liveness'), { status: 200, text: '{"status":"UP"}' })
  t.match(await inject(app, '/actuator/health/readiness'), {
    status: 503,
    text: '{"status":"OUT_OF_SERVICE"}'
  })
  t.match(await inject(app, '/actuator/health'), { status: 503, body: { groups: ['liveness', 'readiness'] } })
})

t.test('low disk space is WARN, and an unreadable path is DOWN', async t => {
  const stores = () =>
    new Map([
      ['a-event', t.testdirName],
      ['state', t.testdirName]
    ])
  t.testdir()
  t.match(await diskSpaceHealth({ stores, thresholdBytes: 0 }).check(), {
    status: 'UP',
    details: {
      'a-event': { path: mountPoint(t.testdirName), free: Number, total: Number },
      state: {},
      threshold: 0
    }
  })
  t.match(await diskSpaceHealth({ stores, thresholdBytes: 2 ** 60 }).check(), { status: 'WARN' })
  const absent = () => new Map([['a-event', '/nowhere/at all']])
  t.match(await diskSpaceHealth({ stores: absent, thresholdBytes: 0 }).check(), {
    status: 'DOWN',
    details: { path: '/nowhere/at all', error: /ENOENT/ }
  })
})

t.test('only exposed endpoints are served and linked, even under a context path', async t => {
  const app = await start(t, { exposes: name => name === 'health' || name === 'info' }, '/axon')
  const { body } = await inject(app, { url: '/axon/actuator', headers: { host: 'example.com:8024' } })
  const base = 'http://example.com:8024/axon/actuator'
  t.same(body, {
    _links: {
      self: { href: base, templated: false },
      health: { href: `${base}/health`, templated: false },
      'health-path': { href: `${base}/health/{*path}`, templated: true },
      info: { href: `${base}/info`, templated: false }
    }
  })
  for (const path of ['/axon/actuator/metrics', '/axon/actuator/prometheus', '/actuator/health']) {
    t.match(await inject(app, path), { status: 404 }, path)
  }
  const info = await inject(app, '/axon/actuator/info')
  t.equal(info.headers['content-type'], 'application/vnd.spring-boot.actuator.v3+json')
  t.same(info.body, { app: { name: 'Product', description: 'It', version: '1.2.3' } })
  const plain = await inject(app, { url: '/axon/actuator/info', headers: { accept: 'application/json' } })
  t.match(plain.headers['content-type'], /^application\/json/)
})

t.test('the base path may be the root, and product information can be disabled', async t => {
  const app = await start(t, { basePath: '', app: undefined })
  t.match(await inject(app, '/health'), { status: 200 })
  t.match(await inject(app, '/info'), { status: 200, text: '{}' })
  t.match(await inject(app, '/'), { status: 404 })
})

t.test('metrics are summed over meters with matching tags, and have a decimal point', async t => {
  const app = await start(t)
  const get = async (path: string) => (await inject(app, `/actuator/metrics/${path}`)).text
  t.same((await inject(app, '/actuator/metrics')).body, {
    names: ['axon.commands', 'axon.x.total', 'disk.free', 'none', 'small']
  })
  const all = await get('axon.commands')
  t.match(
    all,
    '"measurements":[{"statistic":"COUNT","value":4.0},{"statistic":"TOTAL_TIME","value":0.5000001},'
  )
  t.match(JSON.parse(all), {
    name: 'axon.commands',
    description: 'Commands',
    baseUnit: 'seconds',
    availableTags: [
      { tag: 'context', values: ['a', 'b'] },
      { tag: 'axonserver', values: ['node-1'] }
    ]
  })
  t.match(await get('axon.commands?tag=context:b&tag=axonserver:node-1'), '"value":1.0e-7')
  t.match(await get('disk.free'), '{"statistic":"VALUE","value":1.0e+21}')
  t.match(await get('small'), '"value":1.0e-7}')
  t.match(await get('axon.x.total'), '{"statistic":"COUNT","value":7.0}')
  t.match(JSON.parse(await get('none')), { measurements: [{ value: 'NaN' }] })
  for (const path of ['unknown', 'axon.commands?tag=context:c', 'axon.x.total?tag=context:a']) {
    t.match(await inject(app, `/actuator/metrics/${path}`), { status: 404 }, path)
  }
  t.match(await inject(app, '/actuator/metrics/small?tag=context'), {
    status: 400,
    body: { message: /key:value/ }
  })
})

t.test('a diagnostic metric is served only to a request that asks for diagnostic metrics', async t => {
  const reported = [gauge('stable', 'Stable', 1), diagnostic(gauge('internal', 'Internal', 2))]
  const app = await start(t, { sources: [{ measurements: () => reported }] })
  // Concurrent requests share a round, and must still get different responses.
  const both = (path: string) =>
    Promise.all(['', '?diagnostic=true'].map(query => inject(app, `/actuator/${path}${query}`)))
  t.same(
    (await both('metrics')).map(({ body }) => body),
    [{ names: ['stable'] }, { names: ['internal', 'stable'] }]
  )
  t.match(await both('metrics/internal'), [{ status: 404 }, { status: 200 }])
  t.same(
    (await both('prometheus')).map(({ text }) => text.match(/^\w+/gm)),
    [['stable'], ['stable', 'internal']]
  )
})

t.test('percentiles of windowed timers are computed over all matching meters', async t => {
  const timer = (context: string, durationsMs: readonly number[]): Measurement => {
    const durations = new DurationWindow()
    for (const durationMs of durationsMs) durations.record(durationMs)
    const counts = { value: durationsMs.length, durations: [durations] }
    return { name: 'axon.commands', kind: 'timer', description: 'Commands', tags: { context }, ...counts }
  }
  const measurements = [timer('a', [1, 1, 1]), timer('b', [1000])]
  const app = await start(t, { sources: [{ measurements: () => measurements }] })
  t.same((await inject(app, '/actuator/metrics')).body, {
    names: ['axon.commands', 'axon.commands.percentile']
  })
  const value = async (query: string) => {
    const { status, body } = await inject(app, `/actuator/metrics/axon.commands.percentile${query}`)
    return status === 200 ? (body as { measurements: { value: number }[] }).measurements[0]!.value : status
  }
  const isNear = (found: number, expected: number) => Math.abs(found / expected - 1) < 0.07
  t.ok(isNear(await value(''), 1), 'defaults to the highest percentile')
  t.ok(isNear(await value('?tag=phi:0.5'), 0.001))
  t.ok(isNear(await value('?tag=phi:0.5&tag=context:b'), 1))
  t.equal(await value('?tag=phi:0.7'), 404)
  const { text } = await inject(app, '/actuator/prometheus')
  t.match(text, 'axon_commands_seconds{axonserver="node-1",context="b",quantile="0.95"} 0.9')
})

t.test('metrics are available as Prometheus text', async t => {
  const app = await start(t)
  const { text, headers } = await inject(app, '/actuator/prometheus')
  t.equal(headers['content-type'], 'text/plain; version=0.0.4; charset=utf-8')
  t.equal(
    text,
    `# HELP axon_commands_seconds Commands
# TYPE axon_commands_seconds summary
axon_commands_seconds_count{axonserver="node-1",context="a"} 3
axon_commands_seconds_sum{axonserver="node-1",context="a"} 0.5
axon_commands_seconds_count{axonserver="node-1",context="b"} 1
axon_commands_seconds_sum{axonserver="node-1",context="b"} 1e-7
# HELP axon_commands_seconds_max Commands (maximum)
# TYPE axon_commands_seconds_max gauge
axon_commands_seconds_max{axonserver="node-1",context="a"} 0.25
axon_commands_seconds_max{axonserver="node-1",context="b"} 1e-7
# HELP axon_x_total X
# TYPE axon_x_total counter
axon_x_total{axonserver="node-1"} 7
# HELP disk_free_bytes Free
# TYPE disk_free_bytes gauge
disk_free_bytes{axonserver="node-1",path="/a \\"b\\"\\\\"} 1e+21
# HELP small Small
# TYPE small gauge
small{axonserver="node-1"} 1e-7
# HELP none None
# TYPE none gauge
none{axonserver="node-1"} NaN
`
  )
})

t.test('every line of the Prometheus text is valid for arbitrary names, tags and descriptions', async () => {
  const line =
    /^(# (HELP|TYPE) [a-zA-Z_:][\w:]* .*|[a-zA-Z_:][\w:]*(\{([a-zA-Z_]\w*="([^"\\\n]|\\["\\n])*",?)*\})? (NaN|[+-]Inf|[-+\d.e]+))$/
  const measurement = fc.record({
    name: fc.string({ minLength: 1 }),
    kind: fc.constantFrom('counter' as const, 'gauge' as const, 'timer' as const),
    description: fc.string({ unit: fc.constantFrom('a', '\\', '\n', '"') }),
    tags: fc.dictionary(
      fc.constantFrom('a', 'b.c', '9'),
      fc.string({ unit: fc.constantFrom('x', '"', '\\', '\n', '}') })
    ),
    value: fc.double()
  })
  fc.assert(
    fc.property(fc.array(measurement, { minLength: 1, maxLength: 5 }), list => {
      const lines = [...prometheusLines(list)].join('').split('\n')
      if (lines.pop() !== '') throw new Error('the last line has no trailing newline')
      const bad = lines.find(text => !line.test(text))
      if (bad !== undefined) throw new Error(`invalid line: ${bad}`)
    }),
    { numRuns: 200 }
  )
})

t.test(
  'a failing metrics source is logged and skipped, and the other sources are still reported',
  async t => {
    const failing = {
      *measurements() {
        yield measurements[0]!
        throw new Error('broken')
      }
    }
    const logger = new ErrorLog()
    const sources = [failing, { measurements: () => [measurements[2]!] }]
    const app = await start(t, {
      sources,
      logging: { logger, levels: () => new Map(), setLevel: () => true }
    })
    t.same((await inject(app, '/actuator/metrics')).body, { names: ['axon.x.total'] })
    t.match(await inject(app, '/actuator/prometheus'), { status: 200, text: /^axon_x_total\{.*\} 7/m })
    t.match(logger.errors, [{ error: { message: 'broken' } }, { error: { message: 'broken' } }])
  }
)
