import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { serve } from '../plugins/grpc/fixture.js'
import { missingProgram, run } from '../support/client-checks.js'
import { javaProject } from '../support/java-project.js'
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

async function tryAll(t: Test, command: (port: number, name: string) => string[]): Promise<void> {
  const { port } = await serve(t, interopMethods)
  for (const name of cases) {
    const { code, output } = await run(command(port, name), { deadlineMs: 60_000 })
    t.equal(code, 0, code === 0 ? name : `${name}: ${output.slice(-3000)}`)
  }
}

t.test(
  'the gRPC interoperability tests pass with the Go client',
  { skip: missingProgram('go') ?? false, timeout: 600_000 },
  async t => {
    const programs = mkdtempSync(join(tmpdir(), 'myelin-interop-'))
    t.teardown(() => rmSync(programs, { recursive: true, force: true }))
    const install = ['go', 'install', 'google.golang.org/grpc/interop/client@v1.60.0']
    const installed = await run(install, { env: { GOBIN: programs }, deadlineMs: 400_000 })
    t.equal(installed.code, 0, installed.output)
    await tryAll(t, (port, name) => [
      join(programs, 'client'),
      '--server_host=127.0.0.1',
      `--server_port=${port}`,
      `--test_case=${name}`
    ])
  }
)

t.test(
  'the gRPC interoperability tests pass with the Java client',
  { skip: missingProgram('java', 'mvn') ?? false, timeout: 600_000 },
  async t => {
    const classPath = await javaProject('interop')
    await tryAll(t, (port, name) => [
      'java',
      '-cp',
      classPath,
      'io.grpc.testing.integration.TestServiceClient',
      '--server_host=127.0.0.1',
      `--server_port=${port}`,
      '--use_tls=false',
      `--test_case=${name}`
    ])
  }
)
