import { join } from 'node:path'
import type { Test } from 'tap'
import { needsPostgres } from '../../../../../client/projections/postgres-server.js'
import { ApplicationProcess } from '../../../../../support/application-process.js'
import { buildConnector } from '../../../../../support/axon-connector.js'
import { missingProgram } from '../../../../../support/client-checks.js'
import { JAVA_OPTIONS, mavenProject } from '../../../../../support/java-project.js'
import { repository } from '../../../../../support/repository.js'

const PROJECT = join(repository, 'test/plugins/add-ons/import-export/postgres/applications/java')
/** XStream reads the private fields of collections. */
const OPEN_COLLECTIONS = '--add-opens=java.base/java.util=ALL-UNNAMED'

/** Selects the profiles of the Maven project. */
export type Build = 'boot-2' | 'boot-3' | 'framework-5'

export const testOptions = { skip: missingProgram('java', 'mvn') ?? needsPostgres.skip, timeout: 540_000 }

/** Compiles the project, and resolves with the command that runs its classes. */
export async function compile(build: Build): Promise<string[]> {
  if (build === 'framework-5') await buildConnector()
  const classPath = await mavenProject(PROJECT, build)
  return ['java', ...JAVA_OPTIONS, OPEN_COLLECTIONS, '-cp', classPath]
}

export function jdbcUrl(url: string): string {
  const { host, pathname, username } = new URL(url)
  return `jdbc:postgresql://${host}${pathname}?user=${username}`
}

export class Program extends ApplicationProcess {
  /** Starts a program, which ends with the test at the latest. If the test fails, it shows the program's log. */
  static async start(t: Test, command: readonly string[]): Promise<Program> {
    const program = new Program(command)
    t.teardown(() => {
      program.kill()
      if (!t.passing()) t.comment(program.log)
    })
    await program.ready()
    return program
  }

  /** Resolves with the result of a call, and rejects if the call fails. */
  async ask(...words: string[]): Promise<string> {
    const outcome = await this.call(words)
    if (!outcome.startsWith('ok ')) throw new Error(`${words.join(' ')} ${outcome}`)
    return outcome.slice('ok '.length)
  }
}
