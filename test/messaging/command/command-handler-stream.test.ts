import t from 'tap'
import { dispatchMany, handler } from '../command-fixtures.js'
import { CommandResponses, command, commandResponse, defaultOptions, messagingWith } from '../fixtures.js'

t.test('command handler registrations', async t => {
  t.test('a stream keeps the client id and component name of its first registration', async t => {
    const { messaging } = messagingWith()
    const { stream } = handler(messaging.commands, { clientId: 'first' })
    stream.subscribe({ name: 'other', clientId: 'second', componentName: 'else', loadFactor: 5 })
    stream.addPermits('third', 5)
    t.match(
      [...messaging.commands.registrations('default')],
      [
        { name: 'order', clientId: 'first', componentName: 'orders', loadFactor: 100 },
        { name: 'other', clientId: 'first', componentName: 'orders', loadFactor: 5 }
      ]
    )
    t.match(stream.streamId, /^first\.id-\d+$/)
  })

  t.test('permits may arrive before the first registration', async t => {
    const { messaging } = messagingWith()
    const { stream, out } = handler(messaging.commands, { names: [] })
    stream.subscribe({ name: 'order', clientId: 'handler', componentName: 'orders', loadFactor: 0 })
    dispatchMany(messaging.commands, 1, new CommandResponses())
    t.equal(out.written.length, 1)
  })

  t.test('registering again replaces the load factor', async t => {
    const { messaging } = messagingWith()
    const one = handler(messaging.commands, { clientId: 'one' })
    const two = handler(messaging.commands, { clientId: 'two', loadFactor: 1 })
    one.stream.subscribe({ name: 'order', clientId: 'one', componentName: 'orders', loadFactor: 1 })
    two.stream.subscribe({ name: 'order', clientId: 'two', componentName: 'orders', loadFactor: 900 })
    t.equal(
      [...messaging.commands.registrations('default')].length,
      2,
      'a second registration is not counted twice'
    )
    dispatchMany(messaging.commands, 500, new CommandResponses())
    t.ok(
      two.out.written.length > 450,
      `most commands go to the higher load factor: ${two.out.written.length}`
    )
  })

  t.test('a handler with a negative load factor is chosen only when there is no other', async t => {
    const { messaging } = messagingWith()
    const shy = handler(messaging.commands, { clientId: 'shy', loadFactor: -1 })
    const keen = handler(messaging.commands, { clientId: 'keen' })
    dispatchMany(messaging.commands, 100, new CommandResponses())
    t.equal(shy.out.written.length, 0)
    keen.stream.close('gone')
    dispatchMany(messaging.commands, 3, new CommandResponses())
    t.equal(shy.out.written.length, 3)
  })

  t.test('handlers with negative load factors still get commands when there are no others', async t => {
    const { messaging } = messagingWith()
    const one = handler(messaging.commands, { clientId: 'one', loadFactor: -1 })
    handler(messaging.commands, { clientId: 'two', loadFactor: -1 })
    dispatchMany(messaging.commands, 1, new CommandResponses())
    t.equal(one.out.written.length, 1)
  })

  t.test('after an unsubscribe, queued commands are still delivered, but no new ones', async t => {
    const { messaging } = messagingWith()
    const { stream, out } = handler(messaging.commands, { permits: 1 })
    const responses = new CommandResponses()
    messaging.commands.context('default').dispatch(command({ id: 'delivered' }), responses.reply)
    messaging.commands.context('default').dispatch(command({ id: 'waiting' }), responses.reply)
    stream.unsubscribe('order')
    stream.unsubscribe('never subscribed')
    const later = new CommandResponses()
    dispatchMany(messaging.commands, 1, later)
    t.same(later.codes, ['AXONIQ-4000'])
    stream.addPermits('handler', 10)
    t.same(out.commandIds(), ['delivered', 'waiting'])
    stream.respond(commandResponse('delivered'))
    stream.respond(commandResponse('waiting'))
    t.same(responses.codes, ['', ''])
    stream.subscribe({ name: 'order', clientId: 'handler', componentName: 'orders', loadFactor: 0 })
    dispatchMany(messaging.commands, 1, later)
    t.equal(out.written.length, 3, 'the stream can register again')
  })

  t.test('the old and the new stream of one client are two handlers', async t => {
    const { messaging } = messagingWith()
    const old = handler(messaging.commands)
    const young = handler(messaging.commands)
    dispatchMany(messaging.commands, 200, new CommandResponses())
    t.ok(old.out.written.length > 0 && young.out.written.length > 0)
    old.stream.close('gone')
    const before = young.out.written.length
    dispatchMany(messaging.commands, 10, new CommandResponses())
    t.equal(young.out.written.length, before + 10, 'the end of the old stream does not affect the new one')
  })
})

