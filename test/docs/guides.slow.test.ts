import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { cpSync, mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { missingProgram } from '../support/client-checks.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { freePorts } from '../support/free-ports.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { Walkthrough } from '../support/walkthrough.js'

const options = { skip: missingProgram('curl', 'openssl') ?? false }

for (const guide of [
  'configure-with-a-properties-file.md',
  'encrypt-personal-data.md',
  'forget-a-person.md',
  'install-a-plugin.md',
  'activate-a-plugin.md'
]) {
  t.test(`the commands in ${guide} work as shown`, options, async t => {
    const directory = testDirectory(t)
    let httpPort = 0
    const open = (name: string) =>
      new Walkthrough(`how-to/${name}`, {
        directory,
        localise: text => text.replaceAll('8024', `${httpPort}`),
        env: { REPO: repository }
      })
    const page = open(guide)
    await page.runUntil('myelin start')
    const server = await ServerProcess.start({ directory, standalone: false })
    t.teardown(() => server.stop())
    httpPort = server.httpPort
    await t.resolves(page.finish())
    // This guide continues where the other ends.
    if (guide === 'encrypt-personal-data.md') await t.resolves(open('rotate-the-master-secret.md').finish())
  })
}

t.test('the commands in send-events-to-a-webhook.md work as shown', options, async t => {
  const directory = testDirectory(t)
  const [httpPort, receiverPort] = await freePorts(2)
  const page = new Walkthrough('how-to/send-events-to-a-webhook.md', {
    directory,
    localise: text =>
      text.replace(/\b(8024|9000)\b/g, port => `${port === '8024' ? httpPort : receiverPort}`),
    retry: /^cat /
  })
  await page.runUntil('myelin start')
  const server = await ServerProcess.start({
    directory,
    standalone: false,
    properties: { 'server.port': `${httpPort}` }
  })
  t.teardown(() => server.stop())
  await page.runUntil('npm install')
  mkdirSync(join(directory, 'node_modules'))
  symlinkSync(
    join(repository, 'node_modules/standardwebhooks'),
    join(directory, 'node_modules/standardwebhooks')
  )
  await page.runUntil('node receiver.mjs')
  const receiver = spawn(process.execPath, ['receiver.mjs'], { cwd: directory, stdio: 'ignore' })
  t.teardown(() => receiver.kill())
  await t.resolves(page.finish())
})

t.test('the commands in set-up-an-mtls-cluster.md work as shown', options, async t => {
  const root = testDirectory(t, { 'node-1': {} })
  const directory = join(root, 'node-1')
  const cluster = new ClusterProcesses()
  t.teardown(() => cluster.remove())
  const { http, internal } = await cluster.ports('node-1')
  const env = { INTERNAL_TOKEN: randomUUID() }
  const page = new Walkthrough('how-to/set-up-an-mtls-cluster.md', {
    directory,
    // The commands must find the node by themselves.
    env: { ...env, MYELIN_SERVER: '' },
    localise: text =>
      text
        .replace(/node-\d\.example\.com/g, 'localhost')
        .replaceAll(':8024', `:${http}`)
        .replaceAll(':8224', `:${internal}`),
    retry: /myelin (contexts|status)/
  })
  await page.runUntil('myelin start')
  for (const name of ['node-2', 'node-3']) cpSync(directory, join(root, name), { recursive: true })
  for (const name of ['node-1', 'node-2', 'node-3'])
    await cluster.start(name, { directory: join(root, name), env })
  await t.resolves(page.finish())
})
