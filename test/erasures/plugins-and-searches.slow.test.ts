import t from 'tap'
import { contribute, definePlugin, Interceptor, rpcs } from '../../src/plugin-api.js'
import { collect } from '../client/support/helpers.js'
import { MASTER } from '../plugins/add-ons/encryption/fixtures.js'
import { EMAIL, joined, start } from '../plugins/add-ons/encryption/server-fixture.js'
import { KEY, TestReceiver } from '../plugins/add-ons/webhook/receiver-fixture.js'
import { until } from '../support/until.js'

const DISCARDED = { code: 'AXONIQ-1400', message: /erased or transformed/ }

t.test('a webhook whose receiver is down sends what readers get after erase and shred', async t => {
  const receiver = await TestReceiver.start(t)
  const secrets = { master: MASTER, shop: KEY }
  const server = await start(t, { plugins: ['encryption', 'webhook'], secrets })
  receiver.respond = response => response.writeHead(503, { 'retry-after': '1' }).end()
  await server.activate('webhook', { url: receiver.url, 'signing-key': 'secret:shop' })
  await server.events.append([{ type: 'Noted', data: { email: 'ann@example.com' } }, joined('7')])
  await until('the delivery fails', () => receiver.requests.length > 1)
  await server.run('erase', '--yes', 'payloadType = "Noted"')
  await server.shred('7')
  const before = receiver.requests.length
  receiver.respond = response => response.end()
  await receiver.hasAccepted(0, 1)
  t.notMatch(JSON.stringify(receiver.requests.slice(before).map(({ body }) => body)), '@')
})

t.test('a shred ends the reads and searches that hold old content, and no others', async t => {
  let slowHook: Promise<void> | undefined
  let waitingHooks = 0
  const read = () => {
    if (slowHook !== undefined) waitingHooks++
    return slowHook
  }
  const slow = definePlugin({
    name: 'slow',
    version: '1.0.0',
    kernel: '*',
    services: [contribute(Interceptor, {}, () => ({ name: 'slow', read }))]
  })
  const server = await start(t, {
    plugins: ['encryption', slow],
    properties: { 'myelin.interceptor.timeout': '1m', 'myelin.search.concurrent-per-caller-max': '4' }
  })
  await server.events.append([joined('7'), joined('7')])
  /** Starts a live search, and reads its columns and as many further responses as it has permits. */
  const search = async (query: string, numberOfPermits: number, responseCount: number) => {
    const responses = server.call(rpcs.EventStore.QueryEvents, [{ query, numberOfPermits, liveEvents: true }])
    const iterator = responses[Symbol.asyncIterator]()
    for (let i = 0; i < responseCount; i++) await iterator.next()
    return iterator
  }
  const outOfPermits = await search('select(payloadData)', 1, 2)
  const retaining = await search('select(token, min(payloadData)) | limit(1)', 10, 3)
  const counting = await search('groupby(payloadType, count())', 10, 3)
  const idle = await search('select(payloadData)', 10, 4)
  let finishHooks = () => {}
  slowHook = new Promise(resolve => (finishHooks = resolve))
  const inHook = collect(server.call(rpcs.EventStore.ListEvents, [{ numberOfPermits: 2 }]), 2)
  const refusals = [
    t.rejects(inHook, DISCARDED, 'a stream whose batch is in a hook'),
    t.rejects(outOfPermits.next(), DISCARDED, 'a search with unsent rows'),
    t.rejects(retaining.next(), DISCARDED, 'a search that aggregates payloads'),
    t.rejects(server.get('/internal/dashboard/events'), 'a page of the dashboard')
  ]
  await until('the hooks wait', () => waitingHooks === 2)
  slowHook = undefined
  await server.shred('7')
  finishHooks()
  await server.events.append([joined('8', 'bob@example.com')])
  await Promise.all(refusals)
  t.match((await counting.next()).value, { data: { $case: 'row' } })
  const row = JSON.stringify((await idle.next()).value)
  t.match(row, 'bob@example.com')
  t.notMatch(row, EMAIL)
})
