import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { ApplicationJson } from '../../src/api/index.js'
import { OPERATIONS, type Role } from '../../src/wire/index.js'
import { connect, exchange, frame, readResponse, request } from '../plugins/grpc/fixture.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { runMyelin } from '../support/command-line.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'

const ACCESS = 'axoniq.axonserver.accesscontrol'
const tokenOf = (name: string) => `the-token-of-the-${name}`
const PROPERTIES = {
  [`${ACCESS}.enabled`]: 'true',
  [`${ACCESS}.admin-token`]: tokenOf('admin'),
  [`${ACCESS}.internal-token`]: tokenOf('nodes'),
  'myelin.backup.destination': 's3://backups/shop',
  'myelin.backup.key': 'a-backup-key-of-at-least-32-characters'
}

t.setTimeout(300_000)
const nodes = new ClusterProcesses(PROPERTIES, tokenOf('admin'))
t.teardown(() => nodes.remove())
const bucket = {
  AWS_ENDPOINT_URL: 'http://127.0.0.1:9',
  AWS_ACCESS_KEY_ID: 'id',
  AWS_SECRET_ACCESS_KEY: 'key'
}
const start = async (name: string) =>
  nodes.start(name, { properties: await nodes.autocluster('one'), env: bucket })
await Promise.all([start('one'), start('two')])
await nodes.formed(['one', 'two'])

const run = (caller: string, ...args: string[]) => nodes.run('one', ...args, '-t', tokenOf(caller))
const register = (name: string, role: string, ...args: string[]) =>
  run('admin', 'register-application', '-a', name, '-r', role, '-T', tokenOf(name), ...args)
async function send(caller: string, path: string, json?: object, server = nodes.server('one')) {
  const headers = { 'AxonIQ-Access-Token': tokenOf(caller), 'Content-Type': 'application/json' }
  return fetch(server.url + path, { headers, ...(json && { method: 'POST', body: JSON.stringify(json) }) })
}
const describe = async (name: string, server?: ServerProcess) =>
  (await (await send('admin', `/v1/applications/${name}`, undefined, server)).json()) as ApplicationJson

await t.test('a change is recorded once, on the node that its caller has reached', async t => {
  const path = '/myelin.Schedules/SetMode'
  const count = (name: string) =>
    nodes.server(name).output.match(/\[Admin\] myelin.Schedules\/SetMode .* outcome=succeeded/g)?.length
  for (const name of ['one', 'two'])
    await exchange(connect(t, nodes.server(name).grpcPort), path, [Buffer.alloc(0)], {
      'axoniq-access-token': tokenOf('admin')
    })
  for (const name of ['one', 'two']) {
    await send('admin', '/mark', {}, nodes.server(name))
    await nodes.server(name).waitFor(/POST \/mark/, 30_000)
    t.equal(count(name), 1, name)
  }
})

await t.test(
  'a token that expires ends its streams on every node, and is a finding until it is renewed',
  async t => {
    await register('brief', 'READ_EVENTS@default')
    await until(
      'both nodes know the token',
      async () => (await send('brief', '/v1/public/me', undefined, nodes.server('two'))).ok
    )
    const streams = ['one', 'two'].map(name => {
      const session = connect(t, nodes.server(name).grpcPort)
      const stream = request(session, '/io.axoniq.axonserver.grpc.event.EventStore/ListEvents', {
        'axoniq-access-token': tokenOf('brief')
      })
      stream.write(frame(Buffer.from([0x10, 1])))
      return readResponse(stream.on('response', () => stream.end()))
    })
    t.match(await register('brief', 'READ_EVENTS@default', '--expires', '2s'), { exitCode: 0 })
    const expired = /The access token of brief expired at/
    for (const response of await Promise.all(streams))
      t.match(response, { errorCode: 'AXONIQ-1001', text: expired })
    t.match(await run('brief', 'contexts'), { errors: expired })
    const headers = { Authorization: `Bearer ${tokenOf('brief')}` }
    t.match(await (await fetch(`${nodes.server('one').url}/v1/public/me`, { headers })).text(), expired)
    const isReported = async () =>
      /The token of brief has expired/.test((await run('admin', 'status')).output)
    await until('the status reports the token', isReported)
    t.match(await run('admin', 'renew-token', '--application', 'brief', '--expires', '90d'), {
      output: /AccessToken is/
    })
    await until('the finding has ended', async () => !(await isReported()))
  }
)

await t.test('every node knows when a token was last used, even after a crash', async t => {
  for (const name of ['busy', 'idle']) await register(name, 'MONITOR')
  await until(
    'the token works',
    async () => (await send('busy', '/v1/public/me', undefined, nodes.server('two'))).ok
  )
  await until(
    'both are tracked',
    async () => 'lastUsedAtMs' in (await describe('busy')) && 'unusedSinceMs' in (await describe('idle'))
  )
  await Promise.all(['one', 'two'].map(name => nodes.kill(name).then(() => start(name))))
  await nodes.formed(['one', 'two'])
  const { output } = await run('admin', 'applications')
  t.match(output, /^busy .* never +20\S+Z$/m)
  t.match(output, /^idle .* never +not since 20\S+Z$/m)
})

await t.test('the role BACKUP takes and lists backups, and can do nothing else', async t => {
  t.same(
    Object.entries<readonly Role[]>(OPERATIONS).flatMap(([name, roles]) =>
      roles.includes('BACKUP') ? name : []
    ),
    ['CREATE_CONTROLDB_BACKUP', 'LIST_BACKUP_FILENAMES', 'LIST_BACKUP_LOGFILES']
  )
  await register('job', 'BACKUP')
  t.match(await run('job', 'backup', 'create', 'daily/monday', '--keep', '7'), {
    exitCode: 0,
    output: /is complete/
  })
  t.equal((await send('job', '/v1/backup/createControlDbBackup', {})).status, 200)
  t.equal((await send('job', '/v1/backup/filenames?context=default')).status, 200)
  t.match(await run('job', 'backup', 'list'), { exitCode: 0, output: /daily\/monday/ })
  for (const url of ['s3://elsewhere/shop', 's3://backups/shop-2'])
    for (const body of [{ url }, { folder: url }])
      t.equal((await send('job', '/internal/backups', body)).status, 403, url)
  t.equal((await send('job', '/internal/backups/recovery', { context: 'default', into: 'copy' })).status, 403)
  for (const folder of ['axonserver.yml', 'plugins/x'])
    t.equal((await send('job', '/internal/backups', { folder })).status, 400, folder)
  t.equal((await send('job', '/v1/public/applications')).status, 403)
  t.equal((await send('job', '/internal/backups', { url: 's3://backups/shop/daily' })).status, 202)
})

await t.test('a restore keeps the expiry of a token, and does not claim to know its last use', async t => {
  const directory = testDirectory(t, {})
  const backup = join(nodes.directory('one'), 'daily/monday')
  t.match(readFileSync(join(backup, 'manifest'), 'utf8'), /lastUsedAtMs/)
  t.match(await runMyelin(['backup', 'restore', backup], directory), { exitCode: 0 })
  const startedMs = Date.now()
  const restored = await ServerProcess.start({ directory, properties: PROPERTIES, env: bucket })
  t.teardown(() => restored.stop('SIGKILL'))
  t.equal((await describe('brief', restored)).expiresAtMs, (await describe('brief')).expiresAtMs!)
  await until(
    'the token is tracked anew',
    async () => (await describe('busy', restored)).unusedSinceMs! >= startedMs
  )
})
