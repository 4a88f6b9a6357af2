import { rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { missingProgram } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { freePorts } from '../support/free-ports.js'
import { createPackedProject } from '../support/packed-project.js'
import { ServerProcess } from '../support/server-process.js'
import { until } from '../support/until.js'
import { Walkthrough } from '../support/walkthrough.js'

const TRACING = ['api', 'sdk-trace', 'context-async-hooks', 'core', 'instrumentation-http'].map(
  name => `@opentelemetry/${name}`
)
const skip = missingProgram('curl') ?? false

/** Returns the names of the printed spans that share the trace of the first POST request. */
function spansOfRequest(output: string): string[] {
  const spans = [...output.matchAll(/^ {2}traceId: '(\w+)'.*?^ {2}name: '(.*?)'/gms)]
  const traceId = spans.find(([, , name]) => name === 'POST')?.[1]
  return spans.filter(([, id]) => id === traceId).map(([, , name]) => name!)
}

t.test('"Build a service" works as shown', { skip, timeout: 300_000 }, async t => {
  const [grpcPort, servicePort] = await freePorts(2)
  const properties = {
    'axoniq.axonserver.port': `${grpcPort}`,
    'axoniq.axonserver.standalone': 'false',
    'axoniq.axonserver.standalone-dcb': 'true'
  }
  const directory = await createPackedProject({ libraries: ['zod', ...TRACING] })
  let server = await ServerProcess.start({ properties })
  let service: ClientProgram | undefined
  t.teardown(async () => {
    await service?.end(0)
    await server.remove()
    rmSync(directory, { recursive: true })
  })
  const page = new Walkthrough('tutorials/build-a-service.md', {
    directory,
    env: { PATH: `${join(directory, 'node_modules/.bin')}:${process.env.PATH}` },
    localise: text =>
      text.replace(
        /\b(8124|8024|3000)\b/g,
        port => `${{ 8124: grpcPort, 8024: server.httpPort }[port] ?? servicePort}`
      ),
    retry: /streams list/,
    // Does what `node --watch` does, but lets the next command wait for it.
    async afterEdits() {
      await service?.end(0)
      service = new ClientProgram([process.execPath, 'main.ts'], directory)
      await service.printed('Ready', 1, 30_000)
    }
  })
  for (const command of ['npm init', 'myelin start', 'node --watch', 'npm install'])
    await page.runUntil(command)

  await page.runThrough('/music/s3')
  await until('the request has seven spans', () => spansOfRequest(service!.output).length >= 7)
  t.strictSame(spansOfRequest(service!.output).sort(), [
    'POST',
    'append',
    'append StudentEnrolled',
    'process StudentEnrolled',
    'process StudentEnrolled',
    'process payments.DeadlineSet',
    'schedule PaymentDue'
  ])

  await page.runBefore('/music/s4')
  await server.stop('SIGKILL')
  await Promise.all([
    t.resolves(page.finish()),
    ServerProcess.start({ directory: server.directory, properties }).then(started => (server = started))
  ])
})
