import { randomUUID } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { ErasureList } from '../../src/api/index.js'
import { AdminClient } from '../../src/cli/commands/admin/admin-client.js'
import { describeRecord } from '../../src/cli/commands/admin/erasures.js'
import { connect, rpcs } from '../../src/client/entry.js'
import { TransformationState } from '../../src/wire/generated/event.js'
import { collect } from '../client/support/helpers.js'
import { withSecret } from '../plugins/add-ons/encryption/fixtures.js'
import { joined } from '../plugins/add-ons/encryption/server-fixture.js'
import { runInProcess, runMyelin } from '../support/command-line.js'
import { ServerProcess } from '../support/server-process.js'
import { testDirectory } from '../support/test-directory.js'
import { until } from '../support/until.js'

const ADMIN = 'the-token-of-the-administrator'
const service = rpcs.EventTransformationService

const server = await ServerProcess.start({
  directory: withSecret(testDirectory(t)),
  properties: {
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'axoniq.axonserver.accesscontrol.admin-token': ADMIN,
    'myelin.plugins': '+encryption,-dashboard'
  }
})
t.teardown(() => server.remove())

async function run(token: string, line: string): Promise<string> {
  const { exitCode, output, errors } = await runInProcess([...line.split(' '), '-S', server.url, '-t', token])
  if (exitCode !== 0) throw new Error(`${line} exited with ${exitCode}: ${output}${errors}`)
  return output
}

async function register(name: string, roles: string): Promise<string> {
  const token = randomUUID()
  await run(ADMIN, `register-application -a ${name} -r ${roles} -T ${token}`)
  return token
}

const officer = await register('officer', 'TRANSFORM_ADMIN@default,USE_CONTEXT@default')
const auditor = await register('auditor', 'VIEW_CONFIGURATION@_admin')
const list = async (token = auditor, options = '') =>
  JSON.parse(await run(token, `erasures -o json${options}`)) as ErasureList
const client = await connect({ servers: [server.address], token: officer })
t.teardown(() => client.close())

await t.test('each erase and shred is listed with the backups that predate it, and names nobody', async t => {
  t.match(await run(auditor, 'erasures'), /None is recorded/)
  await run(
    ADMIN,
    'configure-plugin -p encryption -c default -prop key=secret:master fields=Joined:$.id:$.email'
  )
  await run(ADMIN, 'activate-plugin -p encryption -c default')
  await client.events.append([joined('ada-7'), joined('bob-8')])
  for (const sequence of [0, 1])
    await client.events.append([
      { type: 'Moved', data: {}, aggregate: { type: 'Customer', id: 'eve-9', sequence } }
    ])
  await run(ADMIN, 'backup create backups/first')
  t.match(await run(officer, 'erase -c default -a eve-9 --yes'), /Every member/, 'even without the dashboard')
  await run(ADMIN, 'backup create backups/second')
  await run(officer, 'shred -c default ada-7 bob-8 --yes')
  await run(ADMIN, 'backup create backups/third')

  const found = await list()
  t.match(found.erasures, [
    { number: 2, kind: 'shred', requester: 'officer', subjects: 2, isComplete: true },
    { number: 1, kind: 'erase', requester: 'officer', events: 2, isComplete: true }
  ])
  t.same(
    found.copies.map(({ directory, predatesFrom }) => `${directory!.split('/').at(-1)} ${predatesFrom}`),
    ['second 2', 'first 1']
  )
  const text = await run(auditor, 'erasures')
  t.match(text, /\n2 +\S+Z +shred +officer +- +2 +yes +2\n1 +\S+Z +erase +officer +2 +- +yes +1\n/)
  t.match(text, /\nbackup \S+backups\/first +default .* 1 and later\n/)
  t.notMatch(text + JSON.stringify(found), /ada-7|bob-8|eve-9/)

  const admin = new AdminClient({
    server: server.url,
    token: officer,
    tls: { rejectUnauthorized: true },
    isJson: false
  })
  t.match(
    (await describeRecord(admin, 'default', found.erasures[1]!.id)).join('\n'),
    /number 1 .*\n.*\n.*first on \S+$/
  )
  t.match((await describeRecord(admin, 'default')).join('\n'), /shred is number 2 .*second.*first/s)
})

