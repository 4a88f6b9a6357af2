import { rmSync } from 'node:fs'
import t from 'tap'
import { createPackedProject } from '../support/packed-project.js'
import { ServerProcess } from '../support/server-process.js'
import { Walkthrough } from '../support/walkthrough.js'

t.test('the programs in run-a-process.md work as shown', async t => {
  const directory = await createPackedProject({ packages: ['myelin-client'], libraries: ['zod'] })
  t.teardown(() => rmSync(directory, { recursive: true }))
  const server = await ServerProcess.start({
    standalone: false,
    properties: { 'axoniq.axonserver.standalone-dcb': 'true' }
  })
  t.teardown(() => server.remove())
  const localise = (text: string) => text.replaceAll('localhost:8124', server.address)
  await t.resolves(new Walkthrough('how-to/run-a-process.md', { directory, localise }).finish())
})
