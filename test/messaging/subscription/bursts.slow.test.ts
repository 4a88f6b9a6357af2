import t from 'tap'
import { MIB, smallAdmission } from '../../support/admission.js'
import { TestCluster } from '../peers/cluster.js'
import { Caller, Handler, queryRequest, Subscriber } from '../query/fixtures.js'

/** The long form has as many subscription queries as one context may have on a node. */
const COUNT = process.env.CI_FULL === '1' ? 25_000 : 2000
const ANNOUNCEMENT_BYTES = 1000
const IDS = Array.from({ length: COUNT }, (_, n) => `s${n}`)

/** Creates two nodes, with subscribers on `a` whose handler has left. The handlers cannot afford three copies of each request. */
async function subscribed() {
  const cluster = new TestCluster([])
  for (const node of ['a', 'b']) cluster.start(node, {}, smallAdmission(MIB + 4 * COUNT * ANNOUNCEMENT_BYTES))
  cluster.network.windowMax = 50
  const { queries } = cluster.get('a')
  const old = new Handler(queries)
  const subscribers = IDS.map(id => {
    const subscriber = new Subscriber(queries)
    subscriber.subscribe(id, { component: 'c'.repeat(ANNOUNCEMENT_BYTES - 100), numberOfPermits: 10 })
    return subscriber
  })
  old.stream.terminate('restarted')
  await cluster.settle()
  return { cluster, queries, subscribers }
}

/** Returns what a handler has received since the last call. */
function take(handler: Handler): string {
  const { calls } = handler
  handler.out.written.length = 0
  return calls.join()
}

const all = (request: string) => IDS.map(id => `${request} ${id}`).join()

t.setTimeout(300_000)
for (const node of ['a', 'b']) {
  t.test(`slow handlers on ${node} learn the start and end of all subscription queries of a`, async t => {
    const { cluster, queries, subscribers } = await subscribed()
    const handlers = ['one', 'two', 'three'].map(component => {
      const handler = new Handler(cluster.get(node).queries, { component })
      t.ok(handler.out.written.length < COUNT, 'the burst yields to the event loop')
      handler.out.hasBackpressure = true
      return handler
    })
    const read = async (handler: Handler) => {
      const received = handler.out.written.length
      await cluster.settle()
      t.ok(handler.out.written.length <= received + 1, 'nothing is written during backpressure')
      handler.out.hasBackpressure = false
      handler.stream.resume()
      await cluster.settle()
      handler.out.hasBackpressure = true
      return take(handler)
    }
    await cluster.settle()
    queries.query('default', queryRequest({ id: 'q' }), new Caller())
    for (const handler of handlers) {
      t.equal(await read(handler), `${all('subscribe')},query q`, 'a query does not overtake announcements')
      handler.complete('q')
    }
    for (const { call } of subscribers) call.onCancel()
    for (const handler of handlers) {
      t.equal(await read(handler), all('unsubscribe'))
      handler.stream.close('stopped')
    }
    await cluster.settle()
    t.same([cluster.memoryUsed('a'), cluster.memoryUsed('b')], [0, 0])
  })
}

t.test('the loss of a link ends all subscription queries, at the subscribers and at the handler', async t => {
  const { cluster, subscribers } = await subscribed()
  const handler = new Handler(cluster.get('b').queries)
  await cluster.settle()
  t.equal(take(handler), all('subscribe'))
  cluster.network.break('a', 'b')
  cluster.network.settle()
  t.ok(handler.out.written.length < COUNT, 'the cleanup yields to the event loop')
  await cluster.settle()
  t.equal(take(handler), all('unsubscribe'))
  t.ok(subscribers.every(({ outcome }) => outcome === 'failed'))
  t.same([cluster.memoryUsed('a'), cluster.memoryUsed('b')], [0, 0])
})

t.test('an id that is used again before the handler has been told of its end stays subscribed', async t => {
  const { cluster, queries, subscribers } = await subscribed()
  const handler = new Handler(queries)
  await cluster.settle()
  take(handler)
  cluster.get('a').scheduler.enqueue('default', () => {})
  for (const { call } of subscribers) call.onCancel()
  t.equal(take(handler), '', 'a busy node tells the handler later')
  new Subscriber(queries).subscribe('s7')
  await cluster.settle()
  t.same(
    handler.calls.filter(call => call.endsWith(' s7')),
    ['unsubscribe s7', 'subscribe s7']
  )
  t.equal(handler.calls.length, COUNT + 1)
})

t.test('a remote handler that does not read loses its stream, and a slow one beside it does not', async t => {
  const cluster = new TestCluster(['a'])
  const { queries } = cluster.start('b', {}, smallAdmission(MIB)).messaging
  const slow = new Handler(queries, { clientId: 'slow' })
  const stuck = new Handler(queries, { clientId: 'stuck' })
  await cluster.settle()
  for (const { out } of [slow, stuck]) out.hasBackpressure = true
  const metaData = { large: { data: { $case: 'textValue', value: 'x'.repeat(50_000) } } } as const
  for (let n = 0; n < 20; n++) {
    new Subscriber(cluster.get('a').queries).subscribe(`s${n}`, { metaData })
    await cluster.settle()
    slow.stream.resume()
  }
  t.match(stuck.out.error, { code: 'AXONIQ-1900', message: /client-percent/ })
  slow.out.hasBackpressure = false
  slow.stream.resume()
  await cluster.settle()
  t.equal(slow.calls.filter(call => call.startsWith('subscribe')).length, 20)
  t.ok(cluster.memoryUsed('b') < 10_000)
})
