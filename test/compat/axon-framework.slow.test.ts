import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { TestAuthority } from '../support/certificates.js'
import { missingProgram, reportChecks, run } from '../support/client-checks.js'
import { JAVA_OPTIONS, javaProject } from '../support/java-project.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { shippedServer } from '../support/shipped-server.js'
import { testDirectory } from '../support/test-directory.js'

const MAIN = 'myelin.compat.framework.Main'
/** XStream reads the private fields of the JDK's classes. */
const XSTREAM_OPTIONS = ['util', 'net', 'lang'].map(name => `--add-opens=java.base/java.${name}=ALL-UNNAMED`)

t.test(
  'an Axon Framework 4 application works unchanged, over TLS with a token that is limited to its own context',
  { skip: missingProgram('java', 'mvn') ?? false, timeout: 400_000 },
  async t => {
    const classPath = await javaProject('framework')
    const authority = new TestAuthority(testDirectory(t))
    const { certificate, key } = authority.write('node')
    const server = await ServerProcess.start({
      properties: {
        'myelin.plugins': '+encryption',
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
    const myelin = [
      process.execPath,
      shippedServer(),
      '-S',
      server.url,
      '-t',
      systemToken,
      '--cacert',
      authority.file
    ]
    const settings = [
      `-Dtoken=${await created.text()}`,
      `-DcertFile=${authority.file}`,
      `-Dmyelin=${myelin.join('\n')}`,
      ...XSTREAM_OPTIONS
    ]
    const command = ['java', ...JAVA_OPTIONS, ...settings, '-cp', classPath, MAIN, server.address]
    reportChecks(t, await run(command, { deadlineMs: 300_000 }), 19)
  }
)

t.test(
  'it passes the same checks with the settings that its tutorial recommends',
  { skip: missingProgram('java', 'mvn') ?? false, timeout: 400_000 },
  async t => {
    const classPath = await javaProject('framework')
    const server = await ServerProcess.start({ properties: { 'myelin.plugins': '+encryption' } })
    t.teardown(async () => {
      await server.stop()
      await server.remove()
    })
    const myelin = [process.execPath, shippedServer(), '-S', server.url]
    const settings = ['-Dtuned=true', `-Dmyelin=${myelin.join('\n')}`, ...XSTREAM_OPTIONS]
    const command = ['java', ...JAVA_OPTIONS, ...settings, '-cp', classPath, MAIN, server.address]
    reportChecks(t, await run(command, { deadlineMs: 300_000 }), 20)
  }
)

t.test('the Java code in the documentation is the code that this application runs', async t => {
  const read = (path: string) => readFileSync(join(repository, path), 'utf8').replace(/^ +/gm, '')
  const sources = [
    'Erased',
    'Shredded',
    'compat/framework/Erasures',
    'compat/framework/Main',
    'compat/tuning/DirectCalls'
  ]
    .map(name => read(`test/compat/java/framework/src/main/java/myelin/${name}.java`))
    .join()
  const pages = ['how-to/forget-a-person', 'tutorials/axon-framework-4'].map(page => read(`docs/${page}.md`))
  const samples = [...pages.join().matchAll(/```java\n(.*?)```/gs)]
  t.equal(samples.length, 5)
  for (const part of samples.flatMap(([, code]) => code!.split('\n\n'))) t.ok(sources.includes(part), part)
})
