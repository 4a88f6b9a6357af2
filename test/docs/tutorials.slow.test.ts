import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { missingProgram } from '../support/client-checks.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'
import { Walkthrough } from '../support/walkthrough.js'

const options = { skip: missingProgram('curl') ?? false }

t.test('the commands in the README work as shown', options, async t => {
  const directory = testDirectory(t)
  const server = await ServerProcess.start({
    directory,
    properties: { 'axoniq.axonserver.standalone-dcb': 'true' }
  })
  t.teardown(() => server.stop())
  const localise = (text: string) => text.replaceAll('8024', `${server.httpPort}`)
  await t.resolves(new Walkthrough('../README.md', { directory, localise }).finish())
})

t.test('the commands in "Store your first events" work as shown', options, async t => {
  const directory = testDirectory(t)
  let server = await ServerProcess.start({ directory })
  t.teardown(() => server.stop())
  const page = new Walkthrough('tutorials/first-events.md', {
    directory,
    localise: text => text.replaceAll('8024', `${server.httpPort}`)
  })
  await page.runUntil('npm start')
  await page.runBefore('count()')
  t.equal(await server.stop('SIGINT'), 0)
  server = await ServerProcess.start({ directory })
  await page.finish()
})

t.test('the commands in "Run a three-node cluster" work as shown', options, async t => {
  const directory = testDirectory(t)
  const names = ['node-1', 'node-2', 'node-3']
  const cluster = new ClusterProcesses()
  t.teardown(() => cluster.remove())
  // Does what `npm run cluster` does, but on free ports.
  const servers = await Promise.all(
    names.map(name => {
      mkdirSync(join(directory, 'cluster', name), { recursive: true })
      return cluster.start(name, { directory: join(directory, 'cluster', name) })
    })
  )
  await cluster.run('node-1', 'init-cluster')
  const { internal } = await cluster.ports('node-1')
  for (const name of names.slice(1))
    await cluster.run(name, 'register-node', '-h', 'localhost', '-p', `${internal}`)
  await cluster.settled('node-1')
  const page = new Walkthrough('tutorials/three-node-cluster.md', {
    directory,
    localise: text => text.replace(/802[456]/g, port => `${servers[Number(port) - 8024]!.httpPort}`),
    retry: /myelin (contexts|events)/
  })
  await page.runUntil('npm run cluster')
  await page.runBefore('myelin contexts -S')
  await servers[0]!.exited
  await until('a surviving node leads every context', async () =>
    (await cluster.contexts('node-3')).every(({ leader }) => leader !== null && leader !== 'node-1')
  )
  await page.runUntil('myelin.cjs start')
  await cluster.start('node-1')
  await t.resolves(page.finish())
})
