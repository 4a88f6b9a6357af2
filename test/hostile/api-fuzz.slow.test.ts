import { join } from 'node:path'
import t from 'tap'
import { call } from '../plugins/rest/http-client.js'
import { missingProgram, reportChecks, run } from '../support/client-checks.js'
import { EventClient } from '../support/event-client.js'
import { pythonFor } from '../support/python-environment.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'

const programs = join(repository, 'test', 'hostile', 'api-fuzz')
const [cases, seed] = process.env.CI_FULL === '1' ? [50, Date.now()] : [4, 1]
const deadlineMs = 600_000 + 50_000 * cases

t.test(
  `every operation responds to fuzzed requests as documented, and never with 500 (seed ${seed})`,
  { skip: missingProgram('python3') ?? false, timeout: deadlineMs + 50_000 },
  async t => {
    const python = await pythonFor(programs)
    const server = await ServerProcess.start()
    const events = new EventClient(server.address)
    t.teardown(async () => {
      events.close()
      await server.stop()
      await server.remove()
    })
    await events.append('kept', 0, 3, 10)
    const { paths } = (await call(`${server.url}/internal/api-docs`)).body as {
      paths: Record<string, object>
    }
    const finished = await run([python, join(programs, 'fuzz.py'), server.url, `${cases}`, `${seed}`], {
      cwd: server.directory,
      deadlineMs
    })
    reportChecks(t, finished, Object.values(paths).flatMap(Object.keys).length)
    await t.resolves(events.append('kept', 3, 1, 10), 'the aggregate continues at its next sequence number')
    t.equal((await call(`${server.url}/actuator/health`)).status, 200)
    t.same(server.output.match(/^.* ERROR .*$/gm), null)
  }
)
