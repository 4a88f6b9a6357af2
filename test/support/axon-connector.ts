import { join } from 'node:path'
import { succeed } from './client-checks.js'
import { buildOnce } from './fixture-build.js'
import { mavenOptions } from './java-project.js'
import { repository } from './repository.js'

/** The Maven project of our connector for Axon Framework 5. */
export const CONNECTOR = join(repository, 'connectors', 'axon-framework')

/** The version of the framework on which programs run, if it is not the one that the connector is compiled against. */
const FRAMEWORK_VERSION = process.env.MYELIN_TEST_AXON_VERSION

/**
 * Builds the connector with its tests, and installs it in the local Maven repository, where the example and the benchmark find it. Resolves
 * with a class path for the programs among those tests.
 */
export async function buildConnector(): Promise<string> {
  const target = join(CONNECTOR, 'target')
  const libraries = join(target, `lib-${FRAMEWORK_VERSION ?? 'default'}`)
  const maven = (...args: string[]) => succeed(['mvn', '-q', '-B', ...args], mavenOptions(CONNECTOR))
  await buildOnce({ directory: target, sources: CONNECTOR, build: () => maven('install', '-DskipTests') })
  const version = FRAMEWORK_VERSION === undefined ? [] : [`-Daxon.version=${FRAMEWORK_VERSION}`]
  const build = () => maven('dependency:copy-dependencies', `-DoutputDirectory=${libraries}`, ...version)
  await buildOnce({ directory: libraries, sources: CONNECTOR, build })
  return [join(target, 'classes'), join(target, 'test-classes'), join(libraries, '*')].join(':')
}
