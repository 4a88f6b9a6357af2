import t, { type Test } from 'tap'
import { LOST_CLIENTS_MAX, RETURN_TIMEOUT_MS } from '../../../src/messaging/subscription/lost-handlers.js'
import { ServerError } from '../../../src/wire/index.js'
import { TestCluster } from '../peers/cluster.js'
import { connect } from '../platform-fixtures.js'
import { Handler, Subscriber } from '../query/fixtures.js'

/** Sets up a handler on node `a`, and a subscriber on each node. */
async function subscribed() {
  const cluster = new TestCluster(['a', 'b'])
  const node = cluster.get('a')
  const { out: platform } = connect(node, { clientId: 'handler' })
  const handler = new Handler(node.queries)
  await cluster.settle()
  const subscribe = (at: string, id: string) => {
    const subscriber = new Subscriber(cluster.get(at).queries)
    subscriber.subscribe(id, { numberOfPermits: 10 })
    return subscriber
  }
  const [local, remote] = [subscribe('a', 'local'), subscribe('b', 'remote')]
  await cluster.settle()
  const askToMove = () => node.platform.requestReconnect('handler', 'a test')
  return { cluster, node, platform, handler, local, remote, subscribe, askToMove }
}

type World = Awaited<ReturnType<typeof subscribed>>

function assertEnded(t: Test, ...subscribers: Subscriber[]): void {
  for (const { error } of subscribers)
    t.match(error, { code: 'AXONIQ-4001', message: /its handler handler .*updates may be missing/ })
}

const LOSSES: Record<string, (world: World) => unknown> = {
  'loses its connection': ({ handler }) => handler.stream.close('connection lost'),
  'is cut off by its node, even while it moves': ({ node, askToMove }) => {
    askToMove()
    const key = { context: 'default', clientId: 'handler' }
    node.queries.closeClient(key, 'inactivity timeout', new ServerError('AXONIQ-0001', 'no heartbeat'))
  },
  'does not come back from a move': async ({ cluster, handler, askToMove }) => {
    askToMove()
    handler.stream.close('connection lost')
    await cluster.settle()
    cluster.clock.advance(RETURN_TIMEOUT_MS)
  },
  'loses the connection to which it has just moved': async ({ cluster, node, handler, askToMove }) => {
    askToMove()
    handler.stream.close('connection lost')
    const moved = new Handler(node.queries)
    await cluster.settle()
    moved.stream.close('connection lost')
  }
}

for (const [what, lose] of Object.entries(LOSSES))
  t.test(`subscription queries end on all nodes if their handler ${what}`, async t => {
    const world = await subscribed()
    const other = new Handler(world.cluster.get('b').queries, { clientId: 'other' })
    await world.cluster.settle()
    await lose(world)
    await world.cluster.settle()
    assertEnded(t, world.local, world.remote)
    t.same(other.calls.slice(2).sort(), ['unsubscribe local', 'unsubscribe remote'])
  })

const NODE_LOSSES: Record<string, (world: World) => void> = {
  'is killed': ({ cluster }) => cluster.kill('a'),
  'falls silent': ({ cluster }) => cluster.silence('a'),
  'loses its link': ({ cluster }) => cluster.network.break('a', 'b'),
  'stops before the handler has left': ({ node }) => node.stop(),
  'is killed while it drains': ({ cluster, node }) => {
    void node.drain(5000)
    cluster.network.settle()
    cluster.kill('a')
  }
}

for (const [what, lose] of Object.entries(NODE_LOSSES))
  t.test(`a subscription query ends if the node of its handler ${what}`, async t => {
    const world = await subscribed()
    lose(world)
    await world.cluster.settle()
    assertEnded(t, world.remote)
  })

const DEPARTURES: Record<string, (world: World) => void> = {
  'completes its stream': ({ handler }) => handler.stream.terminate('closed by the client'),
  'unsubscribes and disconnects': ({ handler }) => {
    handler.stream.unsubscribe('find')
    handler.stream.close('connection lost')
  },
  'disconnects on request': ({ handler, askToMove }) => {
    askToMove()
    handler.stream.close('connection lost')
  }
}

for (const [what, leave] of Object.entries(DEPARTURES))
  t.test(`subscription queries continue if their handler ${what}`, async t => {
    const world = await subscribed()
    const { cluster, local, remote } = world
    new Handler(cluster.get('b').queries, { clientId: 'other' })
    leave(world)
    await cluster.settle()
    const back = new Handler(cluster.get('b').queries)
    await cluster.settle()
    cluster.clock.advance(RETURN_TIMEOUT_MS)
    for (const id of ['local', 'remote']) back.update(id)
    await cluster.settle()
    for (const { outcome, results } of [local, remote]) t.same([outcome, results], ['open', ['update']])
  })

t.test('a subscription query outlives the node that its handler has left', async t => {
  const { cluster, node, platform, handler, remote } = await subscribed()
  // The request is still on its way when the handler leaves.
  remote.requestInitialResult('remote')
  platform.onWrite = () => handler.stream.close('connection lost')
  void node.drain(5000)
  await cluster.settle()
  node.stop()
  cluster.kill('a')
  const back = new Handler(cluster.get('b').queries)
  await cluster.settle()
  t.same([remote.outcome, remote.results], ['open', []])
  t.same(back.calls, ['subscribe remote', 'getInitialResult remote'])
})

t.test('a subscription query that starts while a handler is lost', async t => {
  t.test('ends when the handler returns, if another one has served it meanwhile', async t => {
    const { cluster, subscribe } = await subscribed()
    new Handler(cluster.get('b').queries, { clientId: 'other' })
    cluster.network.break('a', 'b')
    await cluster.settle()
    const early = subscribe('b', 'early')
    cluster.clock.advance(250)
    await cluster.settle()
    assertEnded(t, early)
    const late = subscribe('b', 'late')
    await cluster.settle()
    t.equal(late.outcome, 'open')
  })

  t.test('continues if it has waited for that handler', async t => {
    const { cluster, handler, subscribe } = await subscribed()
    cluster.network.break('a', 'b')
    await cluster.settle()
    const early = subscribe('b', 'early')
    cluster.clock.advance(250)
    await cluster.settle()
    handler.update('early')
    await cluster.settle()
    t.same([early.outcome, early.results], ['open', ['update']])
  })

  t.test('continues once too many other clients have been lost', async t => {
    const { node, handler, subscribe } = await subscribed()
    handler.stream.close('connection lost')
    for (let n = 0; n < LOST_CLIENTS_MAX; n++)
      new Handler(node.queries, { clientId: `${n}` }).stream.close('connection lost')
    new Handler(node.queries, { clientId: 'other' })
    const early = subscribe('a', 'early')
    new Handler(node.queries)
    t.equal(early.outcome, 'open')
    new Handler(node.queries, { clientId: '0' })
    t.equal(early.outcome, 'failed')
  })
})

t.test("a loss that is noticed after the handler's return does not count against its next move", async t => {
  const { cluster, node, handler, subscribe } = await subscribed()
  new Handler(node.queries, { clientId: 'other' })
  const back = new Handler(node.queries)
  handler.stream.close('connection lost')
  const subscriber = subscribe('a', 'again')
  back.stream.terminate('closed by the client')
  new Handler(node.queries)
  await cluster.settle()
  t.equal(subscriber.outcome, 'open')
})
