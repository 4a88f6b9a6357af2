import t from 'tap'
import { MIB, smallAdmission } from '../../support/admission.js'
import { eventually, QueryTestServer, type RealCaller, status } from './query-fixtures.js'

t.test('a query completes over gRPC', async t => {
  const world = await new QueryTestServer().start(t)
  const handler = await world.handler().registered()
  handler.autoRespond('found')
  const caller = await world.ask().ended()
  t.same(caller.results, ['found'])
  t.equal(caller.status, undefined)
})

t.test('without a handler there is one response with AXONIQ-5000, and the call succeeds', async t => {
  const world = await new QueryTestServer().start(t)
  const caller = await world.ask().ended()
  t.same(caller.results, ['AXONIQ-5000'])
  t.equal(caller.status, undefined)
})

t.test('handler instructions are acknowledged', async t => {
  const world = await new QueryTestServer().start(t)
  const handler = world.handler()

  t.test('acks come in the order of the instructions, and only for those with an id', async t => {
    const value = { messageId: '', query: 'q', resultName: '', componentName: 'c', clientId: 'handler' }
    for (let n = 0; n < 50; n++) {
      handler.send({ $case: n % 2 === 0 ? 'subscribe' : 'unsubscribe', value }, `i${n}`)
      handler.send({ $case: 'flowControl', value: { clientId: 'handler', permits: 1 } })
    }
    await eventually('all acks', () => handler.acks.length === 51)
    t.same(handler.acks, ['registered', ...Array.from({ length: 50 }, (_, n) => `i${n}`)])
  })

  t.test('an unknown instruction is rejected with AXONIQ-1002, and the stream stays open', async t => {
    handler.send(undefined, 'what?')
    handler.send(undefined)
    handler.send({ $case: 'flowControl', value: { clientId: 'handler', permits: 1 } }, 'still there')
    await eventually('both acks', () => handler.acks.at(-1) === 'still there')
    const acks = handler.received.flatMap(request => (request.$case === 'ack' ? [request.value] : []))
    t.match(acks.at(-2), {
      instructionId: 'what?',
      success: false,
      error: { errorCode: 'AXONIQ-1002', location: 'node-1' }
    })
    t.match(acks.at(-1), { success: true })
  })

  t.test('a malformed message does not end the stream', async t => {
    handler.call.write(Buffer.of(0x0a, 0x7f))
    handler.send({ $case: 'flowControl', value: { clientId: 'handler', permits: 1 } }, 'alive')
    await eventually('the ack', () => handler.acks.at(-1) === 'alive')
    t.notOk(handler.isEnded)
  })

  t.test('after the ack of a registration, the next query reaches the handler', async t => {
    for (let n = 0; n < 20; n++) {
      const young = await world.handler({ query: `fresh-${n}` }).registered()
      young.autoRespond()
      t.same((await world.ask({ query: `fresh-${n}` }, young.client).ended()).results, ['answer'])
      young.call.end()
    }
  })
})

t.test("when one of two components fails, the caller still receives the other's response", async t => {
  const world = await new QueryTestServer().start(t)
  const fine = await world.handler({ component: 'a', clientId: 'a' }).registered()
  const broken = await world.handler({ component: 'b', clientId: 'b' }).registered()
  fine.autoRespond('fine')
  broken.onInbound = request => {
    if (request.$case !== 'query') return
    broken.fail(request.value.messageIdentifier)
    broken.complete(request.value.messageIdentifier)
  }
  for (let n = 0; n < 20; n++) {
    const { results } = await world.ask({ streaming: n % 2 === 0 }, fine.client).ended()
    t.ok(results.includes('fine'))
    t.equal(results.filter(result => result === 'fine').length, 1)
  }
})

t.test("a caller's cancellation reaches the handler, or removes the query from its queue", async t => {
  const world = await new QueryTestServer().start(t)
  const handler = await world.handler({ permits: 0 }).registered()
  const queued = world.ask({ id: 'queued' })
  await eventually('the query waits', () => world.queries.inProgress === 1)
  queued.call.cancel()
  await eventually('the query is gone', () => world.queries.inProgress === 0)
  handler.send({ $case: 'flowControl', value: { clientId: 'handler', permits: 10 } })
  const delivered = world.ask({ id: 'delivered' })
  await eventually('the delivery', () => handler.queryIds.length === 1)
  t.same(handler.queryIds, ['delivered'])
  delivered.call.cancel()
  await eventually('the cancellation', () => handler.count('queryCancel') === 1)
  t.equal(world.queries.inProgress, 0)
})

