import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { ClusterProcesses, runMyelin } from '../support/cluster-processes.js'
import { EventClient } from '../support/event-client.js'
import { becomes } from '../support/retry.js'
import { inheritedEnvironment, ServerProcess } from '../support/server-process.js'
import { CREDENTIALS } from './content/administration.js'
import { checkCluster, checkFeatures, featuresOf, propertiesOf, resumeFeatures } from './content/index.js'
import {
  LAST_RELEASE,
  NODES,
  OLDER_RELEASES,
  releaseServer,
  savedAddress,
  unpack,
  waitUntilFormed
} from './last-release.js'
import { clockOneDayAfter } from './saved-clock.js'

const features = featuresOf(LAST_RELEASE, 'node')
const properties = propertiesOf(LAST_RELEASE)

for (const ending of ['stopped', 'killed'])
  t.test(`opens the data of a ${ending} single node of release ${LAST_RELEASE}`, async t => {
    const directory = unpack(ending, LAST_RELEASE)
    const options = { directory, properties, env: clockOneDayAfter(join(directory, 'data')) }
    const server = await ServerProcess.start(options)
    t.teardown(() => server.stop('SIGKILL'))
    await checkFeatures(t, features, server)
    await resumeFeatures(t, features, server)
    t.equal(await server.stop(), 0)

    const secured = await ServerProcess.start({
      ...options,
      properties: { ...properties, 'axoniq.axonserver.accesscontrol.enabled': 'true' }
    })
    t.teardown(() => secured.stop('SIGKILL'))
    await checkCredentials(t, secured)
  })

t.test(`opens the data of a cluster of release ${LAST_RELEASE}`, async t => {
  const nodes = new ClusterProcesses(properties)
  t.teardown(() => nodes.remove())
  const directories = NODES.map(name => unpack(name, LAST_RELEASE))
  const env = clockOneDayAfter(join(directories[0]!, 'data'))
  await Promise.all(
    NODES.map((name, i) =>
      nodes.start(name, { directory: directories[i]!, env, properties: savedAddress(name) })
    )
  )
  await waitUntilFormed(nodes)
  await checkCluster(t, nodes, LAST_RELEASE)
  await resumeFeatures(t, featuresOf(LAST_RELEASE, 'cluster'), nodes.server(NODES[0]))
})

t.test(`verifies and restores a backup of release ${LAST_RELEASE}`, async t => {
  const directory = unpack('backup', LAST_RELEASE)
  const env = clockOneDayAfter(join(directory, 'backup'))
  for (const command of [['verify'], ['restore', '--yes']]) {
    const { exitCode, errors } = await runMyelin(['backup', ...command, 'backup'], directory)
    t.equal(exitCode, 0, `backup ${command[0]} ${errors}`)
  }
  const server = await ServerProcess.start({ directory, properties, env })
  t.teardown(() => server.stop('SIGKILL'))
  const restored = features.filter(({ notInBackups }) => !notInBackups)
  await checkFeatures(t, restored, server)
  await resumeFeatures(t, restored, server)
})

const checkout = releaseServer(LAST_RELEASE)

for (const release of OLDER_RELEASES) {
  t.test(`refuses the data of release ${release}, and changes nothing`, async t => {
    const directory = unpack('killed', release)
    const before = contentOf(join(directory, 'data'))
    const server = ServerProcess.launch({ directory })
    t.teardown(() => server.stop('SIGKILL'))
    await server.waitFor(/written by Myelin 0.3 or earlier.*Start the node with Myelin 0.4/, 60_000)
    t.equal(await server.exited, 1)
    t.strictSame(contentOf(join(directory, 'data')), before)
  })

  for (const signal of ['SIGTERM', 'SIGKILL'] as const)
    t.test(
      `opens the data of release ${release} once ${LAST_RELEASE} has started on it and got ${signal}`,
      async t => {
        const directory = unpack('killed', release)
        const options = { directory, env: clockOneDayAfter(join(directory, 'data')) }
        await stopAtOnce(await ServerProcess.start({ ...options, checkout }), signal)
        const server = await ServerProcess.start(options)
        t.teardown(() => server.stop('SIGKILL'))
        await checkFeatures(t, featuresOf(release, 'node'), server)
        await resumeFeatures(t, featuresOf(release, 'node'), server)
      }
    )
}

