import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import t, { type Test } from 'tap'
import {
  ConnectionError,
  type ConnectOptions,
  connect,
  type QueryRegistration
} from '../../src/client/entry.js'
import { ManualClock } from '../../src/kernel/manual-clock.js'
import { freePorts } from '../support/free-ports.js'
import { until } from '../support/until.js'
import { FaultyProxy } from './support/faulty-proxy.js'
import { collect, failure, gate, range, unique } from './support/helpers.js'
import { CONTEXTS, startServer } from './support/servers.js'

t.test('the connection to a node', async t => {
  const server = await startServer(t)

  async function setUp(t: Test, options: ConnectOptions = {}) {
    const proxy = await FaultyProxy.start(t, server.grpcPort)
    const errors: unknown[] = []
    const common = { context: CONTEXTS.dcb, onError: (error: unknown) => void errors.push(error) }
    const client = await connect({ servers: [proxy.address], ...common, ...options })
    const direct = await connect({ servers: [server.address], ...common })
    t.teardown(() => Promise.all([client.close(), direct.close()]))
    return { proxy, client, direct, errors }
  }

  await t.test('connect skips servers that are down, and names them if all are', async t => {
    const down = (await freePorts(2)).map(port => `127.0.0.1:${port}`)
    await (await connect({ servers: [...down, server.address], random: () => 0 })).close()
    const error = await failure(connect({ servers: down, connectTimeoutMs: 0 }))
    t.ok(error instanceof ConnectionError)
    for (const address of down) t.match(error, { message: new RegExp(`${address} failed: .*ECONNREFUSED`) })
    t.match(await failure(connect({ servers: [server.address], context: 'missing' })), {
      code: 'AXONIQ-1302'
    })
    const signal = AbortSignal.timeout(20)
    t.match(await failure(connect({ servers: down, signal })), { name: 'TimeoutError' })
  })

  await t.test('a server that does not respond does not hold up the search', async t => {
    const silent = createServer(socket => t.teardown(() => void socket.on('error', () => {}).destroy()))
    t.teardown(() => void silent.close())
    await once(silent.listen(0, '127.0.0.1'), 'listening')
    const servers = [`127.0.0.1:${(silent.address() as AddressInfo).port}`, server.address]
    const client = await connect({ servers, random: () => 0, signal: AbortSignal.timeout(4000) })
    t.teardown(() => client.close())
    t.type(await client.events.head(), 'number')
  })

  await t.test('neither a token function nor a handler can make the client wait for good', async t => {
    const clock = new ManualClock()
    const advancing = <T>(byMs: number, operation: Promise<T>) => {
      const timer = setInterval(() => clock.advance(byMs), 1)
      return operation.finally(() => clearInterval(timer))
    }
    const clientId = unique('client')
    let isStuck = false
    const token = () => (isStuck ? new Promise<string>(() => {}) : 'token')
    const { proxy, client, direct } = await setUp(t, {
      clock,
      clientId,
      token,
      retryTimeoutMs: 0,
      heartbeatMs: 3_600_000
    })
    isStuck = true
    t.match(await advancing(1000, failure(client.events.head())), {
      message: /token function took more than/
    })
    const silent = connect({ servers: [proxy.address], clock, token, connectTimeoutMs: 0 })
    t.match(await advancing(1000, failure(silent)), { message: /did not respond within 5000 ms/ })
    isStuck = false
    const [type, started, moved] = [unique('Stuck'), gate(), gate()]
    await client.commands.handle(type, (_, { signal }) => {
      started.open()
      return once(signal, 'abort').then(moved.open)
    })
    const failed = failure(direct.commands.dispatch({ type }))
    await started.opened
    await fetch(`${server.url}/v1/instructions?client=${clientId}&context=${CONTEXTS.dcb}`, {
      method: 'PATCH'
    })
    await advancing(1000, moved.opened)
    t.match(await failed, { name: 'OutcomeUnknownError' })
    await advancing(1000, client.close())
  })

  await t.test('every kind of read continues where its connection broke', async t => {
    const { proxy, client, direct } = await setUp(t)
    const from = await direct.events.head()
    const id = unique('account')
    const data = Buffer.alloc(100_000, 255)
    const { ids } = await direct.events.append(
      range(100).map(sequence => ({ type: 'Noted', data, aggregate: { type: 'Account', id, sequence } }))
    )
    const criteria = [{ tags: { Account: id } }]
    const reads = {
      source: client.events.source(criteria),
      aggregate: client.events.aggregate(id),
      stream: client.events.stream({ from }),
      'stream with criteria': client.events.stream({ criteria })
    }
    for (const [name, events] of Object.entries(reads)) {
      const accepted = proxy.accepted
      const seen: string[] = []
      for await (const event of events) {
        // More than the client buffers is still unread.
        if (seen.push(event.id) === 5) proxy.cutAll()
        if (seen.length === ids.length && name.startsWith('stream')) break
      }
      t.strictSame(seen, ids, name)
      t.ok(proxy.accepted > accepted, 'it needed a new connection')
    }
    t.equal(reads.source.marker, from + 100)
  })

  await t.test('a node that goes silent is left, and the handlers register again', async t => {
    const { proxy, client, direct, errors } = await setUp(t, { heartbeatMs: 100 })
    const type = unique('Ping')
    const streamed = collect(client.events.stream({ from: await direct.events.head() }), 1)
    await client.queries.handle(type, () => 'pong')
    proxy.stallAll()
    const { ids } = await direct.events.append([{ type: 'Noted' }])
    t.equal((await streamed)[0]?.id, ids[0])
    t.match(errors, [{ message: /does not respond to heartbeats/ }])
    await until('the new stream is registered', async () => {
      const signal = AbortSignal.timeout(200)
      return direct.queries.first({ type }, { signal }).then(Boolean, () => false)
    })
  })

  await t.test('many waiting calls share their attempts to reconnect', async t => {
    const { proxy, client } = await setUp(t, { retryTimeoutMs: 300 })
    proxy.isRefusing = true
    proxy.cutAll()
    const startedMs = performance.now()
    const errors = await Promise.all(range(200).map(() => failure(client.events.head())))
    t.ok(errors.every(error => error instanceof ConnectionError))
    t.ok(proxy.accepted <= 4 + (performance.now() - startedMs) / 100, `${proxy.accepted} connections`)
    t.ok((await failure(client.events.append([{ type: 'Unsent' }]))) instanceof ConnectionError)
    t.ok((await failure(client.commands.dispatch({ type: 'Unsent' }))) instanceof ConnectionError)
  })

  await t.test('a reconnect request disturbs no work in progress', async t => {
    const clientId = unique('client')
    const { proxy, client, direct, errors } = await setUp(t, { clientId })
    const type = unique('Slow')
    const slow = gate()
    let started = 0
    const work = async () => {
      started++
      await slow.opened
      return 'done'
    }
    await client.commands.handle(type, work)
    await client.queries.handle(type, work)
    const handled: unknown[] = []
    const from = await direct.events.head()
    const streamed = collect(client.events.stream({ from }), 2)
    void client.events.subscribe(
      type,
      events => work().then(() => handled.push(...events.map(({ data }) => data))),
      { from }
    )
    await direct.events.append([{ type: 'Noted', data: 1 }])
    const replies = Promise.all([client.commands.dispatch({ type }), direct.queries.first({ type })])
    await until('all three handlers are running', () => started === 3)
    const url = `${server.url}/v1/instructions?client=${clientId}&context=${CONTEXTS.dcb}`
    t.ok((await fetch(url, { method: 'PATCH' })).ok)
    await until('the client has a new connection', () => proxy.accepted === 2)
    slow.open()
    t.match(await replies, [{ data: 'done' }, { data: 'done' }])
    await direct.events.append([{ type: 'Noted', data: 2 }])
    t.match(await streamed, [{ data: 1 }, { data: 2 }])
    await until('the subscription continues', () => handled.includes(2))
    t.strictSame(handled, [1, 2])
    t.equal((await direct.commands.dispatch({ type })).data, 'done')
    t.strictSame(errors, [])
  })

  for (const [behaviour, padding, isComplete] of [
    ['misses no update', '', true],
    ['starts over if too much is emitted', 'x'.repeat(1024 * 1024), false]
  ] as const) {
    await t.test(`a subscription query ${behaviour} while its handler moves`, async t => {
      const clientId = unique('mover')
      const reconnecting = gate()
      let isMoving = false
      // Every call asks for the token, so the handler cannot register again before the gate opens.
      const token = async () => {
        isMoving = registration !== undefined
        if (isMoving) await reconnecting.opened
        return 'token'
      }
      let registration: QueryRegistration | undefined
      const { client, direct } = await setUp(t, { clientId, token })
      const type = unique('Count')
      let count = 0
      registration = await client.queries.handle(type, () => ({ count }))
      const emit = () => registration.emit({ count: ++count, padding })
      const seen: number[] = []
      for await (const { data } of direct.queries.subscribe({ type })) {
        seen.push((data as { count: number }).count)
        if (seen.at(-1) === 41) break
        if (count === 0) await emit()
        else if (count === 1) {
          const url = `${server.url}/v1/instructions?client=${clientId}&context=${CONTEXTS.dcb}`
          await fetch(url, { method: 'PATCH' })
          await until('the handler has left its stream', () => isMoving)
          while (count < 41) await emit()
          reconnecting.open()
        }
      }
      t.strictSame(seen, isComplete ? range(42) : [0, 1, 41])
    })
  }

  for (const lost of ['handler', 'subscriber']) {
    await t.test(
      `a subscription query starts over if updates were lost with the ${lost}'s connection`,
      async t => {
        const { proxy, client, direct } = await setUp(t)
        const [handler, subscriber] = lost === 'handler' ? [client, direct] : [direct, client]
        const type = unique('Count')
        let count = 0
        const registration = await handler.queries.handle(type, () => count)
        const seen: unknown[] = []
        for await (const { data, isInitial } of subscriber.queries.subscribe({ type })) {
          if (seen.push([data, isInitial]) === 3) break
          if (seen.length === 1) proxy.cutAll()
          await registration.emit(++count)
        }
        t.strictSame(seen, [
          [0, true],
          [1, true],
          [2, false]
        ])
      }
    )
  }
})
