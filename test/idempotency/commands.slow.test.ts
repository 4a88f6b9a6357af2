import t from 'tap'
import { type Client, connect, type Handler, OutcomeUnknownError, Rejection } from '../../src/client/entry.js'
import { collect, gate, range, unique } from '../client/support/helpers.js'
import { ClusterProcesses } from '../support/cluster-processes.js'
import { until } from '../support/until.js'

const NODES = ['primary', 'messaging']
const cluster = new ClusterProcesses()
const clients: Client[] = []
t.teardown(async () => {
  await Promise.all(clients.map(client => client.close()))
  await cluster.remove()
})
const startNode = (name: string) =>
  cluster.start(name, { properties: { 'axoniq.axonserver.tags.node': name } })
await Promise.all(NODES.map(startNode))
await cluster.succeed('primary', 'init-cluster', '--dcb')
await cluster.succeed(
  'messaging',
  'register-node',
  '-h',
  'localhost',
  '-p',
  `${(await cluster.ports('primary')).internal}`,
  '--no-contexts'
)
await cluster.succeed(
  'primary',
  'add-node-to-replication-group',
  '-g',
  'default',
  '-n',
  'messaging',
  '-r',
  'MESSAGING_ONLY'
)
const RULES = ['id.commands=ById*', 'key.commands=ByKey*', 'key.key=request', 'key.on-duplicate=fail']
const setRules = (...settings: string[]) =>
  cluster.succeed(
    'primary',
    'update-context',
    '-c',
    'default',
    '-prop',
    ...settings.map(setting => `idempotency.${setting}`)
  )
await setRules(...RULES)
await until('both nodes have the rules', async () =>
  JSON.stringify(await cluster.contexts('messaging')).includes('ByKey')
)
await cluster.settled('primary')
for (const node of NODES)
  clients.push(await connect({ servers: [cluster.server(node).address], tags: { node }, onError() {} }))
const [near, far] = clients as [Client, Client]

const store = (type: string) => far.events.append([{ type }])
const countOf = async (type: string) => (await collect(near.events.source([{ types: [type] }]))).length
const status = async () => (await cluster.run('primary', 'status')).output

/** Registers a handler for a new command on the messaging-only node, and waits until the other node routes to it. */
async function handle(prefix: string, handler: Handler): Promise<string> {
  const [type, probe] = [unique(prefix), unique('Probe')]
  await far.commands.handle(type, handler)
  await far.commands.handle(probe, () => {})
  await until('the handler is known', () =>
    near.commands.dispatch({ type: probe }).then(Boolean, () => false)
  )
  return type
}

t.test('a retry is not delivered, and gets the first response if its node knows it', async t => {
  const seen: string[] = []
  const type = await handle('ById', async ({ type, id }) => {
    seen.push(id)
    await store(type)
    await store(type)
    return 'result'
  })
  const command = { type, id: 'one', data: 1 }
  const head = await near.events.head()
  const replies = await Promise.all(range(2).map(() => far.commands.dispatch(command)))
  t.strictSame(
    [...replies, await far.commands.dispatch(command)].map(({ data }) => data),
    Array(3).fill('result')
  )
  t.has(await near.commands.dispatch(command), {
    bytes: Buffer.alloc(0),
    metadata: { 'myelin-duplicate-of': `${head}` }
  })
  await t.rejects(near.commands.dispatch({ ...command, data: 2 }), { code: 'AXONIQ-2010' })
  t.strictSame(seen, ['one'])
  t.equal(await countOf(type), 2, 'one attempt may commit twice')
})

t.test('an attempt that a retry has overtaken stores nothing, and succeeds too', async t => {
  const [started, overtaken] = [gate(), gate()]
  let attempts = 0
  const type = await handle('ById', async ({ type }) => {
    if (attempts++ === 0) {
      started.open()
      await overtaken.opened
    }
    await near.events.decide(
      { earlier: { criteria: [{ types: [type] }], initial: 0, evolve: () => 0 } },
      () => [{ type, tags: {} }]
    )
  })
  const slow = near.commands.dispatch({ type, id: 'one' })
  await started.opened
  await far.commands.dispatch({ type, id: 'one' })
  overtaken.open()
  t.ok((await slow).metadata['myelin-duplicate-of'])
  t.strictSame([attempts, await countOf(type)], [2, 1])
})

t.test("a handler's error reaches the caller, and only stored events prevent another attempt", async t => {
  let attempts = 0
  const type = await handle('ById', async ({ type }) => {
    if (++attempts > 1) await store(type)
    throw new Rejection('FAILED', attempts)
  })
  for (const data of [1, 2])
    await t.rejects(near.commands.dispatch({ type, id: 'one' }), { name: 'Rejection', code: 'FAILED', data })
  t.ok((await near.commands.dispatch({ type, id: 'one' })).metadata['myelin-duplicate-of'])
})

t.test('events name an idempotent command without its mark, so that a copy claims no receipt', async t => {
  const type = await handle('ById', ({ type }) => store(type))
  await near.commands.dispatch({ type, id: 'one' })
  const [event] = await collect(near.events.source([{ types: [type] }]))
  t.strictSame(event!.metadata, { causationId: 'one', correlationId: 'one' })
})