t.test(
  `opens a cluster of release 0.3.0 whose nodes ran ${LAST_RELEASE} one at a time, without a quorum`,
  async t => {
    const nodes = new ClusterProcesses()
    t.teardown(() => nodes.remove())
    const directories = NODES.map(name => unpack(name, '0.3.0'))
    const env = clockOneDayAfter(join(directories[0]!, 'data'))
    // Without a quorum, no feature version is raised.
    for (const [i, name] of NODES.entries()) {
      const options = { checkout, directory: directories[i]!, env, properties: savedAddress(name) }
      await stopAtOnce(await nodes.start(name, options), 'SIGKILL')
    }
    await Promise.all(NODES.map(name => nodes.start(name, { env, properties: savedAddress(name) })))
    await waitUntilFormed(nodes)
    await checkCluster(t, nodes, '0.3.0')
    await resumeFeatures(t, featuresOf('0.3.0', 'cluster'), nodes.server(NODES[0]))
  }
)

t.test(`refuses a backup of release 0.3.0, but starts on what ${LAST_RELEASE} restores from it`, async t => {
  const directory = unpack('backup', '0.3.0')
  const before = contentOf(directory)
  const restore = ['backup', 'restore', '--yes', 'backup']
  t.match(await runMyelin(restore, directory), { exitCode: 1, errors: /Restore it with Myelin 0.4/ })
  t.strictSame(contentOf(directory), before)

  execFileSync(process.execPath, [join(checkout, 'bin/myelin.cjs'), ...restore], {
    cwd: directory,
    env: inheritedEnvironment,
    stdio: 'pipe'
  })
  const server = await ServerProcess.start({ directory, env: clockOneDayAfter(join(directory, 'backup')) })
  t.teardown(() => server.stop('SIGKILL'))
  await checkFeatures(
    t,
    featuresOf('0.3.0', 'node').filter(({ notInBackups }) => !notInBackups),
    server
  )
})

/** Stops a server of the last release as soon as it has left its first trace, which is long before it has converted the data. */
async function stopAtOnce(server: ServerProcess, signal: NodeJS.Signals): Promise<void> {
  const isLabelled = () => existsSync(join(server.directory, 'data/default/replica.json'))
  await becomes('a replica is labelled', isLabelled, true).finally(() => server.stop(signal))
}

/** Returns the SHA-256 of each file in a directory tree by path, and an empty string for each directory. */
function contentOf(directory: string): Record<string, string> {
  const digestOf = (path: string) =>
    statSync(path).isFile() ? createHash('sha256').update(readFileSync(path)).digest('hex') : ''
  const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' })
  return Object.fromEntries(paths.map(path => [path, digestOf(join(directory, path))]))
}

async function checkCredentials(t: Test, server: ServerProcess): Promise<void> {
  const { token, revokedToken, user, password } = CREDENTIALS
  const read = (token: string) => {
    const client = new EventClient(server.address, 'default', token)
    return client.lastToken().finally(() => client.close())
  }
  await t.resolves(
    becomes('the last token', () => read(token), 120),
    'an application token is accepted'
  )
  await t.rejects(read(revokedToken), /UNAUTHENTICATED|PERMISSION_DENIED/, 'a revoked token is rejected')
  const logIn = async (password: string) => {
    const body = new URLSearchParams({ username: user, password })
    const response = await fetch(`${server.url}/login`, { method: 'POST', body, redirect: 'manual' })
    const headers = { cookie: response.headers.get('set-cookie')?.split(';')[0] ?? '' }
    return (await fetch(`${server.url}/v1/public/users`, { headers })).ok
  }
  t.same(
    [await logIn(password), await logIn('wrong')],
    [true, false],
    'only the correct password is accepted'
  )
}
