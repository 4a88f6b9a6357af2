import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { RpcClient } from '../../../src/peers/index.js'
import { UpdateType } from '../../../src/wire/generated/control.js'
import { handler } from '../command-fixtures.js'
import { connect } from '../platform-fixtures.js'
import { connectProcessor, processorIdentity, processorSegment } from '../processor-fixtures.js'
import { Handler } from '../query/fixtures.js'
import { TestCluster } from './cluster.js'

t.test('event processors', async t => {
  t.test('are listed and controlled from any node', async t => {
    const cluster = new TestCluster(['a', 'b', 'c'])
    const a = connectProcessor(cluster.get('a'), 'on a', { segmentStatus: [processorSegment(0, 2)] })
    const b = connectProcessor(cluster.get('b'), 'on b', { segmentStatus: [processorSegment(1, 2)] })
    const { processors } = cluster.get('c')
    const [status] = await cluster.finish(processors.list())
    t.same(
      status?.instances.map(({ client }) => [client.clientId, client.node]),
      [
        ['on a', 'a'],
        ['on b', 'b']
      ]
    )
    t.equal(await cluster.finish(processors.pause(processorIdentity)), 'success')
    t.same([a.instructions, b.instructions], [['pauseEventProcessor'], ['pauseEventProcessor']])
    await cluster.finish(processors.merge(processorIdentity))
    t.same(a.instructions.slice(1), ['releaseSegment 0'])
    t.same(b.instructions.slice(1), ['mergeEventProcessorSegment 1'])
    await cluster.finish(processors.move(processorIdentity, 0, 'on b'))
    t.same(a.instructions.slice(2), ['releaseSegment 0'])
  })

  t.test('cost other nodes one call for a burst of lists', async t => {
    const cluster = new TestCluster(['a', 'b'])
    connectProcessor(cluster.get('a'), 'on a')
    const calls = t.capture(RpcClient.prototype, 'broadcast', RpcClient.prototype.broadcast)
    const lists = await cluster.finish(
      Promise.all(Array.from({ length: 100 }, () => cluster.get('b').processors.list()))
    )
    t.equal(lists.flat().length, 100)
    t.equal(calls().length, 1)
  })

  t.test('reject operations while a node is unresponsive, and the list names that node', async t => {
    const cluster = new TestCluster(['a', 'b'])
    const b = connectProcessor(cluster.get('b'), 'on b')
    const late = async <T>(promise: Promise<T>) => {
      await setImmediate()
      cluster.clock.advance(500)
      return promise
    }
    const [status] = await late(cluster.get('b').processors.list())
    t.same(status?.silentNodes, ['a'])
    await t.rejects(late(cluster.get('b').processors.pause(processorIdentity)), {
      code: 'AXONIQ-1500',
      message: /No response from a,/
    })
    t.same(b.instructions, [])
  })

  t.test("report a client's error to the requesting node", async t => {
    const cluster = new TestCluster(['a', 'b'])
    connectProcessor(cluster.get('a'), 'on a').respondWith('failure')
    const pausing = cluster.get('b').processors.pause(processorIdentity)
    await t.rejects(cluster.finish(pausing), { code: 'AXONIQ-1004' })
  })
})

t.test('any node can ask a client to reconnect', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const { instructions } = connectProcessor(cluster.get('a'), 'on a')
  t.equal(await cluster.finish(cluster.get('b').requestReconnect('on a', 'test')), true)
  t.same(instructions, ['requestReconnect'])
  t.equal(await cluster.finish(cluster.get('b').requestReconnect('nobody', 'test')), false)
})

t.test('a topology subscriber is notified when handlers on other nodes come and go', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const known = handler(cluster.get('a').commands, { clientId: 'known' })
  cluster.network.settle()
  const { out, session } = connect(cluster.get('b'))
  session.subscribeTopology()
  const changes = () =>
    out.instructions().map(({ request }) => {
      const change = request?.$case === 'topologyChange' ? request.value : undefined
      return `${change?.updateType} ${change?.clientId}`
    })
  const query = new Handler(cluster.get('a').queries, { clientId: 'new' })
  cluster.network.settle()
  t.same(changes(), [
    `${UpdateType.RESET_ALL} `,
    `${UpdateType.ADD_COMMAND_HANDLER} known`,
    `${UpdateType.ADD_QUERY_HANDLER} new`
  ])
  known.stream.unsubscribe('order')
  cluster.network.settle()
  t.equal(changes().at(-1), `${UpdateType.REMOVE_COMMAND_HANDLER} known`)
  cluster.network.break('a', 'b')
  cluster.network.settle()
  t.equal(changes().at(-1), `${UpdateType.REMOVE_QUERY_HANDLER} new`)
  t.notOk(query.stream.isClosed)
})
