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
  return mavenProject(join(repository, 'test', 'compat', 'java', name), connectorVersion)
}

/** Like `javaProject`, for a project in any directory. */
export async function mavenProject(sources: string, connectorVersion?: string): Promise<string> {
  const directory = join(sources, 'target', connectorVersion ?? '')
  const properties = connectorVersion === undefined ? [] : [`-Dconnector.version=${connectorVersion}`]
  const build = () => succeed(['mvn', '-q', '-B', 'package', ...properties], mavenOptions(sources))
  await buildOnce({ directory, sources, build })
  return [join(directory, 'classes'), join(directory, 'lib', '*')].join(':')
}

/** Returns the options with which `run` starts Maven in a project. */
export function mavenOptions(cwd: string) {
  const env = { MAVEN_OPTS: [process.env.MAVEN_OPTS ?? '', ...JAVA_OPTIONS].join(' ') }
  return { cwd, env, deadlineMs: 400_000 }
}

/** JVM options that suit short-lived programs, and that stop the framework from checking for updates online. */
export const JAVA_OPTIONS = [
  '-XX:TieredStopAtLevel=1',
  '-XX:+UseSerialGC',
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
  '-Daxoniq.update-checker.disabled=true'
]
