import t from 'tap'
import { handler } from '../command-fixtures.js'
import { CommandResponses, command } from '../fixtures.js'
import { TestCluster } from '../peers/cluster.js'
import { connect } from '../platform-fixtures.js'
import { Caller, Handler, queryRequest, Subscriber } from '../query/fixtures.js'

const NODES = ['a', 'b', 'c']

/** A cluster whose clients follow reconnect requests. The id of a client is also the name of its connection. */
class RoamingCluster extends TestCluster {
  readonly moved: string[] = []

  join(node: string, clientId: string, idleMs: number, tags = new Map<string, string>()): void {
    this.idleTimesMs.set(clientId, idleMs)
    const { out, session } = connect(this.get(node), { clientId, peer: clientId, tags })
    out.onWrite = () => {
      this.moved.push(clientId)
      queueMicrotask(() => {
        session.close('left')
        const client = { clientId, componentName: 'orders', tags }
        this.join(this.get(node).placement.assignNode('default', client)!.name, clientId, idleMs, tags)
      })
    }
  }

  joinBusy(node: string, count: number): void {
    for (let n = 0; n < count; n++) this.join(node, `busy-${node}-${n}`, 9000)
  }

  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      this.clock.advance(1000)
      await this.settle()
    }
  }
}

t.test('after the restart of a node, only idle clients move to it', async t => {
  for (const [nodes, count] of [
    [NODES, 200],
    [['a', 'c'], 200],
    [NODES, 2]
  ] as const) {
    const cluster = new RoamingCluster(nodes)
    for (const node of nodes) if (node !== 'c') cluster.joinBusy(node, count)
    cluster.join('a', 'idle', 10_000)
    await cluster.pass(100)
    t.same(cluster.moved, ['idle'], `${nodes.length} nodes, ${count} busy clients on each of the others`)
  }
})

t.test('a node that the tags keep empty does not make a restart look like a large imbalance', async t => {
  const cluster = new RoamingCluster(NODES, {}, { a: { site: 'north' }, b: { site: 'north' } })
  for (let n = 0; n < 14; n++) cluster.join('a', `busy-${n}`, 0, new Map([['site', 'north']]))
  await cluster.pass(100)
  t.same(cluster.moved, [])
})

t.test('a client returns to the node with its tags only once it is idle', async t => {
  const cluster = new RoamingCluster(NODES, {}, { c: { site: 'north' } })
  cluster.join('a', 'client', 0, new Map([['site', 'north']]))
  await cluster.pass(60)
  t.same(cluster.moved, [])
  cluster.idleTimesMs.set('client', 10_000)
  await cluster.pass(60)
  t.same([cluster.moved, cluster.get('c').clients.size], [['client'], 1])
})

t.test(
  'busy clients move only while the imbalance is large, and those with calls in flight last',
  async t => {
    const few = new RoamingCluster(NODES)
    few.joinBusy('a', 9)
    await few.pass(100)
    t.same(few.moved, [])

    const cluster = new RoamingCluster(NODES)
    for (let n = 0; n < 10; n++) cluster.join('a', `calling-${n}`, 0)
    cluster.joinBusy('a', 20)
    await cluster.pass(200)
    t.same(
      NODES.map(node => cluster.get(node).clients.size),
      [20, 5, 5]
    )
    t.ok(cluster.moved.every(clientId => clientId.startsWith('busy')))
  }
)

t.test(
  'a client with a silent connection stays while it handles a message or a subscription query',
  async t => {
    const cluster = new RoamingCluster(['a', 'b'])
    const { commands, queries } = cluster.get('a')
    handler(commands, { clientId: 'commands' })
    for (const name of ['find', 'local', 'remote', 'unused'])
      new Handler(queries, { clientId: name, query: name })
    for (const clientId of ['commands', 'find', 'local', 'remote', 'unused'])
      cluster.join('a', clientId, 60_000)
    await cluster.settle()
    commands.context('default').dispatch(command(), new CommandResponses().reply)
    cluster.get('b').queries.query('default', queryRequest(), new Caller())
    new Subscriber(queries).subscribe('s1', { query: 'local' })
    new Subscriber(cluster.get('b').queries).subscribe('s2', { query: 'remote' })
    await cluster.pass(100)
    t.same(cluster.moved, ['unused'])
  }
)
