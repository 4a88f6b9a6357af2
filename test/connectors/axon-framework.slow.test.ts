import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { buildConnector, CONNECTOR } from '../support/axon-connector.js'
import { missingProgram, run } from '../support/client-checks.js'
import { mavenOptions } from '../support/java-project.js'
import { shippedServer } from '../support/shipped-server.js'

const options = { skip: missingProgram('java', 'mvn') ?? false, timeout: 900_000 }
const TEST_CASE = /<testcase name="([^"]*)" classname="([^"]*)"[^>]*?(?:\/>|>([\s\S]*?)<\/testcase>)/g

async function maven(...args: string[]) {
  await buildConnector()
  const { code, output } = await run(['mvn', '-q', '-B', ...args], mavenOptions(CONNECTOR))
  return { code, output: output.slice(-8000) }
}

t.test('the connector is formatted, and its API is documented', options, async t => {
  const { code, output } = await maven('spotless:check', 'javadoc:javadoc')
  t.equal(code, 0, code === 0 ? 'Maven has no complaints' : output)
})

t.test("the connector passes its JUnit tests, and the framework's suites", options, async t => {
  const reports = join(CONNECTOR, 'target', 'surefire-reports')
  rmSync(reports, { recursive: true, force: true })
  const { code, output } = await maven('surefire:test', `-Daxon.myelin.test.executable=${shippedServer()}`)
  t.equal(code, 0, code === 0 ? 'Maven succeeds' : output)
  const cases = readdirSync(reports)
    .filter(name => name.endsWith('.xml'))
    .flatMap(name => [...readFileSync(join(reports, name), 'utf8').matchAll(TEST_CASE)])
  t.ok(cases.length > 150, 'all test classes were found')
  for (const [, name, className, body = ''] of cases)
    if (!body.includes('<skipped')) t.notMatch(body, /<(failure|error)/, `${className}: ${name}`)
})
