import t from 'tap'
import { diskMeters } from '../../../plugins/cluster/disk-space.js'
import { logMeters, processMeters } from '../../../plugins/rest/meters/process-meters.js'
import { RequestMeters } from '../../../plugins/rest/meters/request-meters.js'
import { type KernelInfo, ManualClock, type MetricsSource } from '../../../src/kernel/index.js'
import { inject, serve, textRoute } from './fixtures.js'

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
