// Applications that share a context. Each test lets the wrong one come first.
import t from 'tap'
import { type Client, rpcs } from '../../src/client/entry.js'
import { collect, failure, range } from '../client/support/helpers.js'
import { ADMIN_TOKEN, securedNodes } from '../support/secured-nodes.js'
import { streamProperties } from '../support/stream-client.js'
import { until } from '../support/until.js'

const { CreateStream, OpenStream } = rpcs.PersistentStreamService
const REFUSED = { code: 'AXONIQ-1001' }

t.setTimeout(120_000)
const { nodes, myelin, register, open } = await securedNodes(t, { 'myelin.streams.streams-max': '20' })
const ROLES = { shop: 'USE_CONTEXT', billing: 'USE_CONTEXT', reader: 'READ' }
for (const [name, role] of Object.entries(ROLES)) await register(name, `${role}@shop`)
const [shop, billing, reader] = [await open(t, 'shop'), await open(t, 'billing'), await open(t, 'reader')]
await shop.events.append([{ type: 'Opened', tags: { id: 'a' } }])

/** Opens a stream as Axon Framework does, until the server has accepted the client. */
function join(client: Client, streamId: string, filter = '') {
  const value = {
    streamId,
    clientId: 'c',
    initializationProperties: streamProperties({ filter }),
    confirms: true
  }
  return collect(client.call(OpenStream, [{ request: { $case: 'open', value } }]), 1)
}

await t.test('an application never gets the stream of another, whatever its role', async t => {
  await join(reader, 'mail', 'payloadType != "Fraud"')
  t.match(await failure(join(shop, 'mail')), {
    ...REFUSED,
    message: /belongs to application\/reader.*streams assign "\w+" -c shop --owner application\/shop/
  })
  t.match(await myelin('streams -c shop'), /mail .* application\/reader/)
  await myelin('streams delete mail -c shop --yes')
  await join(shop, 'mail')
  for (const other of [reader, billing]) t.match(await failure(join(other, 'mail')), REFUSED)
  await t.resolves(join(await open(t, 'shop'), 'mail'), 'another instance')
  t.match(await failure(join(shop, 'myelin-webhook')), { message: /reserved for plugins/ })
})

await t.test('an operator hands a stream over, which ends the calls of its former owner', async t => {
  let received = 0
  const ended = failure(reader.events.subscribe('audit', () => void received++))
  await until('the reader has the stream', () => received > 0)
  t.match(await myelin('streams assign audit --owner shop -c shop --yes'), /to application\/shop/)
  t.match(await ended, REFUSED)
  await t.resolves(join(shop, 'audit'))
  const assign = (client: Client, value: string) =>
    failure(
      collect(
        client.call(rpcs.StreamControl.ChangeStream, [
          { streamId: 'audit', change: { $case: 'owner', value } }
        ])
      )
    )
  for (const other of [reader, billing]) t.match(await assign(other, 'application/billing'), REFUSED)
  const admin = await open(t, 'admin', ADMIN_TOKEN)
  for (const owner of ['', 'shop', 'a/'.repeat(300)])
    t.match(await assign(admin, owner), { code: 'AXONIQ-2311' })
})

await t.test("a mere reader gets an administrator's stream only if it is meant to", async t => {
  const admin = await open(t, 'admin', ADMIN_TOKEN)
  const create = (streamId: string, owner?: string) =>
    collect(admin.call(CreateStream, [{ streamId, owner, initializationProperties: streamProperties() }]))
  await create('unassigned')
  t.match(await failure(join(reader, 'unassigned')), { ...REFUSED, message: /has not been assigned/ })
  await t.resolves(join(shop, 'unassigned'))
  await create('prepared', 'application/reader')
  await t.resolves(join(reader, 'prepared'))
  t.match(await failure(join(shop, 'prepared')), REFUSED)
})

await t.test('an application cannot prepare a stream for another, or for a plugin', async t => {
  const create = (streamId: string, owner?: string) =>
    collect(billing.call(CreateStream, [{ streamId, owner, initializationProperties: streamProperties() }]))
  t.match(await failure(create('planted', 'application/shop')), REFUSED)
  t.match(await failure(create('myelin-webhook')), REFUSED)
  await create('planted', '')
  t.match(await failure(join(shop, 'planted')), { message: /belongs to application\/billing/ })
  await myelin('streams delete planted -c shop --yes')
})

await t.test('a rule ignores the streams of others, even under the client id of the handler', async t => {
  await myelin(
    'update-context -c shop -prop consistency.a.queries=A consistency.a.stream=a-v* consistency.a.timeout=20s'
  )
  for (const [i, other] of [reader, billing].entries()) {
    let isStuck = false
    other.events
      .subscribe(
        `a-v0${i}`,
        () =>
          new Promise((_, reject) => {
            isStuck = true
            reject(new Error('stuck'))
          })
      )
      .catch(() => {})
    await until('the other application has its stream', () => isStuck)
  }
  shop.events.subscribe('a-v1', () => {}).catch(() => {})
  await shop.queries.handle('A', () => 'answered')
  t.has(await shop.queries.first({ type: 'A' }), { data: 'answered' })
})

