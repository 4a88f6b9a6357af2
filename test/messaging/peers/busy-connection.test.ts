import t from 'tap'
import { handler as commandHandler } from '../command-fixtures.js'
import { CommandResponses, command, commandResponse, defaultOptions } from '../fixtures.js'
import { Caller, Handler, queryRequest, Subscriber } from '../query/fixtures.js'
import { TestCluster } from './cluster.js'

t.test('a subscription query survives on a busy link that keeps making progress', async t => {
  const peers = { ...defaultOptions.peers, unsentBytesMax: 1000 }
  const cluster = new TestCluster(['a', 'b'], { peers })
  const handler = new Handler(cluster.get('a').queries)
  cluster.network.settle()
  const subscriber = new Subscriber(cluster.get('b').queries)
  subscriber.permits(100)
  subscriber.subscribe('s1')
  cluster.network.settle()
  cluster.network.windowMax = 1
  handler.update('s1', 'x'.repeat(100))
  for (let n = 0; n < 50; n++) {
    handler.update('s1', 'x'.repeat(100))
    cluster.network.step()
  }
  cluster.network.settle()
  t.equal(subscriber.error, undefined)
  t.equal(subscriber.written.length, 51)
})

t.test('a query whose responses congest a link fails, and other messages are unaffected', async t => {
  const peers = { ...defaultOptions.peers, unsentBytesMax: 1000 }
  const cluster = new TestCluster(['a', 'b'], { peers })
  const asked = new Handler(cluster.get('a').queries)
  const { stream } = commandHandler(cluster.get('a').commands)
  cluster.network.settle()
  const caller = new Caller()
  const responses = new CommandResponses()
  cluster.get('b').queries.query('default', queryRequest({ id: 'q1' }), caller)
  cluster
    .get('b')
    .commands.context('default')
    .dispatch(command({ id: 'c1' }), responses.reply)
  cluster.network.settle()
  Object.assign(cluster.network, { windowMax: 1, unsentBytesMax: 2000 })
  for (let n = 0; n < 30; n++) asked.respond('q1', 'x'.repeat(100))
  stream.respond(commandResponse('c1'))
  cluster.network.settle()
  t.same(responses.codes, [''], 'the command succeeds')
  t.equal(caller.results.at(-1), 'AXONIQ-1900')
  t.equal(caller.outcome, 'ended')
  t.equal(asked.calls.at(-1), 'cancel q1')
  t.equal(cluster.get('a').queries.inProgress, 0)
})

t.test(
  'subscription query messages for a departed handler do not earn the other node extra permits',
  async t => {
    const queryPermits = { initial: 10, renewal: 5, threshold: 5 }
    const cluster = new TestCluster(['a', 'b'], { peers: { ...defaultOptions.peers, queryPermits } })
    const { queries, peers } = cluster.get('b')
    new Handler(cluster.get('a').queries, { clientId: 'stays' })
    const leaver = new Handler(cluster.get('a').queries, { clientId: 'leaves', query: 'other' })
    cluster.network.settle()
    const subscriber = new Subscriber(queries)
    for (let n = 0; n < 5; n++) {
      subscriber.subscribe(`s${n}`, { query: 'other' })
      if (n === 0) leaver.stream.close('left')
      subscriber.unsubscribe(`s${n}`)
    }
    cluster.network.settle()
    for (let n = 0; n < 20; n++) queries.query('default', queryRequest(), new Caller())
    const [link] = peers!.links.queues()
    // Each query needs two permits: one for itself and one for its flow control message.
    t.equal(link?.waiting, 15)
  }
)

t.test('a query is also cancelled on the other node if the queue to that node is full', async t => {
  const queryPermits = { initial: 2, renewal: 2, threshold: 0 }
  const cluster = new TestCluster(['a', 'b'], {
    peers: { ...defaultOptions.peers, queryPermits, waitingMax: 1 }
  })
  const { queries } = cluster.get('b')
  const handler = new Handler(cluster.get('a').queries)
  cluster.network.settle()
  const ask = (id: string, priority: number) =>
    queries.query('default', queryRequest({ id, priority, streaming: true }), new Caller())
  const endless = ask('endless', 0)
  ask('waits', 0)
  ask('urgent', 1)
  endless?.cancel()
  cluster.network.settle()
  t.same(handler.calls, ['query endless', 'cancel endless', 'query urgent', 'query waits'])
  for (const id of ['waits', 'urgent']) handler.complete(id)
  cluster.network.settle()
  t.equal(cluster.get('a').queries.inProgress, 0)
})
