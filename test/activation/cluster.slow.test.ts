import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { connect } from '../../src/client/entry.js'
import { collect } from '../client/support/helpers.js'
import { allSettled, ClusterProcesses } from '../support/cluster-processes.js'
import { runInProcess, runMyelin } from '../support/command-line.js'
import { becomes } from '../support/retry.js'
import { ServerProcess, type ServerProcessOptions } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'

const CARD = '4111-1111-1111-1111'
const NODES = ['node-1', 'node-2', 'node-3']

const directory = testDirectory(t, {
  'mask.mjs': `export default { name: 'mask', version: '1.0.0', kernel: '*', perContext: { intercept: () => ({
    append: events => events.forEach(event => event.setPayload({ data: Buffer.from('"masked"') })),
    read: events => events.forEach(event => event.setMetaData('read', 'yes'))
  }) } }`,
  'wide.mjs': `export default { name: 'wide', version: process.env.WIDE_VERSION ?? '1.0.0', kernel: '*' }`
})
const WITH_MASK = { properties: { 'myelin.plugins': `+${directory}/mask.mjs` } }

function post({ url }: ServerProcess, context = 'default'): Promise<Response> {
  const body = JSON.stringify({ messages: [{ payload: { type: 'Paid', data: `"${CARD}"` } }] })
  return fetch(`${url}/v1/events?context=${context}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body
  })
}

const readFirst = async ({ url }: ServerProcess, context = 'default') =>
  (await fetch(`${url}/v1/events?maxEvents=1&context=${context}`)).text()

function holdsCard({ directory }: ServerProcess): boolean {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter(entry =>
    entry.isFile()
  )
  return files.some(({ parentPath, name }) => readFileSync(join(parentPath, name)).includes(CARD))
}

t.test('no node accepts or serves the data of a context without its plugin', async t => {
  const cluster = new ClusterProcesses()
  t.teardown(() => cluster.remove())
  const [wide, mask] = ['wide', 'mask'].map(name => `+${directory}/${name}.mjs`)
  const [lacking] = await Promise.all([
    cluster.start('node-1', { properties: { 'myelin.plugins': wide! } }),
    cluster.start('node-2', {
      properties: { 'myelin.plugins': `${wide},${mask}` },
      env: { WIDE_VERSION: '1.1.0' }
    }),
    cluster.start('node-3', WITH_MASK)
  ])
  await cluster.run('node-1', 'init-cluster')
  const { internal } = await cluster.ports('node-1')
  for (const name of NODES.slice(1))
    await cluster.run(name, 'register-node', '-h', 'localhost', '-p', `${internal}`)
  await cluster.settled('node-1')
  const leader = async () =>
    (await cluster.contexts('node-2')).find(({ context }) => context === 'default')!.leader
  const status = async () => (await cluster.run('node-2', 'status')).output.replace(/\s+/g, ' ')

  await t.test(
    'the status names the nodes whose node-wide plugins differ, and each start logs them',
    async t => {
      t.match(lacking.output, /wide.*1\.0\.0/)
      const expected = /wide: version 1\.0\.0 on node-1; version 1\.1\.0 on node-2; missing on node-3/
      await until('the status names them', async () => expected.test(await status()))
    }
  )

  if ((await leader()) !== 'node-1')
    await cluster.run('node-1', 'transfer-leadership', '-g', 'default', '-n', 'node-1')

  t.match(await cluster.run('node-1', 'activate-plugin', '-p', 'mask'), {
    errors: /2700.*send the request to a node that has the plugin/
  })
  t.match(await cluster.run('node-2', 'activate-plugin', '-p', 'mask'), {
    exitCode: 0,
    errors: /not working in context default on node-1/
  })
  for (const name of NODES) {
    t.equal((await post(cluster.server(name))).status, 200, `${name} forwards or serves an append`)
    t.match(await readFirst(cluster.server(name)), /masked.*"read":"yes"/)
  }
  t.not(await leader(), 'node-1')
  await becomes('the status names the node', status, /mask is not working in context default on node-1/)
  const client = await connect({ servers: [lacking.address], clientId: 'shop' })
  t.teardown(() => client.close())
  t.notOk((await cluster.clients('node-1')).includes('shop'), 'clients are sent to another node')
  t.equal((await collect(client.events.stream(), 3)).length, 3)
  await client.close()

  await cluster.kill('node-3')
  await until(
    'the node without the plugin completes the quorum',
    async () => (await post(lacking)).status === 200
  )
  await cluster.kill('node-2')
  t.match(await cluster.run('node-1', 'pause-plugin', '-p', 'mask'), {
    errors: /no leader of context default has confirmed that plugin mask has no state.*--force/
  })
  await cluster.start('node-2')
  await until('the context is reported as unavailable', async () =>
    /No connected primary can run it/.test(await status())
  )
  for (const name of ['node-1', 'node-2']) {
    t.not((await post(cluster.server(name))).status, 200)
    t.match(await readFirst(cluster.server(name)), /AXONIQ-\d+/)
  }
  t.notOk(NODES.some(name => holdsCard(cluster.server(name))))

  t.match(await cluster.run('node-1', 'pause-plugin', '-p', 'mask'), {
    exitCode: 0,
    errors: /node-3 did not confirm/
  })
  t.equal((await post(lacking)).status, 200, 'pausing works although no node can run the plugin')
  t.ok(holdsCard(lacking))
})

t.test('the only node with the plugin keeps serving while its demotion is pending', async t => {
  const cluster = new ClusterProcesses()
  t.teardown(() => cluster.remove())
  const [able] = await Promise.all([cluster.start('node-1', WITH_MASK), cluster.start('node-2')])
  await cluster.run('node-1', 'init-cluster')
  await cluster.settled('node-1')
  t.match(await cluster.run('node-1', 'activate-plugin', '-p', 'mask'), { exitCode: 0 })
  const { internal } = await cluster.ports('node-1')
  await cluster.run('node-2', 'register-node', '-h', 'localhost', '-p', `${internal}`)
  await cluster.settled('node-1')
  await cluster.run('node-1', 'add-node-to-context', '-c', 'default', '-n', 'node-1', '-r', 'PASSIVE_BACKUP')
  await until('node-2 knows of the demotion', async () =>
    (await cluster.contexts('node-2')).some(({ changePending }) => changePending)
  )
  const { output } = await cluster.run('node-2', 'status')
  t.match(output.replace(/\s+/g, ' '), /^WARNING.*The node does not serve the context/)
  t.equal((await post(able)).status, 200)
})

t.test('an activation survives a crash, the loss of the journal, and a restore', async t => {
  let server = await ServerProcess.start(WITH_MASK)
  const original = server
  t.teardown(() => Promise.all([original.remove(), server.remove()]))
  const run = async (...args: string[]) =>
    t.match(await runInProcess([...args, '-S', server.url]), { exitCode: 0 }, args[0]!)
  const restart = async (options: ServerProcessOptions, whileStopped = () => {}) => {
    await server.stop('SIGKILL')
    whileStopped()
    server = await ServerProcess.start({ directory: server.directory, ...options })
  }
  const assertProtected = async (context = 'default') => {
    t.equal((await post(server, context)).status, 200)
    t.match(await readFirst(server, context), /masked.*"read":"yes"/)
    t.notOk(holdsCard(server))
  }
  await run('activate-plugin', '-p', 'mask')
  await restart(WITH_MASK)
  await assertProtected()
  await run('backup', 'create', 'first')
  const backup = join(server.directory, 'first')
  await restart(WITH_MASK, () => rmSync(join(server.directory, 'data/_journal'), { recursive: true }))
  await assertProtected()

  t.match(
    await runMyelin(
      ['backup', 'restore', backup, '--context', 'default', '--into', 'copy', '--into-cluster'],
      server.directory
    ),
    { exitCode: 0 }
  )
  await run('register-context', '-c', 'copy')
  await allSettled(server.url)
  await assertProtected('copy')
  await server.stop()

  const restored = testDirectory(t)
  t.match(await runMyelin(['backup', 'restore', backup], restored), { exitCode: 0 })
  server = await ServerProcess.start({ directory: restored })
  t.match(await (await post(server)).text(), /AXONIQ-1400.*plugin mask/, 'the restored node lacks the plugin')
  t.match(await readFirst(server), /AXONIQ-1400/)
  await restart(WITH_MASK)
  await assertProtected()
})
