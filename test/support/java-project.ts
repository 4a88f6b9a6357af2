import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { succeed } from './client-checks.js'
import { buildOnce } from './fixture-build.js'
import { repository } from './repository.js'

/**
 * Compiles a project in `test/compat/java` and resolves with its class path. `connectorVersion` selects the version of the Java connector.
 */
export function javaProject(
  name: 'connector' | 'framework' | 'framework5' | 'interop' | 'spring',
  connectorVersion?: string
): Promise<string> {
  const sources = join(repository, 'test', 'compat', 'java', name)
  return mavenProject(sources, connectorVersion, name === 'framework5' ? java21Home() : undefined)
}

/** Like `javaProject`, for a project in any directory. */
export async function mavenProject(
  sources: string,
  connectorVersion?: string,
  javaHome?: string
): Promise<string> {
  const directory = join(sources, 'target', connectorVersion ?? '')
  const properties = connectorVersion === undefined ? [] : [`-Dconnector.version=${connectorVersion}`]
  const build = () => succeed(['mvn', '-q', '-B', 'package', ...properties], mavenOptions(sources, javaHome))
  await buildOnce({ directory, sources, build })
  return [join(directory, 'classes'), join(directory, 'lib', '*')].join(':')
}

/** Returns the options with which `run` starts Maven in a project. */
export function mavenOptions(cwd: string, javaHome: string | undefined) {
  const env = {
    MAVEN_OPTS: [process.env.MAVEN_OPTS ?? '', ...JAVA_OPTIONS].join(' '),
    ...(javaHome !== undefined && { JAVA_HOME: javaHome })
  }
  return { cwd, env, deadlineMs: 400_000 }
}

const INSTALLED_JDKS = '/usr/lib/jvm'

/** Finds a JDK of version 21 or later, which Axon Framework 5 needs. Tries MYELIN_TEST_JAVA_HOME, JAVA_HOME and then the installed JDKs. */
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
/** The path of that JDK's `java`, or the name to report as missing if there is no such JDK. */
export const JAVA_21 = home === undefined ? 'Java 21 (MYELIN_TEST_JAVA_HOME)' : join(home, 'bin', 'java')
/** JVM options that suit short-lived programs, and that stop the framework from checking for updates online. */
export const JAVA_OPTIONS = [
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
  '-Daxoniq.update-checker.disabled=true'
]
