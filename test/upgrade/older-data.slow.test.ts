import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runMyelin } from '../support/command-line.js'
import { becomes } from '../support/retry.js'
import { inheritedEnvironment, ServerProcess } from '../support/server-process.js'
import { checkCluster, checkFeatures, featuresOf, propertiesOf, resumeFeatures } from './content/index.js'
import {
  LAST_RELEASE,
  NODES,
  OLDER_RELEASES,
  releaseServer,
  reserveSavedAddresses,
  savedAddress,
  unpack,
  unpackUnlocked,
  waitUntilFormed
} from './last-release.js'
import { clockOneDayAfter } from './saved-clock.js'

const checkout = releaseServer(LAST_RELEASE)

for (const release of OLDER_RELEASES) {
  t.test(`refuses the data of release ${release}, and changes nothing`, async t => {
    const directory = unpack('killed', release)
    const before = contentOf(join(directory, 'data'))
    const server = ServerProcess.launch({ directory })
    t.teardown(() => server.stop('SIGKILL'))
    await server.waitFor(/predates Myelin 0.5.*Start the node with Myelin 0.5/, 60_000)
    t.equal(await server.exited, 1)
    t.strictSame(contentOf(join(directory, 'data')), before)
  })

  for (const stop of process.env.CI_FULL === '1' ? [killAtOnce, stopOnceReady] : [killAtOnce])
    t.test(
      `opens the data of release ${release} once ${LAST_RELEASE} has run on it (${stop.name})`,
      async t => {
        const directory = unpackUnlocked('killed', release)
        const options = {
          directory,
          properties: propertiesOf(release),
          env: clockOneDayAfter(join(directory, 'data'))
        }
        await stop(await ServerProcess.start({ ...options, checkout }))
        const server = await ServerProcess.start(options)
        t.teardown(() => server.stop('SIGKILL'))
        await checkFeatures(t, featuresOf(release, 'node'), server)
        await resumeFeatures(t, featuresOf(release, 'node'), server)
      }
    )
}

for (const older of ['0.3.0', '0.4.0'])
  t.test(
    `opens a cluster of release ${older} whose nodes ran ${LAST_RELEASE} one at a time, without a quorum`,
    async t => {
      const release = await reserveSavedAddresses()
      const nodes = new ClusterProcesses(propertiesOf(older))
      t.teardown(() => nodes.remove().finally(release))
      const directories = NODES.map(name => unpackUnlocked(name, older))
      const env = clockOneDayAfter(join(directories[0]!, 'data'))
      // Without a quorum, no feature version is raised.
      for (const [i, name] of NODES.entries()) {
        const options = { checkout, directory: directories[i]!, env, properties: savedAddress(name) }
        await killAtOnce(await nodes.start(name, options))
      }
      await Promise.all(NODES.map(name => nodes.start(name, { env, properties: savedAddress(name) })))
      await waitUntilFormed(nodes)
      await checkCluster(t, nodes, older)
      await resumeFeatures(t, featuresOf(older, 'cluster'), nodes.server(NODES[0]))
    }
  )

t.test(`refuses a backup of release 0.4.0, but starts on what ${LAST_RELEASE} restores from it`, async t => {
  const directory = unpack('backup', '0.4.0')
  const before = contentOf(directory)
  const restore = ['backup', 'restore', '--allow-incomplete', 'backup']
  t.match(await runMyelin(restore, directory), {
    exitCode: 1,
    errors: /Restore it with the version that wrote it/
  })
  t.strictSame(contentOf(directory), before)

  execFileSync(process.execPath, [join(checkout, 'bin/myelin.cjs'), ...restore], {
    cwd: directory,
    env: inheritedEnvironment,
    stdio: 'pipe'
  })
  const server = await ServerProcess.start({
    directory,
    properties: propertiesOf('0.4.0'),
    env: clockOneDayAfter(join(directory, 'backup'))
  })
  t.teardown(() => server.stop('SIGKILL'))
  await checkFeatures(
    t,
    featuresOf('0.4.0', 'node').filter(({ notInBackups }) => !notInBackups),
    server
  )
})

/** Does what the upgrade guide and the error message advise, and waits for nothing else. */
async function stopOnceReady(server: ServerProcess): Promise<void> {
  const readiness = async () => (await fetch(`${server.url}/actuator/health/readiness`)).status
  await becomes('the node is ready', readiness, 200).finally(() => server.stop())
}

/** Kills a server of the last release as soon as it has started, which is long before it has converted the data. */
async function killAtOnce(server: ServerProcess): Promise<void> {
  await server.stop('SIGKILL')
}

/** Returns the SHA-256 of each file in a directory tree by path, and an empty string for each directory. */
function contentOf(directory: string): Record<string, string> {
  const digestOf = (path: string) =>
    statSync(path).isFile() ? createHash('sha256').update(readFileSync(path)).digest('hex') : ''
  const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  return Object.fromEntries(paths.map(path => [path, digestOf(join(directory, path))]))
}
