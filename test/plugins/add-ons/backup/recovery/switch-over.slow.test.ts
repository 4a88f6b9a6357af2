import { DatabaseSync } from 'node:sqlite'
import t from 'tap'
import { z } from 'zod'
import {
  type Client,
  connect,
  deadline,
  defineEvent,
  defineProcess,
  defineProjection,
  sqlite
} from '../../../../../src/client/entry.js'
import { collect } from '../../../../client/support/helpers.js'
import { allSettled, ClusterProcesses } from '../../../../support/cluster-processes.js'
import { runInProcess } from '../../../../support/command-line.js'
import { testServer } from '../../../../support/test-server.js'
import { until } from '../../../../support/until.js'
import { MASTER } from '../../encryption/fixtures.js'
import { FIELDS, joined } from '../../encryption/server-fixture.js'
import { KEY } from '../../webhook/receiver-fixture.js'
import { setUp } from '../../webhook/server-fixture.js'

const options = { dcb: true, plugins: ['webhook', 'encryption'], secrets: { shop: KEY, master: MASTER } }
const { server, receiver, status } = await setUp(t, options)
const run = (command: string) => runInProcess([...command.split(' '), '-S', server.url])
const succeed = (command: string) => server.run(...command.split(' '))

const define = (type: string) =>
  defineEvent(type, { schema: z.object({ account: z.string() }), tags: ({ account }) => ({ account }) })
const [Deposited, Reminded] = [define('Deposited'), define('Reminded')]
const deposit = Deposited({ account: 'ann' })

/** Returns a projection that counts the deposits of each context, in a table that it has not created. */
function openModel() {
  const database = new DatabaseSync(':memory:')
  database.exec('CREATE TABLE deposits (context text)')
  const projection = defineProjection('deposits', { store: sqlite(database) }).on(
    Deposited,
    (_, { transaction, context }) => transaction.prepare('INSERT INTO deposits VALUES (?)').run(context)
  )
  const count = (context: string) =>
    database.prepare('SELECT count(*) AS n FROM deposits WHERE context = ?').get(context)!.n
  return { projection, count }
}

async function create(context: string, more = '') {
  await succeed(`register-context -c ${context} --dcb${more}`)
  await allSettled(server.url)
  return server.open({ context })
}

/** Makes a copy that has the events before `head`. */
async function recover(context: string, head: number) {
  await succeed(`recover-context -c ${context} --into ${context}-copy --until ${head - 1}`)
  return create(`${context}-copy`)
}

const switchOver = (context: string, to = `${context}-copy`) =>
  succeed(`switch-context -c ${context} --to ${to} --consumers-reset --yes`)
const readAll = async ({ events }: Client) => collect(events.stream(), await events.head())

await t.test(
  'a projection continues unless it has read beyond the cut, and another tenant notices nothing',
  async t => {
    const [bank, tenant] = [await create('bank'), await create('tenant')]
    const [before, beyond] = [openModel(), openModel()]
    await tenant.events.append([deposit])
    const ofTenant = await tenant.events.start(before.projection)
    await bank.events.append([deposit, deposit])
    const stopped = await bank.events.start(before.projection)
    await stopped.reached()
    await stopped.stop()
    await bank.events.append([deposit])
    const wrong = await bank.events.start(beyond.projection)
    await wrong.reached()
    await wrong.stop()

    const copy = await recover('bank', 2)
    await t.rejects(copy.events.start(before.projection), /has deposits-v1 for context bank.*switch-context/)
    const refused = await run('switch-context -c bank --to bank-copy --yes')
    t.match(refused.errors, /deposits-v1 +persistent stream +3\n.*add --consumers-reset/s)
    t.equal(await bank.events.head(), 3)

    await switchOver('bank')
    await bank.events.append([deposit, deposit])
    await t.rejects(bank.events.start(beyond.projection), { code: 'AXONIQ-2020' })
    await (await bank.events.start(before.projection)).reached()
    await ofTenant.reached((await tenant.events.append([deposit])).marker)
    t.strictSame([before.count('bank'), before.count('tenant')], [4, 2])
    await bank.close()

    await switchOver('bank', 'bank-replaced')
    const { events } = server.open({ context: 'bank' })
    await (await events.start(beyond.projection)).reached((await events.append([deposit])).marker)
    t.strictSame(
      [beyond.count('bank'), await server.open({ context: 'bank-replaced-2' }).events.head()],
      [4, 4]
    )
  }
)

