import t, { type Test } from 'tap'
import { z } from 'zod'
import { originOf } from '../../plugins/add-ons/dashboard/origin.js'
import {
  type ClientOptions,
  connect,
  defineEvent,
  defineSubscription,
  type Metadata,
  type Middleware,
  Rejection,
  withCorrelationId
} from '../../src/client/entry.js'
import { Clients } from '../../src/plugin-api.js'
import { probeOf, testServer } from '../support/test-server.js'
import { collect, gate, unique } from './support/helpers.js'

const clients = probeOf(Clients)
const server = await testServer(t, { dcb: true, plugins: [clients.plugin] })

async function open(t: Test, options?: ClientOptions) {
  const client = await connect({ servers: [server.address], ...options })
  t.teardown(() => client.close())
  return client
}

const { commands, queries, events } = server.client
const eventOf = async (type: string) =>
  (await collect(events.stream({ criteria: [{ types: [type] }] }), 1))[0]!

/** Appends an event, and returns the metadata with which it was stored. */
async function note(metadata?: Metadata): Promise<Metadata> {
  const type = unique('Noted')
  await events.append([{ type, tags: { type }, metadata }])
  return (await eventOf(type)).metadata
}
await commands.handle('Note', ({ data }) => note(data as Metadata))
await queries.handle('Echo', ({ metadata }) => metadata)

t.test(
  'whatever a handler sends names its cause and the first message, also with concurrent handlers',
  async t => {
    await commands.handle('Start', async ({ id }) => {
      await events.schedule({ type: `Due-${id}`, tags: { id } }, { after: 0 })
      return [
        await note(),
        (await eventOf(`Due-${id}`)).metadata,
        (await queries.first({ type: 'Echo' })).data,
        (await collect(queries.subscribe({ type: 'Echo' }), 1))[0]!.data,
        (await commands.dispatch({ type: 'Note', id: `${id}-next` })).data
      ]
    })
    const start = async (id: string) =>
      t.strictSame(
        (await commands.dispatch({ type: 'Start', id })).data,
        [id, id, id, id, `${id}-next`].map(causationId => ({ causationId, correlationId: id }))
      )
    await Promise.all(['a', 'b'].map(start))
    t.strictSame(await note(), {})
  }
)

t.test('the chains of both versions of Axon Framework continue', async t => {
  const after = async (metadata: Metadata) =>
    (await commands.dispatch({ type: 'Note', id: 'c', metadata })).data as Record<string, string>
  const expected = { causationId: 'c', correlationId: 'a' }
  t.strictSame(await after({ correlationId: 'a', causationId: 'b' }), expected)
  const metadata = await after({ traceId: 'a', correlationId: 'b' })
  t.strictSame(metadata, { ...expected, traceId: 'a' })
  t.strictSame(await after(metadata), metadata)
  t.has(
    originOf('d', new Map(Object.entries(metadata))),
    { cause: 'c', request: 'a' },
    'the dashboard agrees'
  )
})

t.test('an application can supply the correlation id, and explicit metadata wins', t =>
  withCorrelationId('request', async () => {
    t.strictSame(await note(), { correlationId: 'request' })
    const { data } = await commands.dispatch({ type: 'Note', data: { causationId: 'mine' } })
    t.strictSame(data, { causationId: 'mine', correlationId: 'request' })
  })
)

t.test('what a handler starts does not inherit its cause', async t => {
  const [other, plain] = [await open(t), await open(t, { causation: false })]
  const [returned, handled] = [gate(), gate()]
  const notes: Promise<unknown>[] = []
  await note()
  await commands.handle('Spawn', async () => {
    notes.push(returned.opened.then(() => note()))
    void other.events.subscribe('spawned', () => {
      if (notes.length === 1) notes.push(note())
      handled.open()
    })
    await handled.opened
    await plain.commands.handle('Spawned', () => note())
    return (await commands.dispatch({ type: 'Spawned' })).data
  })
  const { data } = await commands.dispatch({ type: 'Spawn' })
  returned.open()
  t.strictSame([data, ...(await Promise.all(notes))], [{}, {}, {}])
})

t.test("a plugin's client records no cause unless it asks to", async t => {
  const client = clients.service().open({ name: 'quiet', context: 'default', roles: ['USE_CONTEXT'] })
  await client.commands.handle('Quiet', () => note())
  t.strictSame((await commands.dispatch({ type: 'Quiet' })).data, {})
})

