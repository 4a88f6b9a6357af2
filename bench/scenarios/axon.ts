import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { buildConnector, CONNECTOR } from '../../test/support/axon-connector.js'
import { missingProgram } from '../../test/support/client-checks.js'
import { mavenProject } from '../../test/support/java-project.js'
import { repository } from '../../test/support/repository.js'
import type { Run } from '../measuring/run.js'
import { type AxonApplication, type Commands, startAxonApplication } from '../systems/axon-application.js'
import { withMyelin } from '../systems/myelin.js'
import { installed } from '../systems/peer.js'
import { POSTGRESQL } from '../systems/postgresql.js'
import { withSystems } from '../systems/system.js'

const PROJECT = join(repository, 'bench/axon')
const ROWS: Readonly<Record<string, Commands>> = {
  'commands, 32 callers': { callers: 32 },
  'commands, 1 caller': { callers: 1 },
  'from a command to its projection': { callers: 1, awaitsProjection: true }
}

/** One way to run the application. */
interface Side {
  readonly name: string
  /** The Maven profile to build it with. */
  readonly connector: '4.13' | '5.0' | 'myelin'
  /** Its context in Myelin. Without one, its events are in PostgreSQL. */
  readonly context?: string
  readonly properties?: Readonly<Record<string, string>>
}

/** Compares an Axon Framework 4 application on Myelin with the same one on the framework's JDBC event store and local command bus. */
export function axon4(run: Run, commands?: number): Promise<void> {
  const sides: Side[] = [
    { name: 'PostgreSQL', connector: '4.13' },
    { name: 'Myelin', connector: '4.13', context: 'classic' }
  ]
  return compareSides(run, sides, commands)
}

/** Like `axon4`, but both sides have the framework's aggregate cache, and Myelin has the other settings of the tutorial too. */
export function axon4Cached(run: Run, commands?: number): Promise<void> {
  const tutorial = { cache: 'true', directCalls: 'true' }
  const sides: Side[] = [
    { name: 'PostgreSQL', connector: '4.13', properties: { cache: 'true' } },
    { name: 'Myelin', connector: '4.13', context: 'classic', properties: tutorial },
    {
      name: 'Myelin, only the cache',
      connector: '4.13',
      context: 'classic-cache',
      properties: { cache: 'true' }
    },
    {
      name: 'Myelin, local bus',
      connector: '4.13',
      context: 'classic-local',
      properties: { ...tutorial, localBus: 'true' }
    }
  ]
  return compareSides(run, sides, commands)
}

/** Compares an Axon Framework 5 application on Myelin, with each connector, with the same one on the framework's JPA event store. */
export function axon5(run: Run, commands?: number): Promise<void> {
  const options = { 'axon.myelin.local-commands': 'true', 'axon.myelin.entity-cache.size': '64MB' }
  const sides: Side[] = [
    { name: 'PostgreSQL', connector: 'myelin' },
    { name: 'Myelin', connector: 'myelin', context: 'defaults' },
    { name: 'Myelin, one round trip', connector: 'myelin', context: 'options', properties: options },
    { name: "Myelin, 5.0's connector", connector: '5.0', context: 'former' }
  ]
  return compareSides(run, sides, commands)
}

/** Each side first handles a number of `commands`, which warm it up and leave the events for the rebuilds. */
async function compareSides(run: Run, sides: readonly Side[], commands = 60_000): Promise<void> {
  const missing = missingProgram('java', 'mvn')
  if (missing !== undefined) return console.log(`skipped: ${missing}`)
  const [startDatabase] = installed(run, [POSTGRESQL])
  if (startDatabase === undefined) return
  const classPaths: string[] = []
  for (const side of sides) classPaths.push(await build(side))
  run.products.add(describeFramework(sides[0]!))
  const contexts = sides.flatMap(({ context }) => context ?? [])
  await withMyelin({ contexts }, myelin =>
    withSystems(
      sides.map(() => startDatabase),
      databases => {
        const starts = sides.map(({ context, properties }, i) => async () => {
          if (context === undefined)
            return startAxonApplication(classPaths[i]!, databases[i]!, undefined, properties)
          const all = { 'axon.axonserver.context': context, ...properties }
          return startAxonApplication(classPaths[i]!, databases[i]!, myelin, all)
        })
        return withSystems(starts, async applications => {
          for (const application of applications) await application.measure({ callers: 32, commands })
          for (const database of databases) await database.settle()
          await compareRows(run, sides, applications, commands)
        })
      }
    )
  )
}

async function compareRows(
  run: Run,
  sides: readonly Side[],
  applications: readonly AxonApplication[],
  events: number
): Promise<void> {
  const subjects = sides.map((side, i) => ({ ...side, application: applications[i]! }))
  // This row comes first, while all stores have the same number of events. The properties concern only commands.
  const rebuilds = subjects
    .filter(({ properties }) => properties === undefined)
    .map(({ name, application }) => ({ name, measure: () => application.measure({ rebuild: true }) }))
  if (rebuilds.length > 0)
    await run.compare(`rebuild a projection of ${events.toLocaleString('en')} events`, rebuilds, {
      rounds: 5
    })
  for (const [title, row] of Object.entries(ROWS))
    await run.compare(
      title,
      subjects.map(({ name, application }) => ({
        name,
        measure: seconds => application.measure({ ...row, seconds })
      })),
      { rounds: 5, seconds: 1.5, warmUpSeconds: 6 }
    )
}

async function build({ connector }: Side): Promise<string> {
  if (connector !== 'myelin') return mavenProject(PROJECT, connector)
  await buildConnector()
  // The project's copy of the connector is renewed only when the project itself changes.
  return `${join(CONNECTOR, 'target/classes')}:${await mavenProject(PROJECT, connector)}`
}

function describeFramework({ connector }: Side): string {
  const libraries = readdirSync(join(PROJECT, 'target', connector, 'lib')).join(' ')
  const [, framework] = /axon-messaging-(\S+)\.jar/.exec(libraries)!
  const [java] = /\d[\d.]*/.exec(spawnSync('java', ['--version'], { encoding: 'utf8' }).stdout)!
  return `Axon Framework ${framework} on Java ${java}`
}
