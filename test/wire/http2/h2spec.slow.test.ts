import { join } from 'node:path'
import t from 'tap'
import { missingProgram, run } from '../../support/client-checks.js'
import { installGoProgram } from '../../support/go-program.js'
import { testDirectory } from '../../support/test-directory.js'
import { connectionOptions, serveBodies } from './support/body-server.js'

const version = 'github.com/summerwind/h2spec/cmd/h2spec@v2.2.1+incompatible'

t.test(
  'all test cases of h2spec pass, including the strict ones',
  { skip: missingProgram('go') ?? false, timeout: 400_000 },
  async t => {
    const programs = testDirectory(t)
    await installGoProgram(version, programs)
    const port = await serveBodies(t, connectionOptions({ streamsMax: 100 }))
    const command = [join(programs, 'h2spec'), '--strict', '-h', '127.0.0.1', '-p', `${port}`]
    const { code, output } = await run(command, { deadlineMs: 120_000 })
    const summary = output.trim().split('\n').at(-1)
    t.equal(summary, '146 tests, 146 passed, 0 skipped, 0 failed', output)
    t.equal(code, 0)
  }
)