await t.test('the rules go on protecting commands and queries', async t => {
  const rules =
    'idempotency.pay.commands=Pay consistency.count.queries=Count consistency.count.stream=deposits-v1'
  await (await create('shop', ` -prop ${rules} consistency.count.timeout=1s`)).close()
  const { projection, count } = openModel()
  const deploy = async () => {
    const client = await connect({ servers: [server.address], context: 'shop' })
    t.teardown(() => client.close())
    await client.commands.handle('Pay', async () => void (await client.events.append([deposit])))
    await client.queries.handle('Count', () => count('shop'))
    return client
  }
  const first = await deploy()
  await first.commands.dispatch({ type: 'Pay', id: 'before' })
  await first.commands.dispatch({ type: 'Pay', id: 'after' })
  await first.close()
  await recover('shop', 1)
  await switchOver('shop')

  const { commands, queries, events } = await deploy()
  await commands.dispatch({ type: 'Pay', id: 'before' })
  t.equal(await events.head(), 1, 'a retry from before the cut is not stored again')
  await commands.dispatch({ type: 'Pay', id: 'after' })
  t.equal(await events.head(), 2, 'one from after the cut is')
  await t.rejects(queries.first({ type: 'Count' }), { code: 'AXONIQ-5006' }, 'no stale answer')
  await events.start(projection)
  await until(
    'the query is answered',
    async () => (await queries.first({ type: 'Count' }).catch(() => {}))?.data === 2
  )
})

await t.test('the keys, erasures, webhook and scheduled events stay with their histories', async t => {
  const client = await create('crm')
  const sent = (type: string) =>
    receiver.accepted.flatMap(one => one.events).filter(one => one.type === type).length
  await server.activate('encryption', { key: 'secret:master', fields: FIELDS }, 'crm')
  await server.activate('webhook', { url: receiver.url, 'signing-key': 'secret:shop' }, 'crm')
  await client.events.append([joined('ada')])
  await client.events.schedule({ type: 'Due', data: {} }, { after: '1h' })
  await recover('crm', 1)
  // Only the source gets this key, and only the source loses the other one.
  await client.events.append([joined('bob')])
  await succeed('shred -c crm ada --yes')
  t.match(await succeed('switch-context -c crm --to crm-copy --dry-run'), /has had erasures or shreds since/)
  await switchOver('crm')

  const kept = server.open({ context: 'crm-replaced' })
  await client.events.append([joined('bob', 'new@example.com')])
  await kept.events.append([{ type: 'Tried', data: {} }])
  await succeed('backup create switched')
  await succeed('recover-context -c crm --into reread --backup switched')
  const expected = [joined('ada').data, joined('bob', 'new@example.com').data]
  t.strictSame(
    (await readAll(await create('reread'))).map(({ data }) => data),
    expected
  )
  t.match(await readAll(kept), [joined('ada', null), joined('bob'), { type: 'Tried' }])

  await server.clock.advance('2h')
  await until('the scheduled event is sent', () => sent('Due') > 0)
  t.strictSame([sent('Due'), sent('Tried'), await kept.events.head()], [1, 0, 3])
  t.match(await status(), /crm-replaced is a disarmed copy/)
  t.notMatch(await status(), /crm is a disarmed copy/)

  t.match(await succeed('erasures -c crm-replaced -o json'), '"context":"crm"')
  await succeed('shred -c crm bob --yes')
  t.match(await succeed('erasures -c crm -o json'), '"context":"crm-replaced"')
  await succeed('arm-context -c crm-replaced --yes')
  await until('the kept context sends once it is armed', () => sent('Tried') === 1)
})

await t.test('a process takes up a deadline that the source has published since the cut', async t => {
  const { events } = await create('dunning')
  const reminders = defineProcess('reminders', { tag: 'account', from: 'head' }).on(Deposited, data =>
    deadline(Reminded(data), { after: '1h' })
  )
  const reminded = async () =>
    (await readAll({ events } as Client)).flatMap(({ type, data }) => (type === 'Reminded' ? [data] : []))
  await events.append([Deposited({ account: 'earlier' })])
  const running = await events.start(reminders)
  await events.append([deposit])
  await until('the deadline is scheduled', async () =>
    /1 pending/.test(await succeed('schedules -c dunning'))
  )
  await running.reached()
  await running.stop()
  const cut = await events.head()
  await server.clock.advance('2h')
  await recover('dunning', cut)
  await succeed('switch-context -c dunning --to dunning-copy --yes')

  t.strictSame(await reminded(), [])
  await (await events.start(reminders)).reached()
  await server.clock.advance('2h')
  t.strictSame(await reminded(), [{ account: 'ann' }])
})

