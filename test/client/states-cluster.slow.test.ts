import assert from 'node:assert/strict'
import { join } from 'node:path'
import t from 'tap'
import { z } from 'zod'
import { connect, defineEvent, defineState } from '../../src/client/entry.js'
import { withSecret } from '../plugins/add-ons/encryption/fixtures.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { filesWith } from '../support/files-with.js'
import { testDirectory } from '../support/test-directory.js'

const PRIMARIES = ['node-1', 'node-2', 'node-3']
const NODES = [...PRIMARIES, 'gateway']
const EMAIL = 'ada@plaintext.example'

const Joined = defineEvent('Joined', {
  schema: z.object({ id: z.string(), name: z.string(), email: z.string().nullable() }),
  tags: ({ id }) => ({ club: 'chess', person: id }),
  personal: { person: ['name'] }
})

t.test(
  'snapshots and cached entities work through every node, and outlive no erasure',
  { timeout: 300_000 },
  async t => {
    const root = testDirectory(t)
    const cluster = new ClusterProcesses({ 'myelin.plugins': '+encryption' })
    t.teardown(() => cluster.remove())
    const run = async (command: string, node = 'node-1') => {
      const { exitCode, errors } = await cluster.run(node, ...command.split(' '))
      assert.equal(exitCode, 0, errors)
    }
    await Promise.all(NODES.map(node => cluster.start(node, { directory: withSecret(join(root, node)) })))
    await run('init-cluster')
    const register = `register-node -h localhost -p ${(await cluster.ports('node-1')).internal}`
    for (const node of PRIMARIES.slice(1)) await run(register, node)
    await run(`${register} --no-contexts`, 'gateway')
    await cluster.settled('node-1')
    await run('add-node-to-context -c default -n gateway -r MESSAGING_ONLY')
    await cluster.settled('node-1')
    await run('register-context -c clubs -g default --dcb')
    await cluster.settled('node-1')
    await run('configure-plugin -c clubs -p encryption -prop key=secret:master fields=Joined:$.id:$.email')
    await run('activate-plugin -c clubs -p encryption')

    let read = 0
    const members = defineState('members', {
      tag: 'club',
      initial: '',
      snapshot: { version: 1, every: 1 }
    }).on(Joined, (text, { name, email }) => {
      read++
      return `${text}${name} <${email}>`
    })
    const connectTo = (node: string) =>
      connect({ servers: [cluster.server(node).address], direct: true, context: 'clubs', name: node })
    const expect = async (text: string, nodes = NODES) => {
      for (const node of nodes)
        for (const expected of [1, 0, 0]) {
          const client = await connectTo(node)
          read = 0
          // Closing waits for the snapshot.
          const loaded = await client.events.load({ text: members('chess') }).finally(() => client.close())
          t.strictSame([loaded.text, read], [text, expected], node)
        }
    }
    const writer = await connectTo('gateway')
    await writer.events.decide({ text: members('chess') }, () => [
      Joined({ id: '7', name: 'Ada', email: EMAIL })
    ])
    await writer.close()

    // This client caches the events instead. Each of its decisions stores what it has seen.
    const { address } = cluster.server('gateway')
    const caching = await connect({
      servers: [address],
      direct: true,
      context: 'clubs',
      entityCache: { maxBytes: 1e6 }
    })
    t.teardown(() => caching.close())
    const record = async () => {
      const { events } = await caching.events.decide(
        [{ ...members('chess'), snapshot: undefined }],
        ([text]) => [{ type: 'Seen', tags: {}, data: text!.includes(EMAIL) ? 'all' : text }]
      )
      return events[0]!.data
    }

    await expect(`Ada <${EMAIL}>`)
    t.equal(await record(), 'all')
    t.strictSame(filesWith(root, EMAIL), [])
    await run('shred -c clubs --yes 7')
    await expect('Ada <null>')
    t.equal(await record(), 'Ada <null>')
    // The gateway has no replica, and forwards the call to the leader.
    const eraser = await connectTo('gateway')
    await eraser.events.erase({ person: '7' }, [Joined]).finally(() => eraser.close())
    await expect(' <null>')
    t.equal(await record(), ' <null>')
    await cluster.kill('node-1')
    await expect(' <null>', ['gateway'])
    t.equal(await record(), ' <null>')
  }
)
