import { execFile } from 'node:child_process'
import t, { type Test } from 'tap'
import { accountRoutes } from '../../plugins/cluster/routes/account-routes.js'
import { PasswordHasher } from '../../src/access/index.js'
import { type Cluster, ClusterAccess } from '../../src/cluster/index.js'
import type { MetadataChange } from '../../src/cluster/metadata/change.js'
import { ClusterMetadata } from '../../src/cluster/metadata/cluster-metadata.js'
import { systemClock } from '../../src/kernel/index.js'
import { serve } from '../plugins/rest/fixtures.js'
import { runMyelin } from '../support/command-line.js'
import { inheritedEnvironment } from '../support/server-process.js'
import { shippedServer } from '../support/shipped-server.js'

/** Serves the account routes on top of cluster metadata that is not replicated. */
async function start(t: Test) {
  const metadata = new ClusterMetadata()
  const send = async (change: MetadataChange) => {
    const rejection = metadata.apply(change)
    if (rejection !== undefined) throw rejection
  }
  const access = new ClusterAccess(
    { admin: { metadata }, changes: { send }, options: { clock: systemClock } } as Cluster,
    new PasswordHasher()
  )
  const app = await serve(t, accountRoutes(access))
  const url = await app.listen({ port: 0, host: '127.0.0.1' })
  const cwd = t.testdir()
  const run = (...args: string[]) => runMyelin([...args, '-S', url], cwd)
  const runWithInput = (input: string, ...args: string[]) =>
    new Promise<string>(resolve => {
      const options = { cwd, env: inheritedEnvironment }
      execFile(process.execPath, [shippedServer(), ...args, '-S', url], options, (_error, _stdout, stderr) =>
        resolve(stderr)
      ).stdin!.end(input)
    })
  return { access, app, run, runWithInput }
}

t.test('applications are listed by name, get new tokens, and can be deleted', async t => {
  const { access, app, run } = await start(t)
  for (const name of ['shop', 'audit'])
    await access.saveApplication({
      name,
      description: '',
      grants: [{ context: '*', roles: ['READ'] }],
      metaData: {}
    })
  t.match(
    (await run('applications')).output,
    /^Name +Description +Roles +Expires +Last used\naudit +\*\{READ\} +never +unknown\nshop /
  )
  const { body: token } = await app.inject({ method: 'PATCH', url: '/v1/applications/shop' })
  t.ok(token.startsWith((await app.inject('/v1/applications/shop')).json().tokenPrefix))
  for (const kind of ['user', 'application'])
    t.ok((await app.inject(`/v1/roles/${kind}`)).json().includes('READ'), `${kind}s can be granted READ`)
  t.equal((await run('delete-application', '-a', 'shop')).exitCode, 0)
  t.match((await app.inject('/v1/applications/shop')).body, /shop does not exist/)
})

t.test('register-user prompts until the passwords match, and delete-user removes the user', async t => {
  const { access, run, runWithInput } = await start(t)
  t.match(await runWithInput('', 'register-user', '-u', 'ann'), /no password was entered/)
  t.same(access.state.users, [])
  const input = 'first-password\nmistyped\nsecond-password\nsecond-password\n'
  t.match(await runWithInput(input, 'register-user', '-u', 'ann'), /do not match/)
  t.match(access.state.users, [{ name: 'ann', password: String }])
  t.match((await run('users')).output, /^Name +\nann +\n$/)
  t.equal((await run('delete-user', '-u', 'ann')).exitCode, 0)
  t.same(access.state.users, [])
})
