import t from 'tap'
import { unlimitedReservation } from '../../../src/kernel/index.js'
import { readerKey } from '../../../src/messaging/index.js'
import { QueryResponse } from '../../../src/wire/generated/query.js'
import { decodeMessage } from '../../../src/wire/index.js'
import { smallAdmission, testOwner } from '../../support/admission.js'
import { Caller, queryRequest, Subscriber } from '../query/fixtures.js'
import { at, dcbStream, ProgressCluster } from './fixtures.js'

const position = (value: string) =>
  ({ metaData: { 'myelin-position': { data: { $case: 'textValue', value } } } }) as const

function setUp(info = at(9, 5)) {
  const cluster = new ProgressCluster({})
  return { cluster, processor: cluster.processor('one', info), handler: cluster.handler('one') }
}

t.test('every kind of query waits for all segments, but not for later events', async t => {
  const { cluster, processor, handler } = setUp()
  cluster.query({ id: 'plain' })
  cluster.query({ id: 'streaming', streaming: true })
  const subscriber = new Subscriber(cluster.get('a').queries)
  subscriber.subscribe('s', { numberOfPermits: 9 })
  subscriber.requestInitialResult('s')
  await cluster.pass()
  processor.info = at(9, 8)
  await cluster.pass()
  t.same(handler.calls, ['subscribe s'])
  cluster.events.push('Wanted')
  processor.info = at(9, 9)
  await cluster.pass()
  t.same(handler.calls.sort(), ['getInitialResult s', 'query plain', 'query streaming', 'subscribe s'])
  subscriber.requestInitialResult('s')
  t.match(
    await cluster.failure(),
    /5000 ms: event processor p has not passed event 10, so it is 1 event behind/
  )
  t.same(subscriber.results, ['initial AXONIQ-5006'])
})

t.test('a report from before the query does not release it', async t => {
  const { cluster, processor, handler } = setUp(at(9))
  processor.info = at(2)
  t.match(await cluster.failure(), /7 events behind/, 'after a reset')
  processor.info = at(9)
  await cluster.pass(5000)
  processor.isHung = true
  t.match(await cluster.failure(), /one does not report/)
  t.same(handler.calls, [])
})

t.test('a query never shares a poll that has read the head already', async t => {
  for (let steps = 0; steps < 20; steps++) {
    const { cluster, handler } = setUp(at(9))
    cluster.query()
    for (let i = 0; i < steps; i++) await new Promise(setImmediate).then(() => cluster.network.step())
    cluster.events.push('Wanted')
    cluster.query({ id: 'late' })
    await cluster.pass()
    t.notOk(handler.calls.includes('query late'))
  }
})

t.test('positions that prove nothing release nothing', async t => {
  const halfAndItsQuarters = [
    ...at(9, undefined).segmentStatus,
    ...at(9, undefined, 9, undefined).segmentStatus
  ]
  const cases = [
    [at(9, undefined), /unclaimed/],
    [{ segmentStatus: halfAndItsQuarters }, /unclaimed/],
    [{ ...at(), running: false }, /paused/],
    [at(50), /beyond the last event/],
    [{ ...at(9), processorName: 'other' }, /no application reports a streaming event processor p/]
  ] as const
  for (const [info, message] of cases) t.match(await setUp(info).cluster.failure(), message)
})

t.test('the report of a restricted client does not count, even if it is the only one', async t => {
  const cluster = new ProgressCluster({})
  cluster.handler('one')
  cluster.processor('one', at(9), { isRestricted: true })
  t.match(await cluster.failure(), /USE_CONTEXT/)
})

t.test("in a DCB context, only the client's own classic stream makes its position a token", async t => {
  const cluster = new ProgressCluster({})
  cluster.isDcb = true
  cluster.processor('one', at(9), { caller: 'shop' })
  const handler = cluster.handler('one', 'answers', 'shop')
  for (const caller of ['forger', 'shop']) {
    cluster.streams = [{ context: 'default', reader: readerKey({ caller, clientId: 'one' }), position: 10 }]
    await cluster.failure({ id: caller })
  }
  cluster.streams.push(dcbStream('one', 10))
  await cluster.failure({ id: 'both APIs' })
  t.same(handler.calls, ['query shop'])
})

