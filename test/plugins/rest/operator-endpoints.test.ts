import t from 'tap'
import { diskMeters } from '../../../plugins/cluster/disk-space.js'
import { environmentRoutes } from '../../../plugins/rest/actuator/environment-routes.js'
import { loggersRoutes } from '../../../plugins/rest/actuator/loggers-routes.js'
import { metricJson } from '../../../plugins/rest/actuator/metric-json.js'
import { prometheusLines } from '../../../plugins/rest/actuator/prometheus-text.js'
import { logMeters, processMeters } from '../../../plugins/rest/meters/process-meters.js'
import { RequestMeters } from '../../../plugins/rest/meters/request-meters.js'
import { createSettings, loadConfiguration } from '../../../src/kernel/config/index.js'
import {
  DurationHistogram,
  histogram,
  type KernelInfo,
  ManualClock,
  type MetricsSource
} from '../../../src/kernel/index.js'
import { createLogger } from '../../../src/kernel/logging/index.js'
import { inject, serve, textRoute } from './fixtures.js'

const change = (name: string, body: unknown) => ({
  method: 'POST' as const,
  url: `/actuator/loggers/${name}`,
  headers: { 'content-type': 'application/json' },
  payload: JSON.stringify(body)
})

t.test('a changed log level takes effect immediately, until it is reset', async t => {
  const lines: string[] = []
  const logging = createLogger(createSettings({}), { write: line => lines.push(line) > 0 }, t.testdir())
  const app = await serve(t, [loggersRoutes({ basePath: '/actuator', logging })])
  const log = logging.logger.child({ logger: 'io.axoniq.axonserver.grpc' })
  const logs = () => {
    lines.length = 0
    log.debug('?')
    return lines.length === 1
  }
  t.notOk(logs())
  t.match(await inject(app, change('io.axoniq.axonserver', { configuredLevel: 'debug' })), {
    status: 204,
    text: ''
  })
  t.ok(logs())
  t.same((await inject(app, '/actuator/loggers/io.axoniq.axonserver.grpc')).body, {
    configuredLevel: null,
    effectiveLevel: 'DEBUG'
  })
  const { body } = await inject(app, '/actuator/loggers')
  t.match(body, {
    levels: ['OFF', 'ERROR', 'WARN', 'INFO', 'DEBUG', 'TRACE'],
    loggers: { ROOT: { configuredLevel: 'WARN', effectiveLevel: 'WARN' } },
    groups: {}
  })
  t.match(await inject(app, change('io.axoniq.axonserver', { configuredLevel: null })), { status: 204 })
  t.notOk(logs())
  t.equal(logging.records().get('DEBUG'), 1)
})

t.test('rejects an invalid level, an invalid logger name, and too many loggers', async t => {
  const logging = createLogger(createSettings({}), { write: () => true }, t.testdir())
  const app = await serve(t, [loggersRoutes({ basePath: '/actuator', logging })])
  t.match(await inject(app, change('acme', { configuredLevel: 'LOUD' })), {
    status: 400,
    body: { message: /LOUD.*TRACE/ }
  })
  t.match(await inject(app, change('acme', { configuredLevel: 3 })), { status: 400 })
  t.match(await inject(app, change('a%20b', { configuredLevel: 'INFO' })), { status: 400 })
  t.match(await inject(app, '/actuator/loggers/unknown'), { status: 404 })
  for (let number = 0; number < 1000; number++) logging.setLevel(`acme.x${number}`, 'INFO')
  t.match(await inject(app, change('acme', { configuredLevel: 'INFO' })), {
    status: 400,
    body: { message: /Too many/ }
  })
  t.match(await inject(app, change('acme.x7', { configuredLevel: 'WARN' })), { status: 204 })
})

t.test('the environment shows values with their origin, and hides secrets', async t => {
  const cwd = t.testdir({
    'axonserver.properties': `axoniq.axonserver.accesscontrol.token=geheim
axoniq.axonserver.name=node-\${axoniq.axonserver.accesscontrol.token}
axoniq.axonserver.tags.apikey=geheim
info.app.description=see https://user:geheim@example.com/
spring.profiles.active=prod
`
  })
  const configuration = loadConfiguration({ argv: [], env: { AXONIQ_AXONSERVER_PORT: '9000' }, cwd })
  const options = { basePath: '/actuator', configuration, profiles: ['prod'] }
  const app = await serve(t, [environmentRoutes(options)])
  const { text, body } = await inject(app, '/actuator/env')
  t.notMatch(text, /geheim/)
  t.match(body, {
    activeProfiles: ['prod'],
    propertySources: [
      {
        name: 'configuration',
        properties: {
          'axoniq.axonserver.port': { value: '9000', origin: 'environment variable AXONIQ_AXONSERVER_PORT' },
          'axoniq.axonserver.accesscontrol.token': { value: '******', origin: 'axonserver.properties:1' },
          'info.app.description': { value: 'see https://user:******@example.com/' }
        }
      },
      { name: 'defaults', properties: { 'server.port': { value: '8024' } } }
    ]
  })
  t.match((await inject(app, '/actuator/env/axoniq.axonserver.port')).body, {
    property: { source: 'configuration', value: '9000' },
    propertySources: [{ name: 'configuration' }]
  })
  t.match(await inject(app, '/actuator/env/nothing'), { status: 404 })
})

