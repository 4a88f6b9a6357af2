import { cpSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import t from 'tap'
import { buildConnector } from '../support/axon-connector.js'
import { missingProgram } from '../support/client-checks.js'
import { JAVA_OPTIONS } from '../support/java-project.js'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { Walkthrough } from '../support/walkthrough.js'

const PAGE = 'tutorials/axon-framework-5.md'
const EXAMPLE = join(repository, 'examples/axon-framework')
const options = { skip: missingProgram('java', 'mvn') ?? false, timeout: 900_000 }

t.test('the code in "Run an Axon Framework 5 application" is that of the example', async t => {
  const unindented = (text: string) => text.replace(/^ +/gm, '')
  const sources = ['main/java/courses/Course.java', 'test/java/courses/CourseTest.java']
    .map(file => readFileSync(join(EXAMPLE, 'src', file), 'utf8'))
    .join('')
  for (const [, code] of readFileSync(join(repository, 'docs', PAGE), 'utf8').matchAll(/```java\n(.*?)```/gs))
    t.ok(unindented(sources).includes(unindented(code!)), code!.split('\n')[0]!)
})

t.test('its commands work as shown', options, async t => {
  // This is the page's second command. Other tests share its output.
  await buildConnector()
  const directory = testDirectory(t)
  mkdirSync(join(directory, 'examples'))
  const filter = (path: string) => basename(path) !== 'target'
  cpSync(EXAMPLE, join(directory, 'examples/axon-framework'), { recursive: true, filter })
  symlinkSync(join(repository, 'bin'), join(directory, 'bin'))
  const server = await ServerProcess.start({
    directory,
    properties: { 'axoniq.axonserver.standalone-dcb': 'true' }
  })
  t.teardown(() => server.stop())
  const page = new Walkthrough(PAGE, {
    directory,
    localise: text => text.replaceAll('8024', `${server.httpPort}`),
    env: {
      JAVA_TOOL_OPTIONS: JAVA_OPTIONS.join(' '),
      AXON_AXONSERVER_SERVERS: server.address
    },
    deadlineMs: 400_000
  })
  await page.runUntil('npm start')
  await page.runUntil('install -DskipTests')
  await t.resolves(page.finish())
})
