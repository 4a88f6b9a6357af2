import { join } from 'node:path'
import t from 'tap'
import { collect } from '../../../../client/support/helpers.js'
import { allSettled } from '../../../../support/cluster-processes.js'
import { runInProcess } from '../../../../support/command-line.js'
import { filesWith } from '../../../../support/files-with.js'
import { until } from '../../../../support/until.js'
import { Walkthrough } from '../../../../support/walkthrough.js'
import { MASTER } from '../../encryption/fixtures.js'
import { EMAIL, FIELDS, joined } from '../../encryption/server-fixture.js'
import { KEY } from '../../webhook/receiver-fixture.js'
import { setUp } from '../../webhook/server-fixture.js'

const options = { plugins: ['webhook', 'encryption'], secrets: { shop: KEY, master: MASTER } }
const { server, receiver, activate, status } = await setUp(t, options)
const run = (command: string) => runInProcess([...command.split(' '), '-S', server.url])
const { events } = server.client
const read = async (context: string, count: number) =>
  (await collect(server.open({ context }).events.stream(), count)).map(({ data }) => data)

async function recover(into: string, more: string) {
  const outcome = await run(`recover-context -c default --into ${into} ${more}`)
  await server.run('register-context', '-c', into)
  await allSettled(server.url)
  return outcome
}

await server.activate('encryption', { key: 'secret:master', fields: FIELDS })
await events.append([joined('ada'), joined('bob')])
await events.append([{ type: 'Noted', data: { phone: '555-0100' } }])

await t.test('the guide works as shown, and the copy stores no field in clear', async t => {
  // The source no longer encrypts this type, so a copy that passed the write hooks would not either.
  await server.run('configure-plugin', '-p', 'encryption', '-prop', 'fields=Renamed:$.id:$.email', '--force')
  const localise = (text: string) => text.replace(/myelin \S+/g, `$& -S ${server.url}`)
  await new Walkthrough('how-to/recover-to-a-point-in-time.md', {
    directory: server.directory,
    localise
  }).finish()
  t.same(filesWith(server.directory, EMAIL), [])
  await server.run(
    'switch-context',
    '-c',
    'default',
    '--to',
    'default-replaced',
    '--keep-as',
    'recovered',
    '--yes'
  )
  await server.run('shred', '-c', 'recovered', 'bob', '--yes')
  t.same(await read('recovered', 2), [joined('ada').data, joined('bob', null).data])
  await server.run('arm-context', '-c', 'recovered', '--yes')
  t.match(await run('recover-context -c default --into x --until 1h'), { errors: /No event precedes/ })
  t.match(await run('recover-context -c default --into x --until noon'), { errors: /--until must be/ })
})

await t.test('what was erased or shredded after a backup does not come back', async t => {
  await run('backup create monday')
  await server.run('shred', '-c', 'default', 'ada', '--yes')
  await server.run('erase', '-c', 'default', 'payloadType = "Noted"', '--field', '$.phone', '--yes')
  const { output, errors } = await recover('erased', '--backup monday -o json')
  t.same([JSON.parse(output).hasAllErasures, errors], [true, ''])
  t.same(await read('erased', 3), [joined('ada', null).data, joined('bob').data, { phone: '' }])
  t.same(filesWith(join(server.directory, 'data'), '555-0100'), [])

  t.match(await recover('stale', '--backup monday --ignore-erasures'), { errors: /may lack later erasures/ })
  t.match(await read('stale', 3), [{ email: EMAIL }, {}, { phone: '555-0100' }])
  const listed = await server.run('erasures', '-c', 'default', '-o', 'json')
  t.match(listed, '"context":"stale"')
  t.notMatch(listed, '"context":"erased"')
})

await t.test('a copy sends and publishes nothing until it is armed', async t => {
  const sent = (type: string) =>
    receiver.accepted.flatMap(one => one.events).filter(one => one.type === type).length
  await activate()
  await events.schedule({ type: 'Due', data: {} }, { after: '1h' })
  const unwanted = await events.schedule({ type: 'Unwanted', data: {} }, { after: '1m' })
  await recover('beside', '--until 2')
  const copy = server.open({ context: 'beside' }).events
  await copy.append([{ type: 'Tried', data: {} }])
  await server.clock.advance('2h')
  await until('the source has sent its event', () => sent('Due') === 1)
  t.same([sent('Tried'), await copy.head()], [0, 4])
  t.match(await status(), /beside is a disarmed copy/)
  t.notMatch(await status(), /plugin encryption is not working/)
  await t.rejects(server.run('schedules', 'arm', '-c', 'beside', '--yes'), /arm-context/)

  await copy.cancelSchedule(unwanted)
  await server.run('arm-context', '-c', 'beside', '--yes')
  await until('the copy has sent its event', () => sent('Due') === 2)
  t.same([sent('Tried'), sent('Unwanted')], [1, 1])
})

await t.test('a switch-over to a disarmed copy does not claim that it publishes', async t => {
  await server.run('register-context', '-c', 'old')
  await allSettled(server.url)
  await server.open({ context: 'old' }).events.append([{ type: 'Noted', data: {} }])
  await recover('new', '-c old')
  const { output } = await run('import -c old --into new --switch-over')
  t.match(output, /neither side publishes .*arm-context -c new/)
  t.notMatch(output, 'now publishes')
  t.match(
    await run('import -c new --into third --switch-over'),
    { errors: /is a disarmed copy/ },
    'nor does one from it arm its events'
  )
})

await t.test('unknown members of a request do not reach the status', async t => {
  const request = { context: 'default', into: 'dry', dryRun: true }
  const body = JSON.stringify({ ...request, unknown: [[]] })
  const headers = { 'Content-Type': 'application/json' }
  const response = await fetch(`${server.url}/internal/backups/recovery`, { method: 'POST', headers, body })
  t.same(((await response.json()) as { request: unknown }).request, request)
})