t.test('the event names of a rule count only for the instances that read exactly those', async t => {
  for (const oldPeer of ['old', 'a messaging-only node']) {
    const cluster = new ProgressCluster({ processor: 'p*', events: 'Wanted' })
    cluster.isDcb = true
    cluster.processor('old', at(10))
    cluster.processor('new', { ...at(10), processorName: 'p2' })
    const handlers = [cluster.handler('old'), cluster.handler('new')]
    cluster.streams = [dcbStream(oldPeer, 10), dcbStream('new', cluster.events.push('Added'), 'Wanted,Added')]
    for (let i = 0; i < 20; i++) cluster.query()
    await cluster.pass()
    t.same(
      handlers.map(({ queries }) => queries.length),
      [20, 0]
    )
  }
})

t.test('a report of token 0 does not prove that the first event was handled', async t => {
  const { cluster } = setUp(at(0))
  cluster.events.length = 1
  t.match(await cluster.failure(), /Append a second event/)
})

t.test('an instance is judged by its own token store, also when a query is rerouted', async t => {
  const { cluster, handler } = setUp(at(9))
  cluster.processor('rebuilding', { ...at(3), tokenStoreIdentifier: 'memory' })
  const others = [cluster.handler('rebuilding'), cluster.handler('unreported')]
  for (let i = 0; i < 20; i++) cluster.query()
  await cluster.pass()
  t.equal(handler.queries.length, 20)
  const query = cluster.get('a').queries.query('default', queryRequest(), new Caller())!
  await cluster.pass()
  const [remote] = query.eligible!
  cluster.get('a').queries.context('default').routes.remove('find', remote!)
  query.returned(remote!)
  await cluster.pass()
  t.same(
    others.flatMap(({ calls }) => calls),
    []
  )
  t.equal(cluster.get('a').waits.counts.get('default'), 1, 'it waits again')
})

t.test('an application without the processor waits for all its copies, and for every node', async t => {
  const { cluster, handler } = setUp(at(9))
  const reader = cluster.handler('reader', 'readers')
  const second = cluster.processor('two', { ...at(3), tokenStoreIdentifier: 'memory' })
  t.match(await cluster.failure(), /6 events behind/)
  second.info = { ...second.info, ...at(9) }
  await cluster.failure({ id: 'both' })
  t.same([handler.calls, reader.calls], [['query both'], ['query both']])
  cluster.leader = 'a'
  cluster.network.serve('c', [])
  t.match(await cluster.failure(), /c, whose clients may run event processor p, does not respond/)
})

t.test('an instance that has not reported yet is not judged by the progress of another', async t => {
  for (const [processor, component] of [
    ['p', 'answers'],
    ['p*', 'renamed']
  ] as const) {
    const cluster = new ProgressCluster({ processor })
    cluster.processor('old', at(9))
    cluster.handler('new', component)
    t.match(await cluster.failure(), /the handler new does not run event processor p/)
  }
})

t.test("another application's report under the handler's client id does not count for it", async t => {
  const cluster = new ProgressCluster({})
  cluster.processor('one', at(9), { caller: 'shop' })
  cluster.processor('one', { ...at(0), tokenStoreIdentifier: 'other' }, { caller: 'billing' })
  const handler = cluster.handler('one', 'answers', 'shop')
  await cluster.failure({ id: 'q' })
  t.same(handler.calls, ['query q'])
})

t.test('all rules that name a query apply', async t => {
  const { cluster } = setUp(at(9))
  cluster.setRule('second', { queries: 'f*', processor: 'q' })
  cluster.processor('one', { ...at(7), processorName: 'q' })
  t.match(await cluster.failure(), /processor q .* 2 events behind/)
})

t.test('a query waits for the next leader', async t => {
  const { cluster, handler } = setUp(at(9))
  cluster.leader = undefined
  t.match(await cluster.failure(), /progress of event processor p is unknown.*no leader/)
  cluster.query({ id: 'q' })
  await cluster.pass()
  cluster.leader = 'b'
  await cluster.pass()
  t.same(handler.calls, ['query q'])
})

t.test("the time that a rule holds a query is not taken from its time in the handler's queue", async t => {
  const { cluster, processor, handler } = setUp()
  cluster.setRule('r', { timeout: '60s' })
  cluster.query({ id: 'q' })
  await cluster.pass(30_000)
  processor.info = at(9, 9)
  await cluster.pass(1000)
  t.same(handler.calls, ['query q'])
})

