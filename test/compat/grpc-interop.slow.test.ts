import { join } from 'node:path'
import t, { type Test } from 'tap'
import { serve } from '../plugins/grpc/fixture.js'
import { missingProgram, reportChecks, run } from '../support/client-checks.js'
import { installGoProgram } from '../support/go-program.js'
import { JAVA_OPTIONS, javaProject } from '../support/java-project.js'
import { repository } from '../support/repository.js'
import { testDirectory } from '../support/test-directory.js'
import { interopMethods } from './support/interop-service.js'

t.setTimeout(900_000)

/** The cases that need no metadata, compression or authentication. See support/interop-service.ts. */
const cases = [
  'empty_unary',
  'large_unary',
  'client_streaming',
  'server_streaming',
  'ping_pong',
  'empty_stream',
  'cancel_after_begin',
  'cancel_after_first_response',
  'timeout_on_sleeping_server',
  'status_code_and_message',
  'special_status_message',
  'unimplemented_method',
  'unimplemented_service'
]

async function tryAll(t: Test, command: (port: number) => string[]): Promise<void> {
  for (const transport of ['own', 'grpc-js'] as const)
    await t.test(`over the transport ${transport}`, async t => {
      const { port } = await serve(t, interopMethods, { transport })
      reportChecks(t, await run([...command(port), ...cases], { deadlineMs: 60_000 }), cases.length)
    })
}

t.test(
  'the gRPC interoperability tests pass with the Go client',
  { skip: missingProgram('go') ?? false, timeout: 600_000 },
  async t => {
    const programs = testDirectory(t)
    await installGoProgram('.', programs, join(repository, 'test', 'compat', 'go'))
    await tryAll(t, port => [join(programs, 'interop'), `127.0.0.1:${port}`])
  }
)

t.test(
  'the gRPC interoperability tests pass with the Java client',
  { skip: missingProgram('java', 'mvn') ?? false, timeout: 600_000 },
  async t => {
    const classPath = await javaProject('interop')
    await tryAll(t, port => ['java', ...JAVA_OPTIONS, '-cp', classPath, 'myelin.compat.Interop', `${port}`])
  }
)