await t.test('it needs an administrator and is audited, and roles stay with the name', async t => {
  const secured = await testServer(t, { properties: { 'axoniq.axonserver.accesscontrol.enabled': true } })
  const asAdmin = (command: string) => secured.run(...command.split(' '))
  const token = 'a-token-of-the-shop-application'
  const open = async (context: string) => {
    const client = await connect({ servers: [secured.address], context, token })
    t.teardown(() => client.close())
    return client.events
  }
  for (const type of ['Good', 'Bad']) await secured.client.events.append([{ type }])
  await asAdmin('recover-context -c default --into recovered --until 0')
  await asAdmin('register-context -c recovered')
  await asAdmin(
    `register-application -a shop -T ${token} -r USE_CONTEXT@default,CONTEXT_ADMIN@default,READ@recovered`
  )
  const command = 'switch-context -c default --to recovered --yes'
  t.match(await runInProcess([...command.split(' '), '-S', secured.url, '-t', token]), { errors: /403/ })

  await asAdmin(command)
  t.equal(await (await open('default')).head(), 1)
  await t.rejects(
    open('default-replaced').then(events => events.head()),
    /role|permission|access/i
  )
  t.notMatch(await asAdmin('applications'), 'recovered')
  t.match(
    JSON.stringify(secured.log),
    /SWITCH_CONTEXT.*"keepAs":"default-replaced"|switch-over.*"keepAs":"default-replaced"/
  )
})

await t.test('three nodes finish a switch-over whose node is killed, and a frozen one follows', async t => {
  const names = ['node-1', 'node-2', 'node-3']
  const cluster = new ClusterProcesses()
  t.teardown(() => cluster.remove())
  await cluster.form(names)
  const open = async (node: string, context = 'default') => {
    const client = await connect({
      servers: [cluster.server(node).address],
      context,
      direct: true,
      onError() {}
    })
    t.teardown(() => client.close())
    return client
  }
  const typesIn = async (node: string, context: string) =>
    (await readAll(await open(node, context))).map(({ type }) => type)
  const command = 'switch-context -c default --to recovered --yes'.split(' ')
  const late = await open('node-3')
  for (const type of ['Good', 'Bad']) await late.events.append([{ type }])
  const handler = await open('node-2')
  await handler.queries.handle('Ping', () => 'pong')
  await cluster.succeed('node-1', ...'recover-context -c default --into recovered --until 0'.split(' '))
  await cluster.succeed('node-1', 'register-context', '-c', 'recovered')
  await cluster.settled('node-1')

  const interrupted = cluster.run('node-1', ...command)
  const isExchanged = async () =>
    (await cluster.contexts('node-2')).some(({ context }) => context === 'default-replaced')
  await until('the names are exchanged', isExchanged)
  await cluster.kill('node-1')
  await interrupted
  await until('the copy is armed', async () =>
    /is armed/.test((await cluster.run('node-2', 'schedules')).output)
  )
  await cluster.start('node-1')
  await cluster.succeed('node-2', ...command)
  await late.events.append([{ type: 'New' }])
  t.strictSame(await typesIn('node-1', 'default'), ['Good', 'New'])

  await cluster.settled('node-1')
  cluster.server('node-3').signal('SIGSTOP')
  const undo = 'switch-context -c default --to default-replaced --keep-as recovered --yes'.split(' ')
  await until('it is undone', async () => (await cluster.run('node-1', ...undo)).exitCode === 0)
  const appended = late.events.append([{ type: 'Late' }])
  cluster.server('node-3').signal('SIGCONT')
  await appended
  t.strictSame(await typesIn('node-2', 'default'), ['Good', 'Bad', 'Late'])
  t.strictSame(await typesIn('node-2', 'recovered'), ['Good', 'New'])
  await until(
    'the handler is back',
    async () => (await late.queries.first({ type: 'Ping' }).catch(() => {}))?.data === 'pong'
  )
})