t.test('middleware runs in order, adds metadata, and wraps a query until its first result', async t => {
  const log: string[] = []
  const link = (name: string): Middleware => ({
    send: ({ kind }, next) => next({ last: name, [name]: kind }).finally(() => log.push(`${name} sent`)),
    handle: (_handling, next) => next().finally(() => log.push(`${name} handled`))
  })
  const { queries } = await open(t, { middleware: [link('outer'), link('inner')] })
  await queries.handle('Two', async function* ({ metadata }) {
    log.push('handler')
    yield* [metadata, 2]
  })
  const replies = await collect(queries.query(Object.freeze({ type: 'Two' })))
  t.strictSame(
    replies.map(({ data }) => data),
    [{ last: 'inner', outer: 'query', inner: 'query' }, 2]
  )
  t.strictSame(log, ['handler', 'inner handled', 'outer handled', 'inner sent', 'outer sent'])
})

t.test('middleware can reject a message', async t => {
  const client = await open(t, { middleware: [{ handle: () => Promise.reject(new Rejection('FORBIDDEN')) }] })
  await client.commands.handle('Guarded', () => t.fail('the handler ran'))
  await t.rejects(commands.dispatch({ type: 'Guarded' }), { code: 'FORBIDDEN' })
  await t.rejects(open(t, { middleware: [{}] }), TypeError)
})

t.test('added metadata neither hides bad input nor drops the getters of an event', t =>
  withCorrelationId('request', async () => {
    await t.rejects(note(new Map() as never), /events\[0]\.metadata must be an object/)
    class Tagged {
      type = 'Tagged'
      get tags() {
        return { from: 'getter' }
      }
    }
    await events.append([new Tagged()])
    t.equal((await collect(events.source([{ tags: { from: 'getter' } }]))).length, 1)
  })
)

t.test('middleware must call next once', async t => {
  const never = await open(t, { middleware: [{ send: async () => undefined as never }] })
  await t.rejects(never.events.append([{ type: 'Lost' }]), /exactly once/)
  const twice = await open(t, {
    middleware: [{ handle: (_handling, next) => next().then(next) }],
    onError() {}
  })
  let calls = 0
  await twice.commands.handle('Twice', () => ++calls)
  await t.rejects(commands.dispatch({ type: 'Twice' }), /exactly once/)
  t.equal(calls, 1)
})

t.test('middleware that drops the promise of next loses no result and no error', async t => {
  const drop = async (_operation: unknown, next: () => Promise<unknown>) =>
    void next().catch(() => {}) as never
  const careless = await open(t, { middleware: [{ send: drop, handle: drop }] })
  t.equal((await collect(careless.queries.query({ type: 'Echo' }))).length, 1)
  await careless.commands.handle('Dropped', () => Promise.reject(new Rejection('NO')))
  await t.rejects(commands.dispatch({ type: 'Dropped' }), { code: 'NO' })
})

t.test('an unusable correlation id is not passed on', async t => {
  for (const correlationId of ['', 'x'.repeat(1025), true, Buffer.from('id')]) {
    const { data } = await commands.dispatch({ type: 'Note', id: 'c', metadata: { correlationId } })
    t.strictSame(data, { causationId: 'c', correlationId: 'c' })
  }
})

t.test('a retry with another correlation id is still a repeat', async t => {
  const append = () => events.append([{ type: 'Paid' }], { idempotencyKey: 'payment' })
  await withCorrelationId('first', append)
  t.has(await withCorrelationId('second', append), { isRepeat: true })
})

t.test('the id of an event is passed on without a mark, and within a bound', async t => {
  const Caused = defineEvent('Caused', { schema: z.null(), tags: () => ({ is: 'caused' }) })
  const causes: unknown[] = []
  const running = await events.start(
    defineSubscription('causes').on(Caused, async () => void causes.push((await note()).causationId))
  )
  const ids = [`a~myelin~${'m'.repeat(60)}`, `${'x'.repeat(1023)}😀😀`]
  await events.append(ids.map(id => ({ ...Caused(null), id })))
  await running.reached()
  t.strictSame(causes, ['a', `${'x'.repeat(1023)}\ufffd`])
})
