import type { Test } from 'tap'
import { ClientProgram } from '../../support/client-program.js'
import { JAVA_OPTIONS, javaProject } from '../../support/java-project.js'
import { until } from '../../support/until.js'
import type { Stack } from './deployment.js'

/** Builds the application, and starts the database that holds the tokens of its instances. */
export async function javaStack(
  t: Test,
  project: 'framework' | 'framework5'
): Promise<Pick<Stack, 'command' | 'jdbcUrl'>> {
  const java = [
    'java',
    ...JAVA_OPTIONS,
    '-Xmx256m',
    '-Dh2.bindAddress=127.0.0.1',
    '-cp',
    await javaProject(project)
  ]
  const database = new ClientProgram([
    ...java,
    'org.h2.tools.Server',
    '-tcp',
    '-tcpPort',
    '0',
    '-ifNotExists'
  ])
  t.teardown(() => database.kill())
  const port = () => /tcp:\/\/\S+:(\d+) /.exec(database.output)?.[1]
  await until('the database listens', () => port() !== undefined)
  return {
    command: [...java, 'myelin.compat.bank.Bank'],
    jdbcUrl: `jdbc:h2:tcp://127.0.0.1:${port()}/mem:tokens;DB_CLOSE_DELAY=-1`
  }
}
