import t from 'tap'
import { chooseNode } from '../../../src/messaging/placement/client-placement.js'
import { defaultOptions } from '../fixtures.js'
import { TestCluster } from '../peers/cluster.js'
import { connect } from '../platform-fixtures.js'

const client = (tags: Record<string, string> = {}) => ({
  clientId: 'client',
  componentName: 'orders',
  tags: new Map(Object.entries(tags))
})

t.test(
  'ranks nodes by matching tags, client count, component instances and the current connection',
  async t => {
    const node = (name: string, clients: number, sameComponent = 0, tags: Record<string, string> = {}) => ({
      name,
      clients,
      sameComponent,
      tags
    })
    const eu = { region: 'eu', zone: '1' }
    const nodes = [node('a', 1), node('b', 9, 0, eu), node('c', 5, 0, { region: 'eu' })]
    t.equal(
      chooseNode(client({ region: 'eu', zone: '1' }), nodes, 'a')?.name,
      'b',
      'the node with the most matching tags'
    )
    t.equal(
      chooseNode(client({ region: 'eu' }), nodes, 'a')?.name,
      'c',
      'then the node with the fewest clients'
    )
    t.equal(chooseNode(client({ region: 'us' }), nodes, 'b')?.name, 'a', 'even if no tag matches')
    const equal = [node('a', 1), node('b', 1, 1), node('c', 1)]
    t.equal(
      chooseNode(client(), equal, 'c')?.name,
      'b',
      'then the node with the most instances of the component'
    )
    t.equal(chooseNode(client(), [node('a', 1), node('c', 1)], 'c')?.name, 'c', 'then the current node')
    t.equal(chooseNode(client(), [], 'c'), undefined)
  }
)

/** Advances the clock while delivering messages, so that the nodes poll each other's client counts. */
async function passMs(cluster: TestCluster, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 1000) {
    cluster.clock.advance(1000)
    for (let tick = 0; tick < 3; tick++) await cluster.finish(new Promise(setImmediate))
  }
}

t.test('every node directs a client to the node with the fewest clients', async t => {
  const cluster = new TestCluster(['a', 'b', 'c'])
  for (const id of ['1', '2']) connect(cluster.get('a'), { clientId: id })
  connect(cluster.get('b'), { clientId: '3' })
  await passMs(cluster, 1000)
  const assign = (node: string) => cluster.get(node).placement.assignNode('default', client())?.name
  t.equal(assign('a'), 'c')
  t.same(
    [assign('a'), assign('a'), assign('a')].sort(),
    ['a', 'b', 'c'],
    'clients that have not connected yet are counted'
  )
  t.throws(() => cluster.get('a').placement.assignNode('unknown', client()), { code: 'AXONIQ-1302' })
  await passMs(cluster, 4000)
  void cluster.get('c').drain(5000)
  cluster.network.settle()
  t.equal(assign('c'), 'b', 'a stopping node gets no clients')
  t.equal(assign('a'), 'b')
})

t.test('no client is directed to a stopping node, even if a stale load report arrives late', async t => {
  const cluster = new TestCluster(['a', 'b', 'c'])
  await passMs(cluster, 2000)
  connect(cluster.get('a'))
  const tick = () => new Promise(setImmediate)
  cluster.clock.advance(1000)
  for (const node of ['a', 'b']) cluster.network.arrive(node)
  await tick()
  void cluster.get('b').drain(5000)
  for (const node of ['b', 'a']) cluster.network.arrive(node)
  const assign = () =>
    cluster
      .get('a')
      .placement.candidates('default', '')
      .map(({ name }) => name)
  t.same(assign(), ['a', 'c'])
  cluster.network.arrive('c')
  await tick()
  t.same(assign(), ['a', 'c'], 'the late response predates the shutdown announcement')
})

t.test('a node that is catching up gets clients only if there is no other', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const assign = (node: string) => cluster.get(node).placement.assignNode('default', client())?.name
  let moves = 0
  for (const clientId of ['1', '2', '3', '4'])
    connect(cluster.get('a'), { clientId }).out.onWrite = () => void moves++
  cluster.behind.add('b')
  await passMs(cluster, 30_000)
  t.same([assign('a'), assign('b'), moves], ['a', 'a', 0])
  cluster.behind.add('a')
  t.equal(assign('a'), 'b')
  cluster.behind.clear()
  await passMs(cluster, 30_000)
  t.ok(moves > 0)
})

t.test('a client that a node directs to itself is counted once', async t => {
  const cluster = new TestCluster(['a', 'b'])
  await passMs(cluster, 1000)
  const { placement } = cluster.get('a')
  t.equal(placement.assignNode('default', client())?.name, 'a')
  connect(cluster.get('a'), { clientId: '1' })
  t.same(
    placement.candidates('default', 'orders').map(({ clients }) => clients),
    [1, 0]
  )
})

t.test('clients are rebalanced a few at a time, and no client moves twice', async t => {
  const cluster = new TestCluster(['a', 'b', 'c'])
  const at = new Map<string, string>()
  const moves = new Map<string, number>()
  const join = (clientId: string, node: string) => {
    at.set(clientId, node)
    const { out, session } = connect(cluster.get(node), { clientId })
    out.onWrite = () => {
      moves.set(clientId, (moves.get(clientId) ?? 0) + 1)
      queueMicrotask(() => {
        session.close('left')
        join(clientId, cluster.get('b').placement.assignNode('default', client())!.name)
      })
    }
  }
  for (let n = 0; n < 30; n++) join(`client-${n}`, 'a')
  await passMs(cluster, 8000)
  t.ok(moves.size > 0 && moves.size <= 5, `${moves.size} clients in the first round`)
  await passMs(cluster, 300_000)
  const counts = ['a', 'b', 'c'].map(node => [...at.values()].filter(name => name === node).length)
  t.ok(Math.max(...counts) - Math.min(...counts) <= 1, `${counts}`)
  t.equal(Math.max(...moves.values()), 1)
  const moved = moves.size
  await passMs(cluster, 100_000)
  t.equal(moves.size, moved, 'no more clients move afterwards')
})

t.test('no client is moved when balancing is disabled', async t => {
  const balancing = { ...defaultOptions.peers.balancing, enabled: false }
  const cluster = new TestCluster(['a', 'b'], { peers: { ...defaultOptions.peers, balancing } })
  const clients = [1, 2, 3, 4].map(n => connect(cluster.get('a'), { clientId: `${n}` }))
  await passMs(cluster, 60_000)
  t.same(
    clients.flatMap(({ out }) => out.written),
    []
  )
})

t.test('a stopping node without a reachable peer directs no client to itself', async t => {
  const messaging = new TestCluster(['a']).get('a')
  void messaging.drain(1000)
  t.throws(() => messaging.placement.assignNode('default', client()), {
    code: 'AXONIQ-1400',
    message: /stopping/
  })
})
