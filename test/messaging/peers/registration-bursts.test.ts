import t from 'tap'
import { RECORD_KINDS } from '../../../src/messaging/peers/link-records.js'
import { HANDLER_LINK_PATH } from '../../../src/messaging/peers/outbound-link.js'
import { MIB, smallAdmission, testOwner } from '../../support/admission.js'
import { handler } from '../command-fixtures.js'
import { CommandResponses, command, FakeStream } from '../fixtures.js'
import { TestCluster } from './cluster.js'

const NAMES = Array.from({ length: 3000 }, (_, n) => `command-${n}`)
const registered = (cluster: TestCluster, node: string) =>
  [...cluster.get(node).commands.registrations('default')].length

/** Starts `b` beside a node that has many registrations. The link breaks if more than a few of them are unsent. */
async function synced() {
  const cluster = new TestCluster(['a'])
  const { stream } = handler(cluster.get('a').commands, { names: NAMES })
  Object.assign(cluster.network, { windowMax: 50, unsentBytesMax: 5000 })
  cluster.start('b')
  await cluster.settle()
  return { cluster, stream }
}

t.test('a new link reports all registrations with backpressure, and so does a withdrawal', async t => {
  const { cluster } = await synced()
  t.equal(registered(cluster, 'b'), NAMES.length)
  t.ok(cluster.memoryUsed('b') > 1024 * NAMES.length, 'the remote registrations are charged')
  const { links } = cluster.get('a').peers!
  links.withdraw()
  await cluster.settle()
  t.same([registered(cluster, 'b'), links.isWithdrawalAcked], [0, true])
  t.ok(cluster.memoryUsed('b') < 2000)
})

t.test('a congested link gets the current registrations, not their history', async t => {
  const { cluster, stream } = await synced()
  const request = { clientId: stream.clientId, componentName: stream.componentName }
  for (let loadFactor = 1; loadFactor <= 1000; loadFactor++) {
    stream.unsubscribe('changing')
    stream.subscribe({ ...request, name: 'changing', loadFactor })
  }
  await cluster.settle()
  t.match([...cluster.get('b').commands.registrations('default')].at(-1), {
    name: 'changing',
    loadFactor: 1000
  })
})

t.test('a link that never drains still reports new registrations, at a limited rate', async t => {
  const cluster = new TestCluster(['a', 'b'])
  await cluster.settle()
  cluster.network.windowMax = 1
  const { toCaller } = cluster.network.openCalls('b', HANDLER_LINK_PATH)[0]!
  handler(cluster.get('a').commands, { names: NAMES.slice(0, 400) })
  const blockedAt = toCaller.events.length
  t.ok(blockedAt < 5)
  for (const intervals of [1, 2]) {
    cluster.clock.advance(100)
    t.equal(toCaller.events.length, blockedAt + 100 * intervals)
  }
})

t.test(
  'a command waits for a new handler whose report was overtaken by the removal of the old one',
  async t => {
    const cluster = new TestCluster(['a', 'b'])
    const old = handler(cluster.get('a').commands)
    await cluster.settle()
    cluster.network.windowMax = 1
    const { out } = handler(cluster.get('a').commands, { clientId: 'new', names: ['other', 'order'] })
    old.stream.close('replaced')
    const responses = new CommandResponses()
    const { listener } = cluster.network.openCalls('b', HANDLER_LINK_PATH)[0]!
    const onMessage = listener.onMessage.bind(listener)
    listener.onMessage = record => {
      onMessage(record)
      if (record[0] === RECORD_KINDS.handlerClosed)
        cluster
          .get('b')
          .commands.context('default')
          .dispatch(command({ id: 'c' }), responses.reply)
    }
    await cluster.settle()
    t.same([responses.codes, out.commandIds()], [[], ['c']])
  }
)

for (const loss of ['link', 'stream']) {
  t.test(
    `the loss of a ${loss} with many registrations is cleaned up in steps, and loses no command`,
    async t => {
      const { cluster, stream } = await synced()
      cluster.network.unsentBytesMax = Number.POSITIVE_INFINITY
      const node = loss === 'link' ? 'b' : 'a'
      const { commands } = cluster.get(node)
      const name = NAMES.at(-1)!
      const successor = handler(commands, { clientId: 'successor', names: [name] })
      if (loss === 'link') cluster.kill('a')
      else stream.close('connection lost')
      t.ok(registered(cluster, node) > NAMES.length / 2)
      const responses = new CommandResponses()
      for (let n = 0; n < 50; n++)
        commands.context('default').dispatch(command({ name, routingKey: `${n}` }), responses.reply)
      t.ok(successor.out.written.length < 50, 'some commands are routed to the lost handler')
      await cluster.settle()
      t.same([registered(cluster, node), successor.out.written.length, responses.codes], [1, 50, []])
      successor.stream.close('stopped')
      t.equal(cluster.memoryUsed(node), 0)
    }
  )
}

t.test('a registration that does not fit in memory is refused, and has no effect', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const out = new FakeStream()
  out.memory = smallAdmission(MIB).memory.reserve(testOwner())
  const stream = cluster.get('a').queries.openHandlerStream('default', out)
  const subscribe = (name: string) => stream.subscribe({ name, clientId: 'client', componentName: 'app' })
  t.throws(() => NAMES.forEach(subscribe), {
    code: 'AXONIQ-1900',
    message: /myelin\.admission\.client-percent/
  })
  t.ok(out.memory.amount <= MIB / 2)
  const { length } = [...stream.registrations]
  t.doesNotThrow(() => subscribe(NAMES[0]!), 'repeating a registration costs nothing')
  await cluster.settle()
  t.equal([...cluster.get('b').queries.registrations('default')].length, length)
  stream.unsubscribeAll()
  t.ok(out.memory.amount < 2000)
})
