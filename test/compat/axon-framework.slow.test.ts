import t from 'tap'
import { missingProgram, reportChecks, run } from '../support/client-checks.js'
import { javaProject } from '../support/java-project.js'
import { ServerProcess } from '../support/server-process.js'

t.test(
  'an Axon Framework 4 application works unchanged',
  { skip: missingProgram('java', 'mvn') ?? false, timeout: 400_000 },
  async t => {
    const classPath = await javaProject('framework')
    const server = await ServerProcess.start()
    t.teardown(() => server.remove())
    t.teardown(() => server.stop())
    const command = ['java', '-cp', classPath, 'myelin.compat.framework.Main', server.address]
    reportChecks(t, await run(command, { deadlineMs: 300_000 }), 10)
  }
)
