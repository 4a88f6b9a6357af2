import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { connect } from '../../src/client/entry.js'
import { range } from '../client/support/helpers.js'
import { missingProgram } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runInProcess } from '../support/command-line.js'
import { javaProject } from '../support/java-project.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'
import { autocluster, NODES, waitUntilFormed } from '../upgrade/last-release.js'
import { javaApplication } from './support/cluster-application.js'

const STREAMS = ['java', 'node'] as const
/** The framework waits up to a minute before it reopens a stream. */
const DEADLINE_MS = 150_000
const options = { skip: missingProgram('java', 'mvn') ?? false, timeout: 540_000 }

t.test(
  'a poison event in a batch of 100 is named, skipped and retried, while leaders and applications are killed',
  options,
  async t => {
    const classPath = await javaProject('framework')
    const directory = testDirectory(t, { java: '', node: '' })
    const nodes = new ClusterProcesses({
      'axoniq.axonserver.streams.segment-close-seconds': '2',
      'myelin.streams.stall-timeout': '6s'
    })
    t.teardown(() => nodes.remove())
    const properties = autocluster((await nodes.ports(NODES[0])).internal)
    await Promise.all(NODES.map(name => nodes.start(name, { properties })))
    await waitUntilFormed(nodes)
    const servers = NODES.map(name => nodes.server(name).address)
    const append = async (numbers: number[]) => {
      const client = await connect({ servers })
      await client.events.append(numbers.map(data => ({ type: 'java.lang.Integer', id: `e${data}`, data })))
      await client.close()
    }
    const commands = {
      java: javaApplication(classPath, servers, 'PoisonMain'),
      node: [
        process.execPath,
        fileURLToPath(new URL('support/poison-main.js', import.meta.url)),
        servers.join()
      ]
    }
    const start = () =>
      STREAMS.map(stream => new ClientProgram([...commands[stream], stream, join(directory, stream)]))
    const stop = () => {
      for (const application of applications) application.kill()
    }
    /** The node that was killed last, and is thus likely to be a follower. */
    let node: string = NODES[0]
    const killLeader = async () => {
      node = (await nodes.contexts(node)).find(({ context }) => context === 'default')?.leader ?? node
      await nodes.kill(node)
      await nodes.start(node, { properties })
      await waitUntilFormed(nodes)
    }
    const shows = async (command: string, pattern: RegExp) => {
      let output = ''
      const matches = async () => {
        output = (await runInProcess([...command.split(' '), '-S', nodes.server(node).url])).output
        return pattern.test(output.replace(/\s+/g, ' '))
      }
      await until(`${command} shows ${pattern}`, matches, DEADLINE_MS).finally(() => t.comment(output))
    }
    const rows = (stream: string) =>
      readFileSync(join(directory, stream), 'utf8').split('\n').slice(0, -1).map(Number)
    const handles = (number: number) =>
      until(`${number} is handled`, () => STREAMS.every(stream => rows(stream).includes(number)), DEADLINE_MS)

    await append(range(100))
    let applications = start()
    t.teardown(stop)
    await Promise.all(applications.map(application => application.printed('poisoned', 1, DEADLINE_MS)))
    await killLeader()
    await shows('status', /is stalled: java.{0,90} stuck at event 37 \(java.lang.Integer, id e37\)/)
    await shows('status', /in error: node.{0,90} stuck at event 37 .{0,30} after \d+ attempts.{0,40}no total/)

    stop()
    await killLeader()
    await shows('status', /has no client: java.{0,90} stuck at event 37/)
    applications = start()
    await Promise.all(applications.map(application => application.printed('poisoned', 1, DEADLINE_MS)))
    for (const stream of STREAMS) await shows(`streams skip ${stream} --yes`, /Parked event 37/)
    await handles(99)
    for (const stream of STREAMS) t.same([...new Set(rows(stream))], range(100).toSpliced(37, 1), stream)

    for (const stream of STREAMS) await shows(`streams retry ${stream}`, /Retrying/)
    await append([100, 101])
    await handles(101)
    await shows('streams list java', / 0 101 0 .* 37 java.lang.Integer e37 \S+ 1 by hand $/)
    await append([102])
    await handles(102)
    t.equal(rows('java').filter(number => number === 100).length, 1, 'a slow batch is handled once')

    await killLeader()
    for (const stream of STREAMS) {
      writeFileSync(join(directory, `${stream}.fixed`), '')
      await shows(`streams retry ${stream} --event 37`, /Retrying/)
    }
    await handles(37)
    await shows('streams', /java .* running 0 node .* running 0 $/)
  }
)