t.test("a caller's queries are cancelled when its connection breaks", async t => {
  const world = await new QueryTestServer().start(t)
  const handler = await world.handler().registered()
  const { client, cut } = await world.breakable(t)
  for (let n = 0; n < 10; n++) world.ask({}, client)
  await eventually('all are delivered', () => handler.queryIds.length === 10)
  cut()
  await eventually('all are cancelled', () => handler.count('queryCancel') === 10)
})

t.test('when a handler is lost mid-stream, the caller gets its responses and AXONIQ-4001', async t => {
  const world = await new QueryTestServer().start(t)
  const { client, cut } = await world.breakable(t)
  const handler = await world.handler({ client }).registered()
  const caller = world.ask({ streaming: true })
  await eventually('the delivery', () => handler.queryIds.length === 1)
  handler.respond(handler.queryIds[0]!, 'first')
  await eventually('the first response', () => caller.results.length === 1)
  cut()
  await caller.ended()
  t.same(caller.results, ['first', 'AXONIQ-4001'])
  t.same((await world.ask().ended()).results, ['AXONIQ-5000'], 'its registration is removed')
})

t.test('ten queries in flight survive the graceful reconnect of their handler', async t => {
  const world = await new QueryTestServer().start(t)
  const old = await world.handler().registered()
  const callers: RealCaller[] = []
  for (let n = 0; n < 10; n++) callers.push(world.ask({}, old.client))
  await eventually('all are delivered', () => old.queryIds.length === 10)
  const value = { messageId: '', query: 'find', resultName: '', componentName: '', clientId: 'handler' }
  old.send({ $case: 'unsubscribe', value }, 'gone')
  await eventually('the ack', () => old.acks.includes('gone'))
  const young = await world.handler().registered()
  young.autoRespond('young')
  t.same((await world.ask().ended()).results, ['young'])
  for (const id of old.queryIds) {
    old.respond(id)
    old.complete(id)
  }
  old.call.end()
  for (const caller of callers) t.same((await caller.ended()).results, ['answer'])
  await eventually('the server ends the old stream', () => old.isEnded)
})

t.test('a slow caller slows down a streaming handler, and no response is lost', async t => {
  const world = await new QueryTestServer().start(t)
  const handler = await world.handler().registered()
  const responses = 400
  const data = 'x'.repeat(64 * 1024)
  let granted = 0
  let sent = 0
  handler.onInbound = request => {
    if (request.$case !== 'queryFlowControl') return
    granted += request.value.permits
    const id = request.value.queryReference!.requestId
    for (; sent < granted && sent < responses; sent++) handler.respond(id, data)
    if (sent === responses) handler.complete(id)
  }
  const caller = world.ask({ streaming: true })
  caller.call.pause()
  await eventually('the handler gets its first permits', () => sent >= 32)
  await new Promise(resolve => setTimeout(resolve, 200))
  t.ok(sent < 100, `${sent} responses were requested for a caller that is not reading`)
  caller.call.resume()
  await eventually('all responses', () => caller.isEnded, 20_000)
  t.equal(caller.results.length, responses)
  t.ok(caller.results.every(result => result.length === data.length))
})

t.test('a query is cancelled when its caller reads nothing and the handler does not stop', async t => {
  const world = await new QueryTestServer({}, smallAdmission(2 * MIB)).start(t)
  const handler = await world.handler().registered()
  const caller = world.ask()
  caller.call.pause()
  await eventually('the delivery', () => handler.queryIds.length === 1)
  const data = 'x'.repeat(64 * 1024)
  for (let n = 0; n < 200; n++) handler.respond(handler.queryIds[0]!, data)
  await eventually('the cancellation', () => handler.count('queryCancel') === 1)
  t.equal(world.queries.inProgress, 0)
  caller.call.resume()
  await caller.ended()
  t.equal(caller.status?.code, status.RESOURCE_EXHAUSTED)
})

