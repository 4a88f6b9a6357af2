import { join } from 'node:path'
import t from 'tap'
import { missingProgram, reportChecks, run } from '../support/client-checks.js'
import { pythonPrograms, pythonWithClients } from '../support/python-environment.js'
import { ServerProcess } from '../support/server-process.js'

t.test(
  'axonclient and eventsourcing-axonserver work unchanged',
  { skip: missingProgram('python3') ?? false, timeout: 300_000 },
  async t => {
    const python = await pythonWithClients()
    const server = await ServerProcess.start()
    t.teardown(() => server.remove())
    t.teardown(() => server.stop())
    const command = [python, join(pythonPrograms, 'check.py'), server.address]
    reportChecks(t, await run(command, { deadlineMs: 90_000 }), 6)
  }
)

t.test(
  'the DCB calls of axonclient work without a context header',
  { skip: missingProgram('python3') ?? false, timeout: 300_000 },
  async t => {
    const python = await pythonWithClients()
    const server = await ServerProcess.start({ properties: { 'axoniq.axonserver.standalone-dcb': 'true' } })
    t.teardown(() => server.remove())
    t.teardown(() => server.stop())
    reportChecks(
      t,
      await run([python, join(pythonPrograms, 'dcb.py'), server.address], { deadlineMs: 90_000 }),
      4
    )
  }
)
