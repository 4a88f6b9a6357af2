import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { TestAuthority } from '../support/certificates.js'
import { missingProgram, reportChecks, run } from '../support/client-checks.js'
import { JAVA_OPTIONS, javaProject } from '../support/java-project.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'

t.test(
  'an Axon Framework 4 application works unchanged, over TLS with a token that is limited to its own context',
  { skip: missingProgram('java', 'mvn') ?? false, timeout: 400_000 },
  async t => {
    const classPath = await javaProject('framework')
    const authority = new TestAuthority(testDirectory(t))
    const { certificate, key } = authority.write('node')
    const server = await ServerProcess.start({
      properties: {
        'axoniq.axonserver.accesscontrol.enabled': 'true',
        'axoniq.axonserver.ssl.enabled': 'true',
        'axoniq.axonserver.ssl.cert-chain-file': certificate,
        'axoniq.axonserver.ssl.private-key-file': key
      }
    })
    t.teardown(async () => {
      await server.stop()
      await server.remove()
    })
    const systemToken = readFileSync(join(server.directory, 'security', '.token'), 'utf8').trim()
    const created = await fetch(`${server.url}/v1/applications`, {
      method: 'POST',
      headers: { 'AxonIQ-Access-Token': systemToken, 'Content-Type': 'application/json' },
      body: JSON.stringify({ name: 'orders', roles: [{ context: 'default', roles: ['USE_CONTEXT'] }] })
    })
    const settings = [`-Dtoken=${await created.text()}`, `-DcertFile=${authority.file}`]
    const command = [
      'java',
      ...JAVA_OPTIONS,
      ...settings,
      '-cp',
      classPath,
      'myelin.compat.framework.Main',
      server.address
    ]
    reportChecks(t, await run(command, { deadlineMs: 300_000 }), 10)
  }
)
