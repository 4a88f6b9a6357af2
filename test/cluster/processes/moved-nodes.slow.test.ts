import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { EventClient } from '../../support/event-client.js'
import { appendOnce, becomes } from '../../support/retry.js'
import { until } from '../../support/until.js'

t.test('nodes can get new names and ports, either one while the others run or all at once', async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  const fileOf = (name: string) => join(nodes.server(name).directory, 'recovery.json')
  const plan = async (moves: Record<string, string>) => {
    const entries = []
    for (const [oldName, name] of Object.entries(moves))
      entries.push({ name, oldName, grpcInternalPort: (await nodes.ports(name)).internal })
    for (const oldName of Object.keys(moves)) writeFileSync(fileOf(oldName), JSON.stringify(entries))
  }
  const startAs = ([oldName, name]: [string, string]) =>
    nodes.start(name, { directory: nodes.server(oldName).directory })
  let events = 0
  const worksAs = async (...names: string[]) => {
    const [first] = names as [string]
    const members = async () => (await nodes.contexts(first))[1]?.roles.map(({ node }) => node).sort()
    await until(`the members are ${names}`, async () => String(await members()) === String(names))
    await nodes.settled(first)
    const client = new EventClient(nodes.server(first).address)
    await appendOnce(client, 'order', events++, 1)
    await t.resolves(becomes('all events are present', () => client.lastToken(), events - 1))
    client.close()
  }
  await nodes.form(['a', 'b', 'c'])
  await worksAs('a', 'b', 'c')

  await plan({ a: 'a2', b: 'b2', c: 'c2' })
  await nodes.server('a').stop()
  await startAs(['a', 'a2'])
  await worksAs('a2', 'b', 'c')

  const moves = { a2: 'x', b: 'y', c: 'z' }
  await plan(moves)
  await Promise.all(Object.keys(moves).map(name => nodes.server(name).stop()))
  await Promise.all(Object.entries(moves).map(startAs))
  await worksAs('x', 'y', 'z')

  await nodes.server('x').waitFor(/all nodes have moved/, 60_000)
  rmSync(fileOf('x'))
  await nodes.kill('x')
  await nodes.start('x')
  await worksAs('x', 'y', 'z')
})
