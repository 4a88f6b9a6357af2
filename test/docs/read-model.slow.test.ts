import { rmSync } from 'node:fs'
import t from 'tap'
import { needsPostgres, startDatabase } from '../client/projections/postgres-server.js'
import { createPackedProject } from '../support/packed-project.js'
import { ServerProcess } from '../support/server-process.js'
import { Walkthrough } from '../support/walkthrough.js'

t.test('the programs in build-a-read-model.md work as shown', needsPostgres, async t => {
  const directory = await createPackedProject({ packages: ['myelin-client'], libraries: ['pg', 'zod'] })
  t.teardown(() => rmSync(directory, { recursive: true }))
  const server = await ServerProcess.start({
    standalone: false,
    properties: { 'axoniq.axonserver.standalone-dcb': 'true' }
  })
  t.teardown(() => server.remove())
  const page = new Walkthrough('how-to/build-a-read-model.md', {
    directory,
    localise: text =>
      text.replaceAll('8024', `${server.httpPort}`).replaceAll('localhost:8124', server.address),
    env: { DATABASE_URL: (await startDatabase(t)).url }
  })
  await t.resolves(page.finish())
})