t.test('when a handler stream closes', async t => {
  t.test('queued commands are rerouted in order, and delivered ones fail', async t => {
    const { messaging } = messagingWith()
    const leaving = handler(messaging.commands, { clientId: 'leaving', permits: 2 })
    const responses = new CommandResponses()
    for (let number = 1; number <= 6; number++) {
      messaging.commands.context('default').dispatch(command({ id: `c${number}` }), responses.reply)
    }
    const staying = handler(messaging.commands, { clientId: 'staying' })
    leaving.stream.close('connection lost')
    t.same(
      responses.all.map(({ requestIdentifier, errorCode }) => [requestIdentifier, errorCode]),
      [
        ['c1', 'AXONIQ-4001'],
        ['c2', 'AXONIQ-4001']
      ]
    )
    t.same(staying.out.commandIds(), ['c3', 'c4', 'c5', 'c6'])
    t.ok(
      staying.out.commands().every(({ payload }) => payload?.data.toString() === 'payload'),
      'complete'
    )
    for (const id of staying.out.commandIds()) staying.stream.respond(commandResponse(id))
    t.same(responses.codes.slice(2), ['', '', '', ''])
    t.equal(messaging.commands.stats.rerouted, 4)
  })

  t.test('queued commands fail with AXONIQ-4000 if no handler is left', async t => {
    const { messaging } = messagingWith()
    const { stream } = handler(messaging.commands, { permits: 0 })
    const responses = new CommandResponses()
    dispatchMany(messaging.commands, 3, responses)
    stream.close('connection lost')
    t.same(responses.codes, ['AXONIQ-4000', 'AXONIQ-4000', 'AXONIQ-4000'])
  })

  t.test("queued commands fail with AXONIQ-1900 if the other handlers' queues are full", async t => {
    const { messaging } = messagingWith({ commands: { ...defaultOptions.commands, waitingMax: 3 } })
    const leaving = handler(messaging.commands, { clientId: 'leaving', permits: 0 })
    const responses = new CommandResponses()
    dispatchMany(messaging.commands, 3, responses)
    handler(messaging.commands, { clientId: 'full', permits: 0, names: ['order', 'other'] })
    dispatchMany(messaging.commands, 2, responses, { name: 'other' })
    leaving.stream.close('connection lost')
    t.same(responses.codes, ['AXONIQ-1900', 'AXONIQ-1900'])
  })

  t.test('ten commands in progress survive a graceful reconnect', async t => {
    const { messaging } = messagingWith()
    const old = handler(messaging.commands)
    const responses = new CommandResponses()
    dispatchMany(messaging.commands, 10, responses)
    old.stream.unsubscribe('order')
    const young = handler(messaging.commands)
    const ids = old.out.commandIds()
    for (const id of ids.slice(0, 5)) old.stream.respond(commandResponse(id))
    for (const id of ids.slice(5)) young.stream.respond(commandResponse(id))
    old.stream.terminate('closed by the client')
    t.same(responses.codes, Array(10).fill(''))
    t.equal(old.out.ended, 'ended', 'the server also ends its side of the stream')
  })

  t.test('calls on a closed stream have no effect', async t => {
    const { messaging } = messagingWith()
    const { stream, out } = handler(messaging.commands)
    stream.close('gone')
    stream.close('gone')
    stream.terminate('gone')
    stream.subscribe({ name: 'order', clientId: 'handler', componentName: '', loadFactor: 0 })
    stream.addPermits('handler', 5)
    stream.resume()
    stream.respond(commandResponse('x'))
    t.equal(out.ended, 'open')
    t.same([...messaging.commands.registrations('default')], [])
    t.same([...messaging.commands.handlers()], [])
  })
})