await t.test(
  "a rule trusts another application's stream, unless a mere reader has made it its own",
  async t => {
    for (const [name, projection] of Object.entries({ B: billing, C: reader })) {
      const rule = `consistency.${name}`
      await myelin(
        `update-context -c shop -prop ${rule}.queries=${name} ${rule}.stream=${name} ${rule}.timeout=200ms`
      )
      projection.events.subscribe(name, () => {}).catch(() => {})
      await shop.queries.handle(name, () => 'answered')
      await myelin(`processors wait ${name} --stream -c shop`)
    }
    const ask = (type: string) => shop.queries.first({ type }).then(answer => answer?.data, String)
    await until('B is answered', async () => (await ask('B')) === 'answered')
    await until('C is refused', async () => /created by application\/reader/.test(`${await ask('C')}`))
    await myelin('streams assign C --owner reader -c shop --yes')
    await until('C is answered', async () => (await ask('C')) === 'answered')
    t.pass()
  }
)

await t.test('a new token inherits streams and receipts, but no snapshots', async t => {
  const state = { criteria: [{ tags: { id: 'a' } }], initial: '', snapshot: { key: 'key', every: 1 } }
  /** Folds each event into `mark`, so the result tells who has read it. Closing waits for the snapshot. */
  const load = async (token: string, mark: string) => {
    const client = await open(t, 'bank', token)
    const states = { text: { ...state, evolve: (text: string) => text + mark } }
    return (await client.events.load(states).finally(() => client.close())).text
  }
  const pay = (client: Client) => client.events.append([{ type: 'Paid' }], { idempotencyKey: 'payment' })
  const [stolen, renewed] = ['the-stolen-token-of-the-bank', 'the-renewed-token-of-the-bank']
  await register('bank', 'USE_CONTEXT@shop', stolen)
  const before = await open(t, 'bank', stolen)
  await join(before, 'ledger')
  await pay(before)
  await load(stolen, 'planted')
  t.equal(await load(stolen, 'genuine'), 'planted')
  await myelin('delete-application -a bank')
  await register('bank', 'USE_CONTEXT@shop', renewed)
  t.equal(await load(renewed, 'genuine'), 'genuine')
  const after = await open(t, 'bank', renewed)
  await t.resolves(join(after, 'ledger'))
  t.has(await pay(after), { isRepeat: true })
})

await t.test('an imported stream keeps its owner', async t => {
  await myelin('register-context -c copy --dcb -n store')
  const { address } = nodes.server('store')
  // The streams are in use, so the import reports that their positions may be out of date.
  const source = ['--from', address, '-c', 'shop', '--from-token', ADMIN_TOKEN]
  await nodes.run('store', 'import', ...source, '--into', 'copy', '-t', ADMIN_TOKEN)
  t.match(
    await myelin('streams -c copy'),
    /mail .* application\/shop.*prepared .* application\/reader.*unassigned .* -\s/s
  )
})

await t.test('no application can use up the streams', async t => {
  const results = await Promise.allSettled(range(20).map(i => join(billing, `many-${i}`)))
  t.ok(results.some(({ status }) => status === 'rejected'))
  t.match(await failure(join(billing, 'more')), { message: /billing has used up its share/ })
  await t.resolves(join(shop, 'late'))
})

await t.test(
  'a sender that has used up its receipts stops neither the handler nor other senders',
  async t => {
    await myelin('update-context -c shop -prop receipts.max=41 idempotency.pay.commands=Pay')
    await shop.commands.handle('Pay', async () => void (await shop.events.append([{ type: 'Paid' }])))
    const pay = (client: Client) => client.commands.dispatch({ type: 'Pay' })
    // The bank has one receipt.
    for (const _ of range(30)) await pay(billing)
    const exhausted = { code: 'AXONIQ-2011', message: /used up its share/ }
    t.match(await failure(pay(billing)), exhausted)
    t.match(await failure(billing.events.append([{ type: 'Paid' }], { idempotencyKey: 'key' })), exhausted)
    const status = async () => (await nodes.run('relay', 'status', '-t', ADMIN_TOKEN)).output
    await until('the status says so', async () => /one caller holds 30 of the 30/.test(await status()))
    await myelin('delete-application -a billing')
    await t.resolves(pay(shop))
    await t.resolves(shop.events.append([{ type: 'Paid' }], { idempotencyKey: 'key' }))
  }
)
