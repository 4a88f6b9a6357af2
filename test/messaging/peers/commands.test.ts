import t from 'tap'
import { handler } from '../command-fixtures.js'
import { CommandResponses, command, commandResponse, defaultOptions } from '../fixtures.js'
import { connect } from '../platform-fixtures.js'
import { TestCluster } from './cluster.js'

t.test('a command reaches its handler on another node, and the caller receives the response', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const { out, stream } = handler(cluster.get('a').commands)
  cluster.network.settle()
  const responses = new CommandResponses()
  cluster
    .get('b')
    .commands.context('default')
    .dispatch(command({ id: 'c1' }), responses.reply)
  cluster.network.settle()
  t.same(out.commandIds(), ['c1'])
  const response = commandResponse('c1')
  stream.respond(response)
  cluster.network.settle()
  t.same(responses.bytes, [response], 'the response is forwarded unchanged')
  t.equal(cluster.get('a').commands.inProgress + cluster.get('b').commands.inProgress, 0)
})

t.test('all nodes select the same handler for a routing key, regardless of the load factors', async t => {
  const names = ['a', 'b', 'c']
  const cluster = new TestCluster(names)
  const handlers = names.flatMap((name, index) =>
    [1, 2].map(n => {
      const loadFactor = index === 0 ? 50 : 100
      return handler(cluster.get(name).commands, { clientId: `${name}${n}`, loadFactor })
    })
  )
  cluster.network.settle()
  const owners = new Map<string, number>()
  for (let key = 0; key < 50; key++) {
    for (const name of names) {
      cluster
        .get(name)
        .commands.context('default')
        .dispatch(command({ routingKey: `key ${key}` }), () => {})
      cluster.network.settle()
      const owner = handlers.findIndex(({ out }) => out.written.length > 0)
      handlers[owner]!.out.written.length = 0
      t.equal(owners.get(`${key}`) ?? owner, owner) || t.bailout()
      owners.set(`${key}`, owner)
    }
  }
  t.ok(new Set(owners.values()).size > 4, 'every node receives a share')
})

t.test('nodes exchange the tags of their handlers', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const a = cluster.get('a')
  const tagged = { clientId: 'eu', componentName: 'orders', version: '', tags: new Map([['region', 'eu']]) }
  a.clients.connect('default', tagged)
  const eu = handler(a.commands, { clientId: 'eu' })
  const us = handler(cluster.get('b').commands, { clientId: 'us' })
  const late = handler(a.commands, { clientId: 'late' })
  a.clients.connect('default', { ...tagged, clientId: 'late', tags: new Map([['region', 'asia']]) })
  cluster.network.settle()
  const send = (region: string) => {
    const metaData = { region: { data: { $case: 'textValue' as const, value: region } } }
    for (let n = 0; n < 10; n++)
      cluster
        .get('b')
        .commands.context('default')
        .dispatch(command({ metaData }), () => {})
    cluster.network.settle()
    return [eu, us, late].map(({ out }) => out.written.splice(0).length)
  }
  t.same(send('eu'), [10, 0, 0])
  t.same(send('asia'), [0, 0, 10], 'tags that arrive after the handler has registered also apply')
})

t.test("a handler's permits and priorities apply across the commands from all nodes", async t => {
  const cluster = new TestCluster(['a', 'b', 'c'])
  const { out, stream } = handler(cluster.get('a').commands, { permits: 1 })
  cluster.network.settle()
  const send = (node: string, id: string, priority: number) => {
    cluster
      .get(node)
      .commands.context('default')
      .dispatch(command({ id, priority }), () => {})
    cluster.network.settle()
  }
  send('b', 'first', 0)
  send('c', 'low', 0)
  send('a', 'middle', 5)
  send('b', 'high', 9)
  t.same(out.commandIds(), ['first'])
  stream.addPermits('handler', 2)
  t.same(out.commandIds(), ['first', 'high', 'middle'])
  stream.addPermits('handler', 10)
  t.same(out.commandIds(), ['first', 'high', 'middle', 'low'])
})

