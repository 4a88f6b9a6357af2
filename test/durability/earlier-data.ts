import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import type { Test } from 'tap'
import { repository } from '../support/repository.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { LAST_RELEASE, releaseServer } from '../upgrade/last-release.js'
import { clockOneDayAfter } from '../upgrade/saved-clock.js'

/** The last commit before clustering was added. A node of that version had no name and no peers. */
const PRE_CLUSTER_COMMIT = '16d989d'

/** Returns a directory that such a node has written, and on which the last release has then started once, as the upgrade guide asks. */
export async function earlierData(
  t: Test,
  ending: string,
  properties: Record<string, string>
): Promise<string> {
  const directory = testDirectory(t)
  const archive = join(repository, 'test/durability/earlier-data', `${PRE_CLUSTER_COMMIT}-${ending}.tar.gz`)
  execFileSync('tar', ['xzf', archive, '-C', directory])
  const env = clockOneDayAfter(join(directory, 'data'))
  const server = await ServerProcess.start({
    directory,
    properties,
    env,
    checkout: releaseServer(LAST_RELEASE)
  })
  await server.stop()
  return directory
}
