import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { run } from './client-checks.js'
import { buildOnce } from './fixture-build.js'
import { repository } from './repository.js'

/** Compiles one of the projects in `test/compat/java`. Resolves with its class path. The connector is built with this version of itself. */
export async function javaProject(
  name: 'connector' | 'framework' | 'framework5' | 'interop',
  connectorVersion?: string
): Promise<string> {
  const sources = join(repository, 'test', 'compat', 'java', name)
  const directory = join(sources, 'target', connectorVersion ?? '')
  const properties = connectorVersion === undefined ? [] : [`-Dconnector.version=${connectorVersion}`]
  const env = name === 'framework5' ? { JAVA_HOME: java21Home()! } : {}
  const build = async () => {
    const command = ['mvn', '-q', '-B', 'package', ...properties]
    const { code, output } = await run(command, { cwd: sources, env, deadlineMs: 400_000 })
    if (code !== 0) throw new Error(output)
  }
  await buildOnce({ directory, sources, build })
  return [join(directory, 'classes'), join(directory, 'lib', '*')].join(':')
}

const INSTALLED_JDKS = '/usr/lib/jvm'

/** A JDK of version 21 or later, which Axon Framework 5 needs: MYELIN_TEST_JAVA_HOME, JAVA_HOME, or one that the system has. */
export function java21Home(): string | undefined {
  const installed = existsSync(INSTALLED_JDKS)
    ? readdirSync(INSTALLED_JDKS).map(name => join(INSTALLED_JDKS, name))
    : []
  return [process.env.MYELIN_TEST_JAVA_HOME, process.env.JAVA_HOME, ...installed].find(home => {
    if (!home || !existsSync(join(home, 'bin', 'javac')) || !existsSync(join(home, 'release'))) return false
    return Number(/JAVA_VERSION="(\d+)/.exec(readFileSync(join(home, 'release'), 'utf8'))?.[1]) >= 21
  })
}

const home = java21Home()
/** The program `java` of that JDK, or what to say when it is missing. */
export const JAVA_21 = home === undefined ? 'Java 21 (MYELIN_TEST_JAVA_HOME)' : join(home, 'bin', 'java')
/** The programs run only for seconds, and the framework must not ask the internet for updates. */
export const JAVA_OPTIONS = [
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-Daxoniq.update-checker.disabled=true'
]
