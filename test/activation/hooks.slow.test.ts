import assert from 'node:assert/strict'
import t from 'tap'
import type { Hooks } from '../../src/plugin-api.js'
import { collect, gate, range } from '../client/support/helpers.js'
import { allSettled } from '../support/cluster-processes.js'
import { testServer } from '../support/test-server.js'
import { until } from '../support/until.js'
import { intercepting, rewrite } from './fixtures.js'

/** The hooks of the current test. */
let hooks: Hooks = {}
const HOOK_NAMES = [
  'append',
  'beforeCommit',
  'afterCommit',
  'read',
  'command',
  'commandResponse',
  'query',
  'queryResponse'
] as const
const delegating = Object.fromEntries(
  HOOK_NAMES.map(name => [name, (subject: never, request: never) => hooks[name]?.(subject, request)])
)

const server = await testServer(t, {
  plugins: [intercepting('tested', delegating)],
  dcb: true,
  properties: { 'myelin.interceptor.timeout': '1s' }
})
const { events, commands, queries } = server.client
const append = (type: string, client = server.client) =>
  client.events.append([{ type, tags: { type }, data: 'plain' }])
const stored = async (type: string) =>
  (await collect(events.source([{ tags: { type } }]))).map(({ data }) => data)
await server.run('register-context', '-c', 'other', '-g', 'default', '--dcb')
await allSettled(server.url)

t.afterEach(() => {
  hooks = {}
})

t.test('a stream that is already open is intercepted from the activation on', async t => {
  const stream = events.stream()[Symbol.asyncIterator]()
  await append('Early')
  t.equal((await stream.next()).value.data, 'plain')
  hooks = { read: ([event]) => rewrite(event!, 'plain', 'masked') }
  await server.activate('tested')
  await append('Early')
  t.equal((await stream.next()).value.data, 'masked')
  await stream.return?.()
})

t.test("a read hook sees the reader's rights, and a slow one keeps the order of a long stream", async t => {
  await events.append(
    range(3000).map(i => ({ type: 'Long', tags: { type: 'Long' }, data: `${i} plain ${'x'.repeat(500)}` }))
  )
  let batches = 0
  hooks = {
    async read(events, { rights, context }) {
      batches++
      await fetch(`${server.url}/actuator/health`)
      if (!rights.may(context, 'APPEND_EVENT')) for (const event of events) rewrite(event, 'plain', 'masked')
    }
  }
  const read = await collect(
    server.open({ roles: ['READ_EVENTS'] }).events.source([{ tags: { type: 'Long' } }])
  )
  assert.deepEqual(
    read.map(({ data }) => String(data).split(' x')[0]),
    range(3000).map(i => `${i} masked`)
  )
  t.ok(batches > 1 && batches < 300, `${batches} batches`)
  t.match((await stored('Long'))[0], /plain/)
})

t.test(
  'a hook that throws or hangs fails only its own context, stores nothing, and is named in the status',
  async t => {
    hooks = { append: () => JSON.parse('{'), read: () => new Promise(() => {}) }
    await t.rejects(append('Broken'), { code: 'AXONIQ-6100', message: /interceptor tested failed/ })
    const reading = stored('Early')
    await t.resolves(append('Broken', server.open({ context: 'other' })))
    await t.rejects(reading, { code: 'AXONIQ-6100', message: /did not finish within 1000 ms/ })
    hooks = {}
    t.same(await stored('Broken'), [])
    const status = () => server.run('status').catch((error: Error) => error.message)
    await until('the status names the plugin', async () =>
      /interceptor tested is failing in context default/.test(await status())
    )
  }
)

t.test('a failure after the commit is reported, and the events are stored exactly once', async t => {
  hooks = { afterCommit: () => Promise.reject(new Error('too late')) }
  const criteria = [{ tags: { type: 'Late' } }]
  const decide = () => [{ type: 'Late', tags: { type: 'Late' }, data: 'plain' }]
  await t.rejects(events.decide({ late: { criteria, initial: 0, evolve: () => 0 } }, decide), {
    code: 'AXONIQ-6101'
  })
  t.same(await stored('Late'), ['plain'])
})

