import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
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

/**
 * Compares an Axon Framework application on Myelin with the same one on the framework's JDBC event store and local command bus. Each first
 * handles a number of `commands`, which warm it up and leave the events for the rebuilds.
 */
export async function axon(run: Run, commands = 60_000): Promise<void> {
  const missing = missingProgram('java', 'mvn')
  if (missing !== undefined) return console.log(`skipped: ${missing}`)
  const [startDatabase] = installed(run, [POSTGRESQL])
  if (startDatabase === undefined) return
  const classPath = await mavenProject(PROJECT)
  run.products.add(describeFramework())
  await withMyelin({ contexts: ['default'], classicContext: 'default' }, myelin =>
    withSystems([startDatabase, startDatabase], databases => {
      const starts = [
        async () => startAxonApplication(classPath, databases[0]!),
        async () => startAxonApplication(classPath, databases[1]!, myelin)
      ]
      return withSystems(starts, async applications => {
        for (const application of applications) await application.measure({ callers: 32, commands })
        for (const database of databases) await database.settle()
        await compare(run, applications[0]!, applications[1]!, commands)
      })
    })
  )
}

async function compare(
  run: Run,
  onJdbc: AxonApplication,
  onMyelin: AxonApplication,
  events: number
): Promise<void> {
  // This row comes first, while both stores have the same number of events.
  await run.compare(
    `rebuild a projection of ${events.toLocaleString('en')} events`,
    [
      { name: 'PostgreSQL', measure: () => onJdbc.measure({ rebuild: true }) },
      { name: 'Myelin', measure: () => onMyelin.measure({ rebuild: true }) }
    ],
    { rounds: 5 }
  )
  for (const [title, row] of Object.entries(ROWS))
    await run.compare(
      title,
      [
        { name: 'PostgreSQL', measure: seconds => onJdbc.measure({ ...row, seconds }) },
        { name: 'Myelin', measure: seconds => onMyelin.measure({ ...row, seconds }) },
        {
          name: 'Myelin, local bus',
          measure: seconds => onMyelin.measure({ ...row, seconds, localBus: true })
        }
      ],
      { rounds: 5, seconds: 1.5, warmUpSeconds: 6 }
    )
}

function describeFramework(): string {
  const [, framework] = /<axon.version>(.+?)</.exec(readFileSync(join(PROJECT, 'pom.xml'), 'utf8'))!
  const [java] = /\d[\d.]*/.exec(spawnSync('java', ['--version'], { encoding: 'utf8' }).stdout)!
  return `Axon Framework ${framework} on Java ${java}`
}