t.test('callers on another node get the same error codes as callers on the same node', async t => {
  const cluster = new TestCluster(['a', 'b'], {
    commands: {
      messageBytesMax: 4 * 1024 * 1024,
      timeoutMs: 300_000,
      scanIntervalMs: 5000,
      inProgressMax: 8,
      inProgressPerContextMax: 8,
      waitingMax: 2
    }
  })
  const { stream } = handler(cluster.get('a').commands, { permits: 1 })
  cluster.network.settle()
  const responses = new CommandResponses()
  const send = (id?: string) => {
    cluster
      .get('b')
      .commands.context('default')
      .dispatch(command(id === undefined ? {} : { id }), responses.reply)
    cluster.network.settle()
    return responses.codes.at(-1)
  }
  cluster
    .get('a')
    .commands.context('default')
    .dispatch(command({ id: 'twice' }), () => {})
  t.equal(send('twice'), 'AXONIQ-4005')
  t.equal(send(), 'AXONIQ-4005', 'waits')
  t.equal(send(), 'AXONIQ-4005', 'waits')
  t.equal(send(), 'AXONIQ-1900', 'the queue of the handler is full')
  cluster
    .get('b')
    .commands.context('default')
    .dispatch(command({ name: 'unknown' }), responses.reply)
  t.equal(responses.codes.at(-1), 'AXONIQ-4000')
  stream.close('left')
  cluster.network.settle()
  t.same(
    responses.codes.slice(3),
    ['AXONIQ-4000', 'AXONIQ-4000'],
    'the queued commands have no other handler'
  )
  t.equal(cluster.get('b').commands.inProgress, 0)
})

t.test('commands for a slow node are queued up to a limit and do not delay other handlers', async t => {
  const cluster = new TestCluster(['a', 'b'], { peers: { ...defaultOptions.peers, waitingMax: 2 } })
  const { out } = handler(cluster.get('a').commands)
  const near = handler(cluster.get('b').commands, { clientId: 'near', names: ['other'] })
  cluster.network.settle()
  cluster.network.windowMax = 1
  const responses = new CommandResponses()
  const send = (options: Parameters<typeof command>[0]) =>
    cluster.get('b').commands.context('default').dispatch(command(options), responses.reply)
  for (const id of ['given', 'waits', 'waits too', 'refused']) send({ id })
  t.same(responses.codes, ['AXONIQ-1900'])
  send({ name: 'other' })
  t.equal(near.out.written.length, 1, 'other handlers get their commands')
  t.match([...cluster.get('b').peers!.links.queues()], [{ context: 'default', node: 'a', waiting: 2 }])
  cluster.network.settle()
  t.same(out.commandIds(), ['given', 'waits', 'waits too'])
})

t.test('when a handler leaves, delivered commands fail and the others go to another handler', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const responses = new CommandResponses()
  const first = handler(cluster.get('a').commands, { clientId: 'first', permits: 1 })
  cluster.network.settle()
  for (const id of ['delivered', 'waits']) {
    cluster.get('b').commands.context('default').dispatch(command({ id }), responses.reply)
  }
  cluster.network.settle()
  cluster
    .get('b')
    .commands.context('default')
    .dispatch(command({ id: 'under way' }), responses.reply)
  const second = handler(cluster.get('b').commands, { clientId: 'second' })
  first.stream.close('left')
  cluster.network.settle()
  t.same(first.out.commandIds(), ['delivered'])
  t.same(responses.codes, ['AXONIQ-4001'], 'the delivered command may have been handled')
  t.match(responses.all[0]?.errorMessage?.message, 'The connection to handler first was lost (left)')
  t.same(
    second.out.commandIds(),
    ['waits', 'under way'],
    'commands that were not delivered go to another handler'
  )
})

