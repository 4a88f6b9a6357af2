import t from 'tap'
import { connect } from '../../../src/client/entry.js'
import { GetEventsRequest } from '../../../src/wire/generated/event.js'
import { decodeMessage, encodeMessage } from '../../../src/wire/index.js'
import { BytesClient } from '../../support/bytes-client.js'
import { ClusterProcesses } from '../../support/cluster-processes.js'
import { until } from '../../support/until.js'
import { at, reportOver } from './fixtures.js'

const TOKEN = 'the-token-of-the-administrator'
const APPLICATION = 'the-token-of-the-application'
const HEADERS = { 'axoniq-access-token': APPLICATION, 'axoniq-context': 'shop' }
const COUNT = { type: 'Count' }

const nodes = new ClusterProcesses(
  {
    'axoniq.axonserver.accesscontrol.enabled': 'true',
    'axoniq.axonserver.accesscontrol.admin-token': TOKEN,
    'axoniq.axonserver.accesscontrol.internal-token': 'the-token-of-the-nodes'
  },
  TOKEN
)
t.teardown(() => nodes.remove())
await nodes.form(['store', 'relay'], ['_admin'])
const rule = ['queries=Count', 'stream=count-*', 'timeout=60s'].map(setting => `consistency.count.${setting}`)
await nodes.succeed(
  'store',
  'register-context',
  '-t',
  TOKEN,
  '-c',
  'shop',
  '--dcb',
  '-n',
  'store',
  '-m',
  'relay',
  '-prop',
  ...rule
)
await nodes.succeed(
  'store',
  'register-application',
  '-t',
  TOKEN,
  '-a',
  'shop',
  '-r',
  'USE_CONTEXT@shop',
  '-T',
  APPLICATION
)
await nodes.formed(['store', 'relay'], ['shop'])
const { address, url } = nodes.server('relay')
const open = () =>
  connect({ servers: [address], direct: true, context: 'shop', name: 'shop', token: APPLICATION })
const wait = (...args: string[]) =>
  nodes.run('relay', 'processors', 'wait', '-c', 'shop', '-t', APPLICATION, ...args)

/** Starts an instance whose projection counts events in memory. */
async function deploy(stream: string, isBlocked: boolean) {
  const instance = { client: await open(), count: 0, isBlocked }
  await instance.client.queries.handle('Count', () => `${stream} ${instance.count}`)
  void instance.client.events.subscribe(stream, async batch => {
    await until('the projection may go on', () => !instance.isBlocked)
    instance.count += batch.length
  })
  return instance
}

await t.test(
  'a stream holds queries through a messaging-only node, and during a rolling deployment',
  async t => {
    const caller = await open()
    const old = await deploy('count-1', false)
    const append = () => caller.events.append([{ type: 'Added', tags: { id: '1' } }])
    const count = async (position?: number) => (await caller.queries.first(COUNT, { position })).data
    const { marker } = await append()
    t.equal(await count(), 'count-1 1')

    old.isBlocked = true
    await append()
    const initial = caller.queries.subscribe(COUNT)[Symbol.asyncIterator]().next()
    const body = JSON.stringify({ query: 'Count', payload: { type: 'Count', data: '{}' } })
    const overHttp = fetch(`${url}/v1/queries/run`, {
      method: 'POST',
      headers: { ...HEADERS, 'content-type': 'application/json' },
      body
    })
    t.equal(await count(marker), 'count-1 1')
    t.match(
      (await wait('count-1', '--stream', '--timeout', '1s')).errors,
      /persistent stream count-1 has not passed event 1, so it is 1 event behind/
    )
    old.isBlocked = false
    t.equal((await initial).value.data, 'count-1 2')
    t.match(await (await overHttp).text(), 'count-1 2')

    const next = await deploy('count-2', true)
    t.teardown(() => Promise.all([caller.close(), next.client.close()]))
    for (let i = 0; i < 20; i++) t.equal(await count(), 'count-1 2')
    next.isBlocked = false
    t.match(await wait('count-2', '--stream'), { exitCode: 0, output: 'count-2 has reached position 2' })
    await old.client.close()
    await append()
    t.equal(await count(), 'count-2 3', 'the abandoned stream holds nothing back')
  }
)

await t.test('a classic stream is attributed to its client although another node serves it', async t => {
  const client = new BytesClient(address, 'shop', { token: APPLICATION })
  t.teardown(() => client.close())
  const call = reportOver(client, 'one', at(2))
  t.match((await wait('p', '--timeout', '1s')).errors, /p has not passed event 2/)
  const request = { ...decodeMessage(GetEventsRequest, Buffer.alloc(0)), clientId: 'one', numberOfPermits: 9 }
  call('event.EventStore/ListEvents').write(encodeMessage(GetEventsRequest, request))
  t.match(await wait('p'), { exitCode: 0 })
})

await t.test(
  'a processor without instances is remembered across a restart, until it is dismissed',
  async t => {
    const processors = (...args: string[]) =>
      nodes.run('store', 'processors', ...args, '-c', 'shop', '-t', APPLICATION)
    const stored = async () => JSON.parse((await processors('-o', 'json')).output)
    const client = new BytesClient(address, 'shop', { token: APPLICATION })
    reportOver(client, 'two', { ...at(1), processorName: 'mortal' })
    await until('it is listed', async () => /mortal.*running/.test((await processors()).output))
    t.match((await processors('dismiss', 'mortal')).errors, /still has an instance/)
    client.close()
    await until('it is absent', async () => /mortal.*no instance/.test((await processors()).output))
    // Metadata changes are applied in order, so this one follows the processor's last position.
    await nodes.succeed('store', 'update-context', '-t', TOKEN, '-c', 'shop', '-prop', 'team=shop')
    await nodes.kill('store')
    await nodes.start('store')
    await until('it is listed again', async () => /mortal/.test((await processors()).output))
    t.has(
      (await stored()).find(({ name }: { name: string }) => name === 'mortal'),
      { isAbsent: true, nextToken: 1, lag: 2 }
    )
    t.match(await processors('dismiss', 'mortal'), { exitCode: 0, output: 'Dismissed processor mortal' })
    t.notMatch((await processors()).output, /mortal/)
  }
)

await t.test('deleting a context ends its waits', async t => {
  const waiting = nodes.run('relay', 'processors', 'wait', 'absent', '-c', 'shop', '-t', TOKEN)
  await until('the wait has begun', async () => {
    const metrics = await fetch(`${url}/actuator/prometheus?diagnostic=true`, {
      headers: { 'axoniq-access-token': TOKEN }
    })
    return (await metrics.text()).includes('myelin_processors_waits{')
  })
  await nodes.succeed('store', 'delete-context', '-t', TOKEN, '-c', 'shop')
  t.match((await waiting).errors, /AXONIQ-1302/)
})
