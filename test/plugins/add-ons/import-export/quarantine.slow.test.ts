import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import type { QuarantineStatus } from '../../../../src/api/index.js'
import { ClusterProcesses } from '../../../support/cluster-processes.js'
import { until } from '../../../support/until.js'

const ADMIN = 'the-token-of-the-administrator'
const CONTEXTS = ['orders', 'seats', 'people']

const nodes = new ClusterProcesses(
  {
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'axoniq.axonserver.accesscontrol.internal-token': 'the-token-of-the-nodes',
    'axoniq.axonserver.accesscontrol.admin-token': ADMIN
  },
  ADMIN
)
const directory = mkdtempSync(join(tmpdir(), 'myelin-quarantine-'))
t.teardown(() => nodes.remove().finally(() => rmSync(directory, { recursive: true })))

const attempt = (node: string, line: string, token = ADMIN) =>
  nodes.run(node, ...line.split(' '), '-t', token)
const run = (node: string, line: string) => nodes.succeed(node, ...line.split(' '), '-t', ADMIN)
const list = async () => JSON.parse(await run('node-2', 'quarantine list -o json')) as QuarantineStatus[]

async function appendToAll(node: string, entity: string): Promise<void> {
  await run(node, `append Placed {"n":1} -c orders -a ${entity} --aggregate-type Order`)
  await run(node, `append Booked {"n":2} -c seats --tag seat=${entity},row=1`)
  await run(node, `append Moved {"n":3} -c people --metadata myelin.encryption=enc1:x`)
}

// node-1 misses two events of each context, and then continues without node-2, which has them.
await nodes.form(['node-1'], ['_admin'])
await nodes.start('node-2')
await run('node-2', `register-node -h localhost -p ${(await nodes.ports('node-1')).internal} --no-contexts`)
for (const context of CONTEXTS) {
  await run('node-1', `register-context -c ${context} -n node-2${context === 'seats' ? ' --dcb' : ''}`)
  await run('node-1', `add-node-to-context -c ${context} -n node-1 -r PASSIVE_BACKUP`)
}
await nodes.settled('node-1')
await appendToAll('node-2', 'shared')
await until('node-1 has the first events', async () => {
  const exports = await Promise.all(CONTEXTS.map(context => run('node-1', `export -c ${context}`)))
  return exports.every(text => text.endsWith('{"end":{"events":1}}\n'))
})
await nodes.kill('node-1')
for (const entity of ['first', 'second']) await appendToAll('node-2', entity)
const originals = new Map<string, string>()
for (const context of CONTEXTS) originals.set(context, await run('node-2', `export -c ${context} --since 1`))
await nodes.kill('node-2')
await nodes.start('node-1')
for (const context of CONTEXTS)
  await until(
    `${context} continues on node-1`,
    async () => (await attempt('node-1', `continue-alone -c ${context} --yes`)).exitCode === 0
  )
const { url } = await nodes.start('node-2')
await until('node-2 has compared three entries', async () => {
  const entries = await list()
  return entries.filter(({ comparison }) => comparison?.unique.events === 2).length === 3
})
const ids = new Map((await list()).map(({ context, id }) => [context, id]))

await t.test('the list says which events no member has', async t => {
  t.match(await run('node-2', 'quarantine list'), /\n {2}no member has 2 of its events \(tokens 1 to 2\)\n/)
})

for (const context of ['orders', 'seats'])
  await t.test(`the export of ${context} is what myelin export wrote, and can be imported`, async t => {
    const file = join(directory, `${context}.jsonl`)
    t.match(await run('node-2', `quarantine export ${ids.get(context)} -f ${file}`), /^Exported 2 events/)
    t.equal(readFileSync(file, 'utf8'), originals.get(context))
    t.equal(statSync(file).mode & 0o077, 0)
    t.match(await attempt('node-2', `quarantine export ${ids.get(context)} -f ${file}`), {
      errors: /already exists/
    })
    t.match(await run('node-1', `import -f ${file} -c ${context} --append`), /already has 0 of them/)
    t.equal(await run('node-1', `export -c ${context} --since 1`), originals.get(context))
    await until('the imported events are no longer missing', async () =>
      (await list()).some(entry => entry.context === context && entry.comparison?.unique.events === 0)
    )
  })

await t.test('encrypted events are exported only on request', async t => {
  const file = join(directory, 'people.jsonl')
  const line = `quarantine export ${ids.get('people')} -f ${file}`
  t.match(await attempt('node-2', line), { exitCode: 1, errors: /encryption.*quarantine restore/ })
  t.notOk(existsSync(file))
  t.match(await run('node-2', `${line} --ignore-plugins`), /^Exported 2 events/)
})

await t.test('an export needs the right to administer the cluster and to read that context', async t => {
  const outcomes: string[] = []
  for (const [i, roles] of [
    'READ_EVENTS@people',
    'ADMIN@_admin,READ_EVENTS@seats',
    'ADMIN@_admin,READ_EVENTS@people'
  ].entries()) {
    const token = `the-token-of-application-${i}`
    await run('node-1', `register-application -a application-${i} -r ${roles} -T ${token}`)
    await until(
      'node-2 knows the token',
      async () => (await attempt('node-2', 'status', token)).errors === ''
    )
    const line = `quarantine export ${ids.get('people')} --ignore-plugins`
    const { output, errors } = await attempt('node-2', line, token)
    outcomes.push(output === originals.get('people') ? 'exported' : `${output}${/403/.exec(errors)}`)
  }
  t.strictSame(outcomes, ['403', '403', 'exported'])
})

await t.test('a purge says how many events it destroys, before and after', async t => {
  const id = ids.get('people')!
  const before = /destroys 2 events that no member has/
  t.match(await attempt('node-2', `quarantine purge ${id}`), { exitCode: 64, errors: before })
  const headers = { 'AxonIQ-Access-Token': ADMIN }
  const refused = await fetch(`${url}/internal/quarantine/${id}`, { method: 'DELETE', headers })
  t.match([refused.status, await refused.text()], [400, /would destroy 2 events that no member has/])
  t.match(await attempt('node-2', `quarantine purge ${id} --yes`), {
    exitCode: 0,
    errors: before,
    output: /which destroyed 2 events that no member has/
  })
  t.equal((await list()).length, 2)
})
