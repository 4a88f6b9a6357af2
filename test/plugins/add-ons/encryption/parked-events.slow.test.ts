import { join } from 'node:path'
import t from 'tap'
import { connect } from '../../../../src/client/entry.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { runInProcess } from '../../../support/command-line.js'
import { filesWith } from '../../../support/files-with.js'
import { becomes } from '../../../support/retry.js'
import { testDirectory } from '../../../support/test-directory.js'
import { until } from '../../../support/until.js'
import { withSecret } from './fixtures.js'
import { EMAIL, joined } from './server-fixture.js'

const NODES = ['store', 'gateway']

t.test('encrypted events are parked, shredded and retried through a messaging-only node', async t => {
  const root = testDirectory(t)
  const cluster = new ClusterProcesses({ 'myelin.plugins': '+encryption' })
  t.teardown(() => cluster.remove())
  const start = (node: string) => cluster.start(node, { directory: withSecret(join(root, node)) })
  const run = async (command: string, node = 'gateway') => {
    const { output, errors } = await runInProcess([...command.split(' '), '-S', cluster.server(node).url])
    return output + errors
  }
  const lists = (pattern: RegExp) => becomes('the stream', () => run('streams list mail'), pattern)
  await Promise.all(NODES.map(start))
  await run('init-cluster', 'store')
  await run(`register-node -h localhost -p ${(await cluster.ports('store')).internal} --no-contexts`)
  await cluster.settled('store')
  await run('add-node-to-context -c default -n gateway -r MESSAGING_ONLY', 'store')
  await cluster.settled('store')
  await run('configure-plugin -p encryption -prop key=secret:master fields=Joined:$.id:$.email', 'store')
  await run('activate-plugin -p encryption', 'store')

  const client = await connect({ servers: [cluster.server('gateway').address], direct: true, onError() {} })
  t.teardown(() => client.close())
  await client.events.append([joined('bob', 'bob@example.com'), joined('ada'), joined('ada')])
  const handled: unknown[] = []
  void client.events.subscribe(
    'mail',
    ([event]) => {
      const { email } = event!.data as { email: string | null }
      if (!event!.isRetry) throw new Error(`Cannot write to ${email}`)
      handled.push(email)
    },
    { batchSize: 1, parkWhen: ({ event }) => event.position < 2 }
  )
  await lists(/Stuck at.*\nmail +0 +2 .*write to ada.*Parked.*write to bob.*write to ada/s)
  // A restart moves the texts into a table of the state store.
  await cluster.server('store').stop()
  await start('store')
  await becomes('the client is back', () => run('streams'), /mail +1 +1 /)
  await becomes('the finding', () => run('status'), /to\s+ada/)
  t.not(filesWith(root, EMAIL).length, 0)

  t.match(await run('shred --yes ada'), /Every replica has erased/)
  await lists(/write to null.*Parked.*erasure.*erasure/s)
  t.strictSame(filesWith(root, EMAIL), [])
  for (const node of NODES) t.notMatch(cluster.server(node).output, EMAIL)

  t.match(await run('streams skip mail --yes'), /Parked event 2/)
  await run('streams discard mail --event 2 --yes')
  await run('streams retry mail')
  await until('both are retried', () => handled.length >= 2)
  t.strictSame(handled, ['bob@example.com', null])
  await becomes('nothing is parked', () => run('streams'), /running +0/)
})
