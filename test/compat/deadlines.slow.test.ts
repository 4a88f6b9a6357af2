import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { EventPage } from '../../plugins/add-ons/dashboard/state.js'
import { collect } from '../client/support/helpers.js'
import { missingProgram } from '../support/client-checks.js'
import { ClientProgram } from '../support/client-program.js'
import { JAVA_OPTIONS, javaProject } from '../support/java-project.js'
import { repository } from '../support/repository.js'
import { becomes } from '../support/retry.js'
import { testServer } from '../support/test-server.js'
import { until } from '../support/until.js'

const read = (path: string) => readFileSync(join(repository, path), 'utf8').replace(/^ +/gm, '')
const FRAMEWORKS = [
  { version: 4, project: 'framework', main: 'myelin.compat.framework.Deadlines' },
  { version: 5, project: 'framework5', main: 'myelin.compat.dcb.Deadlines' }
] as const

t.test("the guide's Java samples come from programs that tests run", async t => {
  const samples = read('docs/how-to/schedule-events.md').match(/(?<=```java\n)[^`]+/g)!
  const programs = [
    'examples/axon-framework/src/main/java/courses/Course.java',
    'test/compat/java/framework/src/main/java/myelin/compat/framework/Deadlines.java'
  ]
  t.equal(samples.length, programs.length)
  for (const [i, program] of programs.entries()) t.match(read(program), samples[i]!, program)
})

for (const { version, project, main } of FRAMEWORKS) {
  const options = { skip: missingProgram('java', 'mvn') ?? false, timeout: 500_000 }
  t.test(`Axon Framework ${version} schedules by key, and its events are related`, options, async t => {
    const classPath = await javaProject(project)
    const server = await testServer(t, { dcb: true })
    const { commands, events } = server.client
    const program = new ClientProgram(['java', ...JAVA_OPTIONS, '-cp', classPath, main, server.address])
    t.teardown(() => program.end(0))
    const prints = (text: string) => until(text, async () => program.output.includes(text), 60_000)
    await prints('= scheduled')

    const place = () => commands.dispatch({ type: `${main}$Place`, data: { order: '17' } })
    await becomes('Java handles commands', () => place().then(Boolean), true)
    await becomes('the order is billed', () => events.head(), 3)
    await place()
    await becomes('the other request is billed', () => events.head(), 6)
    const related = async (from: number) => {
      const response = await fetch(`${server.url}/internal/dashboard/events?related=true&from=${from}`)
      return ((await response.json()) as EventPage).events.map(
        ({ position, relation }) => `${position} ${relation}`
      )
    }
    t.same(await related(0), ['1 Same cause', '2 Effect'])
    t.same(await related(2), ['0 Cause', '1 Same request'])

    await server.clock.advance('15m')
    t.equal(await events.head(), 7)
    const [overdue] = await collect(events.source([{ tags: { order: '17' } }]))
    t.match(overdue!.type, /PaymentOverdue$/)
    t.same(overdue!.metadata, {})
    if (version === 4) await prints('= PaymentOverdue[order=17]')
  })
}
