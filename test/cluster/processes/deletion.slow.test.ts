import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { runAtTerminal } from '../../support/command-line.js'
import { EventClient, testEvent } from '../../support/event-client.js'
import { Manual } from '../../support/manual.js'
import { until } from '../../support/until.js'
import { eventually } from '../retention/tiered-nodes.js'

const NODES = ['node-1', 'node-2', 'node-3']

t.test(
  'the documented commands restore a removed node and a deleted context while a client writes',
  async t => {
    const nodes = new ClusterProcesses({ 'axoniq.axonserver.event.segment-size': '64KB' })
    let isOver = false
    t.teardown(() => {
      isOver = true
      return nodes.remove()
    })
    // Only node-1 votes in _admin, so that no command is interrupted by an election.
    await nodes.form(NODES, ['orders'])
    const { url } = nodes.server('node-1')
    const manual = new Manual(['delete-or-preserve-a-context.md'], {
      urlOf: () => url,
      localise: command => `${command} -S ${url}`
    })
    const clientOf = (name: string) => {
      const client = new EventClient(nodes.server(name).address, 'orders')
      t.teardown(() => client.close())
      return client
    }
    const at = (name: string, ...path: string[]) => join(nodes.server(name).directory, 'data', ...path)
    const isPreserved = (name: string) => existsSync(at(name, 'orders/preserved/manifest'))

    const writer = clientOf('node-1')
    const acknowledged: string[] = []
    let attempts = 0
    const write = async () => {
      const ids = Array.from({ length: 4 }, () => `order-${attempts++}`)
      await Promise.allSettled(ids.map(id => writer.append(id, 0, 1, 4000).then(() => acknowledged.push(id))))
      return isOver
    }
    const writing = until('the test ends', write, 600_000)
    const moreEvents = (count = acknowledged.length + 40) =>
      until('more events are acknowledged', () => acknowledged.length >= count)
    await moreEvents()
    await eventually(() =>
      writer.unary(
        '/io.axoniq.axonserver.grpc.event.EventStore/AppendSnapshot',
        testEvent(acknowledged[0]!, 0)
      )
    )
    for (const name of NODES) await eventually(() => clientOf(name).read(40))

    await manual.runNext()
    await until('node-3 has preserved its store', () => isPreserved('node-3'))
    await moreEvents()
    await manual.runNext()
    await nodes.settled('node-1')
    await nodes.kill('node-2')
    await moreEvents()
    await manual.runNext()
    await until('the running nodes have preserved their stores', () =>
      ['node-1', 'node-3'].every(isPreserved)
    )
    await manual.runNext({ eventually: true })
    await nodes.start('node-2')
    await nodes.settled('node-1')
    await moreEvents()
    isOver = true
    await writing
    t.same(manual.remaining, [])

    const count = (await eventually(() => writer.lastToken())) + 1
    const history = await eventually(() => writer.read(count))
    const stored = new Set(history.map(({ aggregate }) => aggregate))
    t.equal(stored.size, count, 'no event is stored twice')
    t.same(
      acknowledged.filter(id => !stored.has(id)),
      [],
      'no acknowledged event is lost'
    )
    for (const client of NODES.map(clientOf)) {
      t.equal(JSON.stringify(await eventually(() => client.read(count))), JSON.stringify(history))
      t.same(await eventually(() => client.snapshots(acknowledged[0]!)), [0])
    }
    const hasDetached = (name: string) =>
      existsSync(at(name, 'orders')) ||
      (existsSync(at(name, '_quarantine')) && readdirSync(at(name, '_quarantine')).length > 0)
    await until('every store has been adopted or purged', () => !NODES.some(hasDetached))

    await t.test(
      'in a terminal, delete-context prompts for the context name',
      { skip: process.platform !== 'linux' },
      async t => {
        const names = async () => (await nodes.contexts('node-1')).map(({ context }) => context)
        const command = ['delete-context', '-c', 'orders', '-S', url]
        t.match(
          (await runAtTerminal(command, () => 'yes')).output,
          /cannot be undone.*Type orders to confirm.*Nothing was changed/s
        )
        t.same(await names(), ['_admin', 'orders'])
        await runAtTerminal(command, () => 'orders')
        t.same(await names(), ['_admin'])
        await until('the files are deleted', () => NODES.every(name => !existsSync(at(name, 'orders.2'))))
        await until('no file contains an aggregate id', () =>
          NODES.every(name => !isInAnyFile('order-', at(name)))
        )
        t.match(
          (await runAtTerminal([...command, '--yes'], () => '')).output,
          /Context orders does not exist/
        )
      }
    )
  }
)

/**
 * Returns whether any file under the directory contains the text. Also returns true if a file vanishes during the search, so that the
 * caller retries.
 */
function isInAnyFile(text: string, directory: string): boolean {
  try {
    return readdirSync(directory, { recursive: true, encoding: 'utf8' })
      .map(file => join(directory, file))
      .some(path => statSync(path).isFile() && readFileSync(path).includes(text))
  } catch {
    return true
  }
}
