import t from 'tap'
import { missingProgram, reportChecks, run } from '../support/client-checks.js'
import { freePorts } from '../support/free-ports.js'
import { javaProject } from '../support/java-project.js'
import { ServerProcess } from '../support/server-process.js'

const skip = missingProgram('java', 'mvn') ?? false

for (const version of ['2025.2.1', '4.6.3']) {
  t.test(`the Java connector ${version} works unchanged`, { skip, timeout: 300_000 }, async t => {
    const server = await ServerProcess.start()
    t.teardown(() => server.remove())
    t.teardown(() => server.stop())
    reportChecks(t, await client(version, server, 'all'), 26)
  })

  t.test(
    `events appended by the Java connector ${version} survive kill -9`,
    { skip, timeout: 300_000 },
    async t => {
      const first = await ServerProcess.start()
      t.teardown(() => first.remove())
      reportChecks(t, await client(version, first, 'append', '500'), 1)
      await first.stop('SIGKILL')
      const second = await ServerProcess.start({ directory: first.directory })
      t.teardown(() => second.stop())
      reportChecks(t, await client(version, second, 'verify', '500'), 2)
    }
  )

  t.test(
    `the Java connector ${version} loses no responses when the server restarts`,
    { skip, timeout: 300_000 },
    async t => {
      // Use a fixed port, so that the clients can reconnect after the restart.
      const [port] = await freePorts(1)
      // On a busy machine the handlers need more than the default of 5 s.
      const properties = { 'axoniq.axonserver.port': `${port}`, 'myelin.grpc.drain-timeout': '12s' }
      const first = await ServerProcess.start({ properties })
      t.teardown(() => first.remove())
      const restart = async () => {
        await first.stop()
        return ServerProcess.start({ directory: first.directory, properties })
      }
      let restarted: Promise<ServerProcess> | undefined
      const onOutput = (text: string) => {
        if (text.includes('ready')) restarted ??= restart()
      }
      reportChecks(
        t,
        await run(await command(version, first, 'restart'), { deadlineMs: 120_000, onOutput }),
        2
      )
      t.equal(first.exitCode, 0)
      await (await restarted)?.stop()
    }
  )

  t.test(
    `a shutdown ends the unbounded queries of the Java connector ${version} with an error instead of waiting for them`,
    { skip, timeout: 300_000 },
    async t => {
      const properties = { 'myelin.grpc.drain-timeout': '60s' }
      const server = await ServerProcess.start({ properties })
      t.teardown(() => server.remove())
      let stopped: Promise<number | null> | undefined
      const onOutput = (text: string) => {
        if (text.includes('ready')) stopped ??= server.stop()
      }
      reportChecks(
        t,
        await run(await command(version, server, 'streams'), { deadlineMs: 120_000, onOutput }),
        1
      )
      t.equal(await stopped, 0, 'the server was not killed for taking too long')
    }
  )
}

async function client(version: string, server: ServerProcess, ...what: string[]) {
  return run(await command(version, server, ...what), { deadlineMs: 240_000 })
}

async function command(version: string, server: ServerProcess, ...what: string[]): Promise<string[]> {
  const classPath = await javaProject('connector', version)
  return ['java', '-cp', classPath, 'myelin.compat.Main', 'localhost', `${server.grpcPort}`, ...what]
}