t.test('a duplicate that fails has a 4xx status', async t => {
  const command = { type: await handle('ByKey', ({ type }) => store(type)), metadata: { request: 'one' } }
  await near.commands.dispatch(command)
  await t.rejects(far.commands.dispatch(command), { code: 'AXONIQ-4005', statusCode: 409 })
})

t.test('a rule may take the key from the metadata, and make duplicates fail, also over HTTP', async t => {
  const type = await handle('ByKey', ({ type }) => store(type))
  const run = async (node: string, messageIdentifier: string) => {
    const body = JSON.stringify({
      name: type,
      routingKey: 'r',
      messageIdentifier,
      metaData: { request: 'r-1' },
      payload: { type, data: '{}' }
    })
    return (
      await fetch(`${cluster.server(node).url}/v1/commands/run`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json' },
        body
      })
    ).json()
  }
  t.has(await run('primary', 'a'), { errorCode: '', requestIdentifier: 'a' })
  t.has(await run('primary', 'b'), { errorCode: '', requestIdentifier: 'b' })
  t.has(await run('messaging', 'c'), { errorCode: 'AXONIQ-4005', requestIdentifier: 'c' })
  t.equal(await countOf(type), 1)
  await t.rejects(setRules('key.key=traceId'), /different commands share/)
})

t.test('a rule may take the key from the payload', async t => {
  await setRules('field.commands=ByField*', 'field.key=$.payment.reference')
  const type = await handle('ByField', ({ type }) => store(type))
  const pay = (reference?: string, amount = 10) =>
    near.commands.dispatch({ type, data: { amount, payment: { reference } } })
  for (const reference of ['a', 'a', 'b', 'a']) await pay(reference)
  t.equal(await countOf(type), 2)
  await t.rejects(pay('a', 20), { code: 'AXONIQ-2010' })
  for (const _ of range(2)) await pay()
  t.equal(await countOf(type), 4, 'without the field, the message id counts')
})

t.test('a follow-up that copies the metadata of a command does not get its mark', async t => {
  const baggage: unknown[] = []
  const followUp = await handle('Other', ({ metadata }) => void baggage.push(metadata['uberctx-myelin-mark']))
  const type = await handle('ById', async ({ type, metadata }) => {
    baggage.push(metadata['uberctx-myelin-mark'])
    await near.commands.dispatch({ type: followUp, metadata })
    await store(type)
  })
  await near.commands.dispatch({ type, metadata: { 'uber-trace-id': 'a:00b:0:1' } })
  t.match(baggage, [/^b~myelin~/, /^$/])
})

t.test('a key may be binary, as a UUID is in Axon Framework 4', async t => {
  const type = await handle('ByKey', ({ type }) => store(type))
  for (const byte of [0xfe, 0xfe, 0xff])
    await near.commands.dispatch({ type, metadata: { request: Buffer.of(byte) } })
  t.equal(await countOf(type), 2)
})

t.test('an attempt that is interrupted between two transactions is not reported as a success', async t => {
  const type = await handle('ById', async ({ type }) => {
    await store(type)
    throw new OutcomeUnknownError('The second append was cut off', { ids: [], cause: undefined })
  })
  await t.rejects(near.commands.dispatch({ type }), { code: 'AXONIQ-10003' })
})

t.test('the events of other handlers never count for a running command', async t => {
  const other = unique('Other')
  let attempts = 0
  const type = await handle('ById', async ({ type }) => {
    if (attempts++ > 0) return store(type)
    // A stream that is opened here runs its handlers in the asynchronous context of this one.
    await near.commands.handle(other, () => store(other))
    await near.commands.dispatch({ type: other })
    const done = new AbortController()
    await near.events.subscribe(other, () => store(other).then(() => done.abort()), { signal: done.signal })
    throw new Error('try again')
  })
  await t.rejects(far.commands.dispatch({ type, id: 'one' }), /try again/)
  await far.commands.dispatch({ type, id: 'one' })
  t.equal(await countOf(type), 1)
})

t.test('the status reports a command that always lacks its receipt, or its key', async t => {
  t.notMatch(await status(), /does not protect/)
  const cases = [
    [await handle('ById', () => {}), /without\s+storing\s+events/, 'id.commands=ById-none'],
    [await handle('ByKey', ({ type }) => store(type)), /without\s+the\s+metadata/, 'key.commands=']
  ] as const
  for (const [type, cause, fix] of cases) {
    for (const _ of range(3)) await far.commands.dispatch({ type })
    await until('it is reported', async () => cause.test(await status()))
    await setRules(fix)
    await until('it is resolved', async () => !/does not protect/.test(await status()))
  }
  await setRules(...RULES)
})

t.test('keys and commands are refused without a leader, and are still known after its crash', async t => {
  const type = await handle('ById', ({ type }) => store(type))
  const append = () => far.events.append([{ type }], { idempotencyKey: type })
  await near.commands.dispatch({ type, id: 'one' })
  const stored = await append()
  await cluster.kill('primary')
  await t.rejects(far.commands.dispatch({ type, id: 'two' }), { code: 'AXONIQ-4003' })
  await startNode('primary')
  t.strictSame(await append(), { ...stored, isRepeat: true })
  await far.commands.dispatch({ type, id: 'one' })
  t.equal(await countOf(type), 2)
})