t.test('when a link breaks, sent commands fail and queued ones are rerouted', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const responses = new CommandResponses()
  const { out } = handler(cluster.get('a').commands, { permits: 1 })
  cluster.network.settle()
  cluster.network.windowMax = 1
  for (const id of ['given', 'waits']) {
    cluster.get('b').commands.context('default').dispatch(command({ id }), responses.reply)
  }
  const other = handler(cluster.get('b').commands, { clientId: 'other' })
  cluster.network.break('a', 'b')
  cluster.network.settle()
  t.same(responses.codes, ['AXONIQ-4001'])
  t.same(other.out.commandIds(), ['waits'])
  cluster.network.windowMax = 1000
  other.stream.close('left')
  cluster.clock.advance(250)
  cluster.network.settle()
  cluster
    .get('b')
    .commands.context('default')
    .dispatch(command({ id: 'again' }), responses.reply)
  cluster.network.settle()
  t.same(out.commandIds(), ['again'], 'the link is reopened')
})

t.test('commands of a caller that disconnects are no longer delivered', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const { out, stream } = handler(cluster.get('a').commands, { permits: 1 })
  cluster.network.settle()
  const responses = new CommandResponses()
  const [delivered, waiting] = ['delivered', 'waiting'].map(id =>
    cluster.get('b').commands.context('default').dispatch(command({ id }), responses.reply)
  )
  cluster.network.settle()
  cluster.get('b').commands.context('default').abandon(delivered!)
  cluster.get('b').commands.context('default').abandon(waiting!)
  cluster.network.settle()
  stream.addPermits('handler', 5)
  t.same(out.commandIds(), ['delivered'], 'the waiting command is not delivered')
  stream.respond(commandResponse('delivered'))
  cluster.network.settle()
  t.same(responses.codes, [])
  t.equal(cluster.get('a').commands.inProgress + cluster.get('b').commands.inProgress, 0)
})

t.test('a command waits while its only handler moves to another node', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const { session } = connect(cluster.get('a'), { clientId: 'mover' })
  const { stream } = handler(cluster.get('a').commands, { clientId: 'mover' })
  cluster.network.settle()
  cluster.get('a').platform.requestReconnect('mover', 'test')
  stream.close('left')
  session.close('left')
  cluster.network.settle()
  const responses = new CommandResponses()
  const send = (node: string, id: string) =>
    cluster.get(node).commands.context('default').dispatch(command({ id }), responses.reply)
  send('a', 'c1')
  send('b', 'c2')
  cluster.clock.advance(4000)
  const { out } = handler(cluster.get('b').commands, { clientId: 'mover' })
  cluster.network.settle()
  t.same(out.commandIds(), ['c2', 'c1'])
  t.same(responses.codes, [])
})

t.test('a node that has just started waits a limited time for the handlers of other nodes', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const { out } = handler(cluster.get('a').commands)
  cluster.network.settle()
  const { messaging } = cluster.start('c')
  const responses = new CommandResponses()
  messaging.commands.context('default').dispatch(command({ id: 'c1' }), responses.reply)
  messaging.commands.context('default').dispatch(command({ name: 'unknown' }), responses.reply)
  t.same(responses.codes, [])
  cluster.network.settle()
  t.same([out.commandIds(), responses.codes], [['c1'], ['AXONIQ-4000']])
  messaging.commands.context('default').dispatch(command({ name: 'unknown' }), responses.reply)
  t.equal(responses.codes.length, 2, 'afterwards, a missing handler is reported immediately')
})

t.test('the links of a context close when it is removed, and reopen when it is recreated', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const { out, stream } = handler(cluster.get('a').commands)
  cluster.network.settle()
  const responses = new CommandResponses()
  cluster.get('b').commands.context('default').dispatch(command(), responses.reply)
  cluster.network.settle()
  for (const name of ['a', 'b']) cluster.get(name).closeContext('default')
  cluster.network.settle()
  t.same([responses.codes, stream.isClosed], [['AXONIQ-4001'], true])
  cluster.clock.advance(6000)
  cluster.network.settle()
  const again = handler(cluster.get('a').commands)
  cluster.network.settle()
  cluster
    .get('b')
    .commands.context('default')
    .dispatch(command({ id: 'c2' }), responses.reply)
  cluster
    .get('b')
    .commands.context('default')
    .dispatch(command({ name: 'unknown' }), responses.reply)
  cluster.network.settle()
  t.same([out.written.length, again.out.commandIds()], [1, ['c2']])
  t.same(responses.codes.slice(1), ['AXONIQ-4000'])
})