t.test('subscription queries deliver updates until they end', async t => {
  t.test('a subscriber receives all updates in order, even from a handler that registers late', async t => {
    const world = await new QueryTestServer().start(t)
    const handler = await world.handler({ permits: 0 }).registered()
    const subscriber = world.subscribe('s1', 1000)
    await eventually('the subscription', () => handler.count('subscriptionQueryRequest') === 1)
    for (let n = 0; n < 500; n++) handler.update('s1', `${n}`)
    await eventually('all updates', () => subscriber.updates.length === 500)
    t.same(
      subscriber.updates,
      Array.from({ length: 500 }, (_, n) => `${n}`)
    )
    const late = await world.handler({ clientId: 'late' }).registered()
    await eventually('the replay', () => late.count('subscriptionQueryRequest') === 1)
    late.update('s1', 'late')
    await eventually('the update', () => subscriber.updates.at(-1) === 'late')
    subscriber.unsubscribe()
    await subscriber.ended()
    t.equal(subscriber.status, undefined)
    await eventually('unsubscribe', () => handler.count('subscriptionQueryRequest') === 2)
    t.equal(world.queries.subscriptions.active, 0)
  })

  t.test('without a handler a subscription ends with CANCELLED and the trailer AXONIQ-5000', async t => {
    const world = await new QueryTestServer().start(t)
    const subscriber = await world.subscribe('s1', 10).ended()
    t.equal(subscriber.status?.code, status.CANCELLED)
    t.same(subscriber.status?.metadata.get('axoniq-errorcode'), ['AXONIQ-5000'])
    t.equal(subscriber.status?.details, 'AXONIQ-5000', "as the Java connector's tests expect")
  })

  t.test('a subscription ends with CANCELLED when its permits are used up', async t => {
    const world = await new QueryTestServer().start(t)
    const handler = await world.handler().registered()
    const subscriber = world.subscribe('s1', 5)
    await eventually('the subscription', () => handler.count('subscriptionQueryRequest') === 1)
    for (let n = 0; n < 6; n++) handler.update('s1', `${n}`)
    await subscriber.ended()
    t.same(subscriber.updates, ['0', '1', '2', '3', '4'])
    t.equal(subscriber.status?.code, status.CANCELLED)
    t.same(subscriber.status?.metadata.get('axoniq-errorcode'), ['AXONIQ-0001'])
  })

  t.test('a subscription ends when the subscriber breaks its connection', async t => {
    const world = await new QueryTestServer().start(t)
    const handler = await world.handler().registered()
    const { client, cut } = await world.breakable(t)
    world.subscribe('s1', 5, client)
    await eventually('the subscription', () => handler.count('subscriptionQueryRequest') === 1)
    cut()
    await eventually('unsubscribe', () => handler.count('subscriptionQueryRequest') === 2)
  })

  t.test('a thousand subscriptions in a row get the updates of three handlers', async t => {
    const world = await new QueryTestServer().start(t)
    const first = world.connect()
    const handlers = [
      world.handler({ client: first, clientId: 'one', permits: 16 }),
      world.handler({ client: first, clientId: 'one', permits: 16 }),
      world.handler({ clientId: 'two', permits: 16 })
    ]
    for (const handler of handlers) {
      await handler.registered()
      handler.onInbound = request => {
        if (request.$case !== 'subscriptionQueryRequest' || request.value.request?.$case !== 'subscribe')
          return
        handler.update(request.value.request.value.subscriptionIdentifier, 'hello')
      }
    }
    const client = world.connect()
    for (let n = 0; n < 1000; n++) {
      const subscriber = world.subscribe(`s${n}`, 100, client)
      await eventually(`updates of s${n}`, () => subscriber.updates.length === 3)
      subscriber.unsubscribe()
      await subscriber.ended()
    }
    await eventually('all are unsubscribed', () =>
      handlers.every(handler => handler.count('subscriptionQueryRequest') === 2000)
    )
    t.match(world.queries.subscriptions, { total: 1000, active: 0, updates: 3000 })
  })
})