t.test('a position replaces the head', async t => {
  const { cluster, handler } = setUp(at(5))
  for (const id of ['6', '7']) await cluster.failure({ id, ...position(id) })
  t.same(handler.calls, ['query 6'])
  t.match(await cluster.failure(position('-1')), /not an integer/)
  cluster.properties = {}
  t.match(await cluster.failure(position('1')), /no consistency rule/)
})

t.test('waits share their polls, are charged to their caller, and release their memory', async t => {
  const { cluster, processor } = setUp()
  const { memory } = smallAdmission()
  const send = (owner: string) =>
    cluster.query({}, Object.assign(new Caller(), { memory: memory.reserve(testOwner(owner)) }))
  const callers = Array.from({ length: 300 }, () => send('greedy'))
  t.same([callers[0]!.results, callers.at(-1)!.results, send('modest').results], [[], ['AXONIQ-1900'], []])
  await cluster.settle()
  t.equal(processor.requests, 1)
  cluster.get('a').closeContext('default')
  await cluster.pass()
  t.same([memory.used, cluster.get('a').waits.counts.size], [0, 0])
})

t.test('a context has a limited number of explicit waits', async t => {
  const { cluster, processor } = setUp()
  const options = {
    context: 'default',
    timeoutMs: 1000,
    memory: unlimitedReservation(),
    signal: new AbortController().signal
  }
  const wait = () =>
    cluster.get('a').waits.until({ consumer: { kind: 'processor', name: 'p' }, events: [] }, options)
  const waits = Array.from({ length: 32 }, wait)
  await t.rejects(wait(), { code: 'AXONIQ-1900' })
  processor.info = at(9, 9)
  t.same(await cluster.finish(Promise.all(waits)), Array(32).fill(10))
  t.equal(await cluster.finish(wait()), 10)
})

t.test('an abandoned wait ends although the context has no leader', async t => {
  const { cluster } = setUp()
  cluster.leader = undefined
  const { waits } = cluster.get('a')
  const controller = new AbortController()
  const options = {
    context: 'default',
    timeoutMs: 60_000,
    memory: unlimitedReservation(),
    signal: controller.signal
  }
  const wait = waits.until({ consumer: { kind: 'processor', name: 'p' }, events: [] }, options)
  const rejected = t.rejects(wait, { code: 'AXONIQ-1400' })
  controller.abort()
  await cluster.pass(60_000)
  await rejected
})

t.test('a rule may have a query answered after its timeout, and each response then says why', async t => {
  const cluster = new ProgressCluster({ 'on-timeout': 'stale' })
  const processor = cluster.processor('one', at(5))
  cluster.processor('rebuilding', { ...at(1), tokenStoreIdentifier: 'memory' })
  const [handler, other] = [cluster.handler('one'), cluster.handler('rebuilding')]
  const subscriber = new Subscriber(cluster.get('a').queries)
  subscriber.subscribe('s', { numberOfPermits: 9 })
  subscriber.requestInitialResult('s')
  const callers = Array.from({ length: 10 }, (_, i) => cluster.query({ id: `q${i}` }))
  await cluster.pass(4000)
  t.same(handler.queries, [])
  await cluster.pass(1000)
  t.same([handler.queries.length, other.queries.length], [10, 0], 'by the instance that is least behind')
  processor.info = at(9)
  const current = cluster.query({ id: 'current' })
  await cluster.pass()
  for (const id of ['q0', 'current']) handler.respond(id)
  handler.fail('q1')
  handler.complete('q1')
  handler.send('s', { $case: 'initialResult', value: decodeMessage(QueryResponse, Buffer.alloc(0)) })
  await cluster.pass()
  const stale = { metaData: { 'myelin-stale': { data: { value: /processor p has not passed event 6/ } } } }
  t.match([callers[0]!.responses, callers[1]!.responses], [[stale], [stale]])
  t.match(subscriber.responses, [{ response: { value: stale } }])
  t.same(current.responses[0]!.metaData, {})
})

t.test(
  'a stale answer needs no leader, but the consent of every rule, and a caller that still waits',
  async t => {
    const { cluster, handler } = setUp()
    cluster.setRule('r', { 'on-timeout': 'stale' })
    t.match(await cluster.failure({ timeoutMs: 1000 }), /within 1000 ms/)
    cluster.leader = undefined
    t.equal(await cluster.failure({ id: 'leaderless' }), undefined)
    cluster.setRule('strict', {})
    t.match(await cluster.failure(), /no leader/)
    t.same(handler.calls, ['query leaderless'])
  }
)