await t.test('the list has pages, and needs a role', async t => {
  t.match(await run(auditor, 'erasures --limit 1'), /\n2 .*\nFor earlier ones, add --before 2\./)
  t.same(
    (await list(auditor, ' --before 2')).erasures.map(({ number }) => number),
    [1]
  )
  await t.rejects(run(auditor, 'erasures --limit 1001'), /400 Bad Request/)
  await t.rejects(run(auditor, 'erasures -c nowhere'), /AXONIQ-1302/)
  await t.rejects(run(auditor, 'erasures -c _admin'), /has no events/)
  await t.rejects(list(await register('shop', 'USE_CONTEXT@default')), /403 Forbidden/)
  await t.rejects(list(await register('neighbour', 'TRANSFORM_ADMIN@_admin')), /403 Forbidden/)
})

await t.test('a transformation stays incomplete until the context is compacted', async t => {
  const [transformationId] = await collect(client.call(service.StartTransformation, [{ description: 'Ada' }]))
  const request = { $case: 'deleteEvent', value: { token: 0 } } as const
  await collect(client.call(service.TransformEvents, [{ transformationId, sequence: 0, request }]), 1)
  await collect(client.call(service.ApplyTransformation, [{ transformationId, lastSequence: 0 }]))
  await until('it is applied', async () => {
    const [newest] = await collect(client.call(service.Transformations, [{}]))
    return newest!.state === TransformationState.APPLIED
  })
  t.match(await run(auditor, 'erasures'), /transformation +officer +1 +- +NO .*from erasure 3 on.*--compact/s)
  await t.rejects(run(auditor, 'erasures --compact'), /TRANSFORM_ADMIN/)
  await run(officer, 'erasures --compact')
  await t.resolves(until('it is complete', async () => (await list()).erasures[0]!.isComplete))
})

await t.test(
  'a context that is restored under another name is a copy, and so is an unreadable backup',
  async t => {
    const restore = 'backup restore backups/second --into-cluster -c default --into staging'
    t.match(await runMyelin(restore.split(' '), server.directory), { exitCode: 0 })
    const others = async (token: string) => (await list(token)).copies.filter(({ kind }) => kind !== 'backup')
    t.match(await others(auditor), [{ kind: 'restored', context: 'staging', predatesFrom: 2 }])
    t.notMatch(JSON.stringify(await list(officer)), /staging/, 'the name is hidden from another tenant')
    await run(ADMIN, 'register-context -c staging')
    await until(
      'the context has adopted the files',
      async () => (await others(auditor))[0]?.kind === 'context'
    )
    t.match(await others(officer), [{ kind: 'context', context: undefined, predatesFrom: 2 }])
    t.match(await run(auditor, 'erasures -c staging'), /backups\/third .* - \*\n.*this context lacks/s)

    const broken = join(server.directory, 'backups', 'broken')
    mkdirSync(broken)
    writeFileSync(join(broken, 'manifest'), 'nonsense')
    t.match(await run(auditor, 'erasures'), /backups\/broken +\? .* 1 and later/)
  }
)

await t.test(
  'a backup that pruning has reduced is listed only while it has files of the context',
  async t => {
    await run(ADMIN, 'backup create daily/old')
    await run(ADMIN, 'delete-context -c staging --yes')
    await client.events.append([joined('kim-3')])
    await run(officer, 'shred -c default kim-3 --yes')
    t.match(await run(auditor, 'erasures'), /daily\/old +default .* 4 and later/)
    await run(ADMIN, 'backup create daily/new --keep 1')
    t.notMatch(await run(auditor, 'erasures'), /daily\/\w+ +(default|\?)/)
    mkdirSync(join(server.directory, 'daily', 'old', 'contexts', 'default'))
    t.match(await run(auditor, 'erasures'), /daily\/old +\? /, 'after an interrupted reduction')
  }
)
