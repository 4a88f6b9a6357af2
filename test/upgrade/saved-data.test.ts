import t from 'tap'
import { BytesClient } from '../../bench/client.js'
import { ClusterProcesses, until } from '../support/cluster-processes.js'
import { sourceRequest } from '../support/dcb-messages.js'
import { EventClient } from '../support/event-client.js'
import { appendOnce, becomes } from '../support/repeated.js'
import { ServerProcess } from '../support/server-process.js'
import { checkContent } from './content.js'
import { formed, NODES, savedAddress, unpack } from './last-release.js'

for (const ending of ['stopped', 'killed'])
  t.test(`data of one node of the last release that was ${ending} opens unchanged`, async t => {
    const server = await ServerProcess.start({ directory: unpack(ending) })
    t.teardown(() => server.stop('SIGKILL'))
    await checkContent(t, server)
  })

t.test('data of three nodes of the last release opens unchanged, and aggregates continue', async t => {
  const nodes = new ClusterProcesses()
  t.teardown(() => nodes.remove())
  await Promise.all(
    NODES.map(name => nodes.start(name, { directory: unpack(name), properties: savedAddress(name) }))
  )
  await formed(nodes)
  for (const name of NODES) await checkContent(t, nodes.server(name))

  const client = new EventClient(nodes.server('node-2').address, 'orders')
  t.teardown(() => client.close())
  await becomes('a used number is refused', () => client.append('a', 0, 1).catch(String), /expected 60/)
  await appendOnce(client, 'a', 60, 1)

  await until(
    'the context is converted',
    async () => (await nodes.run('node-1', 'convert-context', '-c', 'orders', '--yes')).exitCode === 0
  )
  const dcb = new BytesClient(nodes.server('node-3').address, 'orders')
  t.teardown(() => dcb.close())
  const request = sourceRequest({ from: 0, criteria: [{ tags: ['Order=a'] }] })
  await until('its 61 events are found by tag, and the marker follows', async () => {
    const answers = dcb.serverStream('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/Source', request)
    return (await answers.toArray().catch(() => [])).length === 62
  })
})
