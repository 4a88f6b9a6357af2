import t from 'tap'
import { rpcs } from '../../src/client/entry.js'
import { classicEvent, startServer } from '../cli/import-export/fixture.js'
import { collect } from '../client/support/helpers.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { testServer } from '../support/test-server.js'
import { withClient } from './content/feature.js'
import { autocluster, makeLeader, NODES, releaseServer, waitUntilFormed } from './last-release.js'

const { ScheduleEvent, RescheduleEvent, CancelScheduledEvent } = rpcs.EventScheduler
const checkout = releaseServer('0.4.0')
const request = { instant: 9e12, event: classicEvent('', 0) }

t.test("an upgraded node refuses a Java client's key and tags, whichever release leads", async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const properties = autocluster((await nodes.ports(NODES[0])).internal)
  await Promise.all(NODES.map(name => nodes.start(name, { checkout, properties })))
  await waitUntilFormed(nodes)
  await nodes.server(NODES[0]).stop()
  await nodes.start(NODES[0])
  await waitUntilFormed(nodes)
  await nodes.succeed(NODES[0], 'convert-context', '-c', 'default', '--yes')
  const event = classicEvent('', 0, {
    metaData: { 'myelin.tag.order': { data: { $case: 'textValue', value: '1' } } }
  })
  for (const leader of [NODES[2], NODES[0]]) {
    await makeLeader(nodes, leader)
    await withClient(nodes.server(NODES[0]), 'default', async client => {
      const [scheduled] = await collect(client.call(ScheduleEvent, [request]))
      await collect(client.call(CancelScheduledEvent, [scheduled!]))
      const calls: AsyncIterable<unknown>[] = [
        client.call(ScheduleEvent, [{ ...request, event }]),
        client.call(RescheduleEvent, [{ ...request, token: 'key:k' }]),
        client.call(CancelScheduledEvent, [{ token: 'key:k' }])
      ]
      await Promise.all(calls.map(call => t.rejects(collect(call), /(different|older) version/, leader)))
    })
  }
})

t.test('an import from 0.4 says that it leaves the scheduled events, and disarms nothing', async t => {
  const [source, target] = [await startServer(t, { checkout }), await testServer(t)]
  await withClient(source, 'default', client => collect(client.call(ScheduleEvent, [request])))
  const command = ['import', '--from', source.address, '--ignore-plugins']
  await t.rejects(target.run(...command, '--switch-over'), /needs a source that lists.*Nothing was written/)
  t.match(await target.run(...command), /cannot list scheduled events.*Cancel the scheduled events/s)
  t.match(await target.run('schedules'), /0 pending events, and is armed/)

  await t.test('it does not say what it encrypts, so its events need --ignore-plugins', async t => {
    await withClient(source, 'default', client => client.events.append([{ type: 'Joined', data: {} }]))
    const file = `${t.testdir()}/events.jsonl`
    await target.run('export', '--from', source.address, '-f', file)
    for (const origin of [`--from=${source.address}`, `--file=${file}`])
      await t.rejects(target.run('import', origin), /Cannot tell which fields.*Nothing was written/, origin)
    t.match(await target.run('import', '-f', file, '--ignore-plugins'), /verified 1 event/)
  })
})
