import { spawnSync } from 'node:child_process'
import { realpathSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { reduceBackup, withoutContexts } from '../../plugins/add-ons/backup/create/reduce.js'
import { NodeFileSystem } from '../../src/storage/index.js'
import { openDirectory, verifyDirectory } from '../plugins/add-ons/backup/directory-backups.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runMyelin } from '../support/command-line.js'
import { EventClient } from '../support/event-client.js'
import { becomes } from '../support/retry.js'
import { ServerProcess } from '../support/server-process.js'
import { CREDENTIALS } from './content/administration.js'
import { checkCluster, checkFeatures, featuresOf, propertiesOf, resumeFeatures } from './content/index.js'
import {
  LAST_RELEASE,
  NODES,
  releaseServer,
  reserveSavedAddresses,
  savedAddress,
  unpack,
  unpackUnlocked,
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
  const release = await reserveSavedAddresses()
  const nodes = new ClusterProcesses(properties)
  t.teardown(() => nodes.remove().finally(release))
  const directories = NODES.map(name => unpackUnlocked(name, LAST_RELEASE))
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
  for (const command of [['verify'], ['restore', '--allow-incomplete']]) {
    const { exitCode, errors } = await runMyelin(['backup', ...command, 'backup'], directory)
    t.equal(exitCode, 0, `backup ${command[0]} ${errors}`)
  }
  const server = await ServerProcess.start({ directory, properties, env })
  t.teardown(() => server.stop('SIGKILL'))
  const restored = features.filter(({ notInBackups }) => !notInBackups)
  await checkFeatures(t, restored, server)
  await resumeFeatures(t, restored, server)
})

t.test(
  `a reduced backup of release ${LAST_RELEASE} is intact, but not current, for that release too`,
  async t => {
    const fs = new NodeFileSystem()
    const directory = realpathSync(join(unpack('backup', LAST_RELEASE), 'backup'))
    const { repository, manifest } = await openDirectory(fs, directory)
    await reduceBackup({ repository, directory, manifest: withoutContexts(manifest, ['default']) })
    const text = /Pruning removed default from this backup.*\nAll files are intact/
    t.match(await verifyDirectory(directory), { exitCode: 3, text })
    const command = [join(releaseServer(LAST_RELEASE), 'bin/myelin.cjs'), 'backup', 'verify', directory]
    t.match(spawnSync(process.execPath, command, { encoding: 'utf8' }), { status: 3, stdout: text })
  }
)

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