t.test('a command and its response share one scope, and a failure runs the compensations', async t => {
  const undone: string[] = []
  hooks = {
    async command(command, { state, onFailure }) {
      state.set('name', command.head.name)
      onFailure(() => undone.push(command.head.name))
      if (command.head.name === 'Refused') command.refuse('not here')
      rewrite(command, 'sent', 'received')
    },
    async commandResponse(response, { state }) {
      if (state.get('name') === 'Unanswerable') throw new Error('a bug')
      response.setMetaData('for', String(state.get('name')))
    }
  }
  await commands.handle('Echo', ({ data }) => data)
  await commands.handle('Unanswerable', () => 'secret')
  t.match(await commands.dispatch({ type: 'Echo', data: 'sent' }), {
    data: 'received',
    metadata: { for: 'Echo' }
  })
  await t.rejects(commands.dispatch({ type: 'Refused' }), { code: 'AXONIQ-4004', message: /not here/ })
  await t.rejects(commands.dispatch({ type: 'Unhandled' }), { code: 'AXONIQ-4000' })
  await t.rejects(commands.dispatch({ type: 'Unanswerable' }), { code: 'AXONIQ-6100' })
  t.same(undone, ['Refused', 'Unhandled', 'Unanswerable'])
})

t.test(
  'commands reach their handler in the order in which they were sent, whichever hook finishes first',
  async t => {
    const handled: unknown[] = []
    const { opened, open } = gate()
    let seen = 0
    hooks = { command: () => (++seen === 1 ? opened : seen === 20 && open()) }
    await commands.handle('Ordered', ({ data }) => void handled.push(data))
    await Promise.all(
      range(20).map(data => commands.dispatch({ type: 'Ordered', data }, { routingKey: 'same' }))
    )
    t.same(handled, range(20))
  }
)

t.test('every result of a query, and every update of a subscription query, is intercepted', async t => {
  hooks = {
    query: async query => rewrite(query, 'sent', query.kind),
    queryResponse: async response => rewrite(response, 'plain', response.kind)
  }
  await queries.handle('Many', async function* ({ data }) {
    for (const i of range(50)) yield `${data} ${i} plain`
  })
  const results = await collect(queries.query({ type: 'Many', data: 'sent' }, { streaming: true }))
  t.same(
    results.map(({ data }) => data),
    range(50).map(i => `query ${i} response`)
  )

  const watch = await queries.handle('Watch', ({ data }) => `${data} plain`)
  const updates = queries.subscribe({ type: 'Watch', data: 'sent' })[Symbol.asyncIterator]()
  t.equal((await updates.next()).value.data, 'subscription initialResult')
  await watch.emit('plain')
  t.equal((await updates.next()).value.data, 'update')
  await updates.return?.()

  hooks = { queryResponse: () => JSON.parse('{') }
  await t.rejects(queries.first({ type: 'Watch' }), { code: 'AXONIQ-6100' })
  await t.rejects(collect(queries.subscribe({ type: 'Watch' })), { code: 'AXONIQ-6100' })
  hooks = { query: query => query.refuse('no') }
  await t.rejects(queries.first({ type: 'Watch' }), { code: 'AXONIQ-5004' })
  await t.rejects(collect(queries.subscribe({ type: 'Watch' })), { code: 'AXONIQ-5005' })
})

t.test('an append whose hook outlasts a change of the plugins is intercepted again', async t => {
  const { opened, open } = gate()
  let isRunning = false
  hooks = {
    append([event]) {
      isRunning = true
      rewrite(event!, 'plain', 'stale')
      return opened
    }
  }
  const appended = append('Racing')
  await until('the hook is running', async () => isRunning)
  await server.run('pause-plugin', '-p', 'tested')
  open()
  await appended
  t.same(await stored('Racing'), ['plain'])
})
