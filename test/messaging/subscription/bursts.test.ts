import t from 'tap'
import { defaultOptions } from '../fixtures.js'
import { TestCluster } from '../peers/cluster.js'
import { Caller, Handler, queryRequest, Subscriber } from '../query/fixtures.js'

const COUNT = 1500

for (const node of ['a', 'b']) {
  t.test(`a slow handler on ${node} learns the start and end of all subscription queries of a`, async t => {
    // The announcements exceed this limit, but a backlog of their ids does not.
    const unsentBytesMax = 300_000
    const cluster = new TestCluster(['a', 'b'], {
      queries: { ...defaultOptions.queries, unsentBytesMax },
      peers: { ...defaultOptions.peers, unsentBytesMax }
    })
    cluster.network.windowMax = 50
    const { queries } = cluster.get('a')
    const old = new Handler(queries)
    const subscribers = Array.from({ length: COUNT }, (_, n) => {
      const subscriber = new Subscriber(queries)
      subscriber.subscribe(`s${n}`, { component: 'c'.repeat(200) })
      return subscriber
    })
    old.stream.close('restarted')
    const handler = new Handler(cluster.get(node).queries)
    t.ok(handler.out.written.length < COUNT, 'the burst yields to the event loop')
    handler.out.hasBackpressure = true
    const read = async () => {
      for (let tick = 0; tick < 20; tick++) {
        cluster.network.settle()
        for (let drains = 0; drains < COUNT / 5; drains++) handler.stream.resume()
        await new Promise(setImmediate)
      }
    }
    cluster.network.settle()
    queries.query('default', queryRequest({ id: 'q' }), new Caller())
    await read()
    t.equal(
      handler.calls.join(),
      [...subscribers.map((_, n) => `subscribe s${n}`), 'query q'].join(),
      'a query does not overtake announcements'
    )
    handler.out.written.length = 0
    for (const { call } of subscribers) call.onCancel()
    await read()
    t.equal(handler.calls.join(), subscribers.map((_, n) => `unsubscribe s${n}`).join())
    t.equal(handler.out.outcome, 'open')
  })
}
