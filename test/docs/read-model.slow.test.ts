import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { needsPostgres, startDatabase } from '../client/projections/postgres-server.js'
import { createPackedProject } from '../support/packed-project.js'
import { inheritedEnvironment, ServerProcess } from '../support/server-process.js'
import { until } from '../support/until.js'
import { Walkthrough } from '../support/walkthrough.js'

t.test('the programs in the guides to read models work as shown', needsPostgres, async t => {
  const directory = await createPackedProject({
    packages: ['myelin-client'],
    libraries: ['pg', 'zod', 'drizzle-orm', 'kysely']
  })
  t.teardown(() => rmSync(directory, { recursive: true }))
  const server = await ServerProcess.start({
    standalone: false,
    properties: { 'axoniq.axonserver.standalone-dcb': 'true' }
  })
  t.teardown(() => server.remove())
  const socketPath = join(directory, 'live.sock')
  const localise = (text: string) =>
    text
      .replaceAll('8024', `${server.httpPort}`)
      .replaceAll('localhost:8124', server.address)
      .replace('listen(3000)', `listen('${socketPath}')`)
  const env = { DATABASE_URL: (await startDatabase(t)).url }
  for (const page of ['build-a-read-model', 'push-updates-to-a-browser'])
    await t.resolves(new Walkthrough(`how-to/${page}.md`, { directory, localise, env }).finish())

  const options = { cwd: directory, env: { ...inheritedEnvironment, ...env } }
  const live = spawn(process.execPath, ['live.mjs'], { ...options, stdio: 'ignore' })
  const exited = once(live, 'exit')
  try {
    await until('it listens', () => existsSync(socketPath))
    let received = ''
    get({ socketPath, path: '/sales' }, response =>
      response.on('data', data => (received += data)).on('error', () => {})
    )
    await until('the browser has the state', () => received.endsWith('"sold":4}]\n\n'))
    await promisify(execFile)(process.execPath, ['order.mjs'], options)
    await until('the browser has the change', () => received.endsWith('data: [{"sku":"tea","sold":6}]\n\n'))
  } finally {
    live.kill()
    await exited
  }
})