function read(source: MetricsSource): Map<string, number> {
  return new Map([...source.measurements()].map(({ name, value }) => [name, value]))
}

t.test('metrics show the load of the process and its machine', async t => {
  const info = { startedAtMs: 5000 } as KernelInfo
  const meters = read(processMeters(info))
  t.equal(meters.get('process.start.time'), 5)
  for (const name of ['process.cpu.usage', 'system.cpu.usage', 'myelin.loop.utilization']) {
    t.ok(meters.get(name)! >= 0 && meters.get(name)! <= 1, name)
  }
  for (const name of ['process.uptime', 'system.cpu.count', 'jvm.memory.used', 'myelin.process.resident'])
    t.ok(meters.get(name)! > 0, name)
  if (process.platform === 'linux') t.ok(meters.get('process.files.max')! > meters.get('process.files.open')!)
})

t.test('each disk is measured once, and an unreadable one is omitted', async t => {
  const directory = t.testdir({ a: {}, b: {} })
  const meters = [...diskMeters(() => [`${directory}/a`, `${directory}/b`, '/nowhere']).measurements()]
  t.same(
    meters.map(({ name }) => name),
    ['disk.free', 'disk.total']
  )
  t.ok(directory.startsWith(meters[0]!.tags!.path!))
})

t.test('requests are counted by route, and unmatched requests are counted together', async t => {
  const clock = new ManualClock()
  const requests = new RequestMeters(clock)
  const app = await serve(t, [textRoute('/things/:name', 'it')], {
    requests
  })
  for (const url of ['/things/a', '/things/b', '/x', '/y']) await inject(app, url)
  t.match(
    [...requests.measurements()].map(({ tags, value }) => ({ ...tags, value })),
    [
      { method: 'GET', uri: '/things/:name', status: '200', outcome: 'SUCCESS', value: 2 },
      { uri: 'NOT_FOUND', status: '404', outcome: 'CLIENT_ERROR', value: 2 }
    ]
  )
  requests.record('GET', '/x', 404, 7000)
  const longest = () => Math.max(...[...requests.measurements()].map(({ maxSeconds = 0 }) => maxSeconds))
  clock.advance(2 * 60_000 - 1)
  t.equal(longest(), 7)
  clock.advance(60_001)
  t.equal(longest(), 0, 'the maximum covers only recent requests')
  for (let number = 0; number < 5000; number++) requests.record('GET', `/${number}`, 200, 1)
  t.equal([...requests.measurements()].length, 2000)
})

t.test('log records are counted by level', async t => {
  const records = new Map([['ERROR' as const, 3]])
  const meters = [...logMeters({ records: () => records, droppedRecords: () => 2 }).measurements()]
  t.match(
    meters.find(({ tags }) => tags?.level === 'error'),
    { name: 'logback.events', value: 3 }
  )
  t.equal(meters.at(-1)?.value, 2)
})

function latencies(context: string, ...durationsMs: number[]) {
  const durations = new DurationHistogram()
  for (const durationMs of durationsMs) durations.record(durationMs)
  return histogram('a.duration', 'Latency', durations, { context })
}

t.test('Prometheus gets cumulative buckets in seconds, with inclusive bounds', async t => {
  const lines = [...prometheusLines([latencies('x', 0, 1, 1.5, 40_000)])].join('').split('\n')
  for (const line of [
    '# TYPE a_duration_seconds histogram',
    'a_duration_seconds_bucket{context="x",le="0.00025"} 1',
    'a_duration_seconds_bucket{context="x",le="0.001"} 2',
    'a_duration_seconds_bucket{context="x",le="0.0025"} 3',
    'a_duration_seconds_bucket{context="x",le="30"} 3',
    'a_duration_seconds_bucket{context="x",le="+Inf"} 4',
    'a_duration_seconds_count{context="x"} 4',
    'a_duration_seconds_sum{context="x"} 40.0025'
  ])
    t.ok(lines.includes(line), line)
})

t.test('the JSON of a histogram has the count and the total time of all its series', async t => {
  t.same(JSON.parse(metricJson([latencies('x', 500), latencies('y', 250, 250)])).measurements, [
    { statistic: 'COUNT', value: 3 },
    { statistic: 'TOTAL_TIME', value: 1 }
  ])
})
