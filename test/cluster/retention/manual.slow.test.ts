import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { SeededRandom } from '../../../src/storage/testing.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { runMyelin } from '../../support/command-line.js'
import { Manual } from '../../support/manual.js'
import { becomes } from '../../support/retry.js'
import { testDirectory } from '../../support/test-directory.js'
import { until } from '../../support/until.js'
import { EventCalls } from '../processes/event-calls.js'
import { History } from '../processes/history.js'
import { HistoryClients } from '../processes/history-clients.js'
import { eventually } from './tiered-nodes.js'

const PRIMARIES = ['node-1', 'node-2', 'node-3']
const WAIT_MS = 120_000

t.test(
  'retention works as documented, under load and across a crash of the SECONDARY',
  { timeout: 600_000 },
  async t => {
    const root = testDirectory(t, { whole: {}, cut: {} })
    const nodes = new ClusterProcesses({
      'axoniq.axonserver.event.segment-size': '16KB',
      'axoniq.axonserver.event.storage': 'events',
      'axoniq.axonserver.controldb-backup-location': root,
      'myelin.event.read-cache-size': '0',
      'myelin.event.tail-cache-size': '0',
      'myelin.backup.time-percent': '100',
      'myelin.event.secondary-timeout': String(WAIT_MS)
    })
    t.teardown(() => nodes.remove())
    const first = `localhost:${(await nodes.ports('node-1')).internal}`
    // Only one node is in _admin, so that no command is interrupted by an election.
    const start = (name: string, contexts: string) =>
      nodes.start(name, {
        properties: {
          'axoniq.axonserver.autocluster.first': first,
          'axoniq.axonserver.autocluster.contexts': contexts
        }
      })
    await Promise.all([...PRIMARIES.map(name => start(name, 'default')), start('node-4', '')])
    const get = async (name: string, path: string) => (await fetch(nodes.server(name).url + path)).text()
    await until(
      'all nodes have joined',
      async () => JSON.parse(await get('node-1', '/v1/public')).length === 4
    )
    await nodes.settled('node-1')
    const manual = new Manual(['set-up-tiered-storage.md', 'delete-old-events.md'], {
      urlOf: name => nodes.server(name).url,
      localise: command => `${command.replace(/=\d+d/, '=1s')} -S http://node-1:8024`
    })
    const stubs = (name: string) => {
      const directory = join(nodes.server(name).directory, 'events', 'default')
      return readdirSync(directory).filter(
        file => file.endsWith('.events') && statSync(join(directory, file)).size === 44
      ).length
    }
    const stream = (name: string, count: number, from = 0) => {
      const calls = new EventCalls(nodes.server(name).address)
      return calls.stream(from, count, WAIT_MS, true).finally(() => calls.close())
    }
    const backUp = async (backup: string) =>
      t.match(await nodes.run('node-1', 'backup', 'create', `backups/${backup}`), { exitCode: 0 })
    const restore = (backup: string, ...more: string[]) =>
      runMyelin(
        ['backup', 'restore', `../backups/${backup}`, '--axoniq.axonserver.event.storage=events', ...more],
        join(root, backup)
      )

    const history = new History()
    const core = PRIMARIES.map(name => ({
      name,
      grpcAddress: nodes.server(name).address,
      isOpen: true,
      entry: {}
    }))
    const clients = new HistoryClients({
      processes: { nodes: core, core },
      history,
      random: new SeededRandom(1),
      pauseMs: 40
    })
    clients.start()
    t.teardown(() => clients.stop())
    await manual.runNext()
    await manual.runNext()
    await until(
      'the primaries have offloaded segments',
      () => PRIMARIES.every(name => stubs(name) >= 3),
      WAIT_MS
    )
    t.equal(stubs('node-4'), 0)

    await nodes.kill('node-4')
    const trackers = Promise.all(PRIMARIES.map(name => stream(name, 300)))
    await until('the health report names the SECONDARY', async () =>
      /WARN.*node-4/.test(await get('node-1', '/actuator/health/retention'))
    )
    await until('reads are waiting', async () =>
      /"value":[1-9]/.test(
        await get('node-1', '/actuator/metrics/myelin.retention.read.active?diagnostic=true')
      )
    )
    const [sinceMs, stubsBefore] = [performance.now(), stubs('node-1')]
    await until('appends continue', () => clients.lastOkMs > sinceMs)
    await nodes.start('node-4')
    for (const events of await trackers) {
      t.equal(events.length, 300, 'a stream of the oldest events waits rather than failing')
      history.streamed({ from: 0, values: events.map(({ value }) => value) })
    }
    await nodes.kill('node-2')
    await nodes.start('node-2')
    await until('offloading resumes', () => PRIMARIES.every(name => stubs(name) > stubsBefore), WAIT_MS)
    await clients.stop()

    const calls = new EventCalls(nodes.server('node-1').address)
    const count = (await eventually(() => calls.lastToken(WAIT_MS)).finally(() => calls.close())) + 1
    const log = await stream('node-2', count)
    t.equal(history.check(log).logLength, count, 'the history of all clients is correct')
    await until('a search finds an offloaded event', async () =>
      (await get('node-1', `/v1/search?query=${encodeURIComponent('token = 0')}`)).includes('"token":0')
    )
    await backUp('whole')

    await manual.runNext()
    await nodes.settled('node-1')
    await until('the primaries have all events again', () => PRIMARIES.every(name => stubs(name) === 0))
    await nodes.kill('node-4')
    t.equal(JSON.stringify(await stream('node-3', count)), JSON.stringify(log))

    await manual.runNext()
    await until('old events are deleted', async () =>
      /firstEvent/.test(await get('node-1', '/actuator/health/retention'))
    )
    await backUp('cut')
    t.same(manual.remaining, [])
    for (const name of PRIMARIES) await nodes.kill(name)

    t.match(await restore('cut'), { exitCode: 1, errors: /default starts at token \d+.*--allow-incomplete/ })
    t.same(readdirSync(join(root, 'cut')), [])
    t.match(await restore('cut', '--allow-incomplete'), {
      exitCode: 0,
      output: /default starts at token \d+.*was disabled/s
    })
    t.match(await restore('whole'), { exitCode: 0 })
    await Promise.all(['whole', 'cut'].map(name => nodes.start(name, { directory: join(root, name) })))
    t.equal(
      JSON.stringify(await stream('whole', count)),
      JSON.stringify(log),
      'the backup includes the offloaded events'
    )
    await becomes(
      'the health report names the first event',
      () => get('cut', '/actuator/health/retention'),
      /firstEvent/
    )
    t.notMatch(await get('cut', '/v1/public/context'), /deletes-last-copy/)
  }
)
