import t from 'tap'
import type { UnaryCall } from '../../src/wire/grpc/index.js'
import { ServerError } from '../../src/wire/index.js'
import { MIB, testOwner } from '../support/admission.js'
import { manualScheduler } from '../support/scheduler.js'
import { APPEND, APPLY, LIST, READ, type StoreNode, StoreNodes, TRACK, WAIT_MS } from './forwarding-nodes.js'

const MiB = 1024 * 1024

t.test('an append through any node is stored once, by the leader', async t => {
  const nodes = new StoreNodes()
  for (const node of nodes.all) {
    const caller = node.append(`${node.name}1`, `${node.name}2`)
    await nodes.settle()
    t.match(caller, { outcome: 'OK', received: ['stored by a'] })
    t.equal(node.memory.used, 0)
  }
  t.same(nodes.stored, ['a1 a2', 'b1 b2', 'c1 c2'])
  t.equal(nodes.a.forwarding.counts.sent, 0, 'the leader calls no other node')
})

t.test('forwards an append to the leader only after the client has half-closed', async t => {
  const nodes = new StoreNodes()
  const caller = nodes.b.open(APPEND)
  caller.send('1')
  await nodes.settle()
  t.equal(nodes.b.forwarding.counts.sent, 0)
  t.ok(nodes.b.memory.used > 0)
  caller.cancel()
  t.equal(nodes.b.memory.used, 0)
})

t.test('an append is stored once, no matter at which point the leader changes', async t => {
  const steps = ['opened', 'sent', 'halfClosed', 'arrived', 'never'] as const
  for (const changeAt of steps) {
    for (const notified of ['at once', 'later']) {
      for (const name of ['a', 'b', 'c'] as const) {
        const nodes = new StoreNodes()
        const change = () => {
          nodes.elect(nodes.b, notified === 'at once' ? nodes.all : [])
          if (notified === 'later') nodes.clock.after(300, () => nodes.elect(nodes.b))
        }
        const at = (step: (typeof steps)[number]) => step === changeAt && change()
        nodes.a.onAppend = () => {
          nodes.a.onAppend = () => {}
          at('arrived')
        }
        const caller = nodes[name].open(APPEND)
        at('opened')
        caller.send('1')
        at('sent')
        caller.send('2')
        caller.halfClose()
        at('halfClosed')
        await nodes.advance(500)
        const label = `${changeAt}, through ${name}, notified ${notified}`
        t.equal(caller.outcome, 'OK', label)
        t.same(nodes.stored, ['1 2'], label)
      }
    }
  }
})

t.test('an append waits for a leader to be elected, and is rejected after a timeout', async t => {
  for (const name of ['a', 'b'] as const) {
    const nodes = new StoreNodes()
    nodes.elect(undefined)
    const early = nodes[name].append('1')
    await nodes.advance(WAIT_MS - 100)
    t.equal(early.outcome, undefined)
    t.equal(nodes[name].forwarding.counts.waiting, 1)
    nodes.elect(nodes.b)
    await nodes.settle()
    t.equal(early.outcome, 'OK')

    nodes.elect(undefined)
    const late = nodes[name].append('2')
    await nodes.advance(WAIT_MS)
    t.equal(late.outcome, 'AXONIQ-2100')
    t.match(late.error, { message: /has no leader/ })
    t.same(nodes.stored, ['1'])
    t.equal(nodes[name].forwarding.counts.waiting, 0)
    t.equal(nodes[name].memory.used, 0)
  }
})

t.test('releases a buffered append when the service throws', async t => {
  const nodes = new StoreNodes()
  nodes.elect(undefined)
  nodes.b.onAppend = () => {
    throw new ServerError('AXONIQ-2001', 'no')
  }
  const caller = nodes.b.append('1')
  nodes.elect(nodes.b)
  await nodes.settle()
  t.equal(caller.outcome, 'AXONIQ-2001')
  t.equal(nodes.b.droppedAppends, 1)
})

t.test('an append whose connection is lost has an unknown outcome and is not retried', async t => {
  const nodes = new StoreNodes()
  nodes.a.onAppend = () => {
    nodes.links.cut('a', 'c')
    nodes.elect(nodes.b)
  }
  nodes.a.isLeader = true
  const caller = nodes.c.append('1')
  await nodes.advance(WAIT_MS)
  t.equal(caller.outcome, 'AXONIQ-10003')
  t.match(caller.error, { message: /Outcome unknown: node a was lost/ })
  t.same(nodes.stored, [])
  t.equal(nodes.c.forwarding.counts.sent, 1)
})

t.test('a write that responds with a stream is repeated only if the leader has refused it', async t => {
  const nodes = new StoreNodes()
  const caller = nodes.c.open(APPLY)
  caller.send('transformation')
  await nodes.settle()
  nodes.a.streams[0]!.call.fail(new ServerError('AXONIQ-1100', 'not the leader'))
  await nodes.advance(200)
  t.equal(nodes.a.streams.length, 2)
  nodes.links.cut('a', 'c')
  nodes.elect(nodes.b)
  await nodes.advance(200)
  t.same([caller.outcome, nodes.b.streams.length], ['AXONIQ-10003', 0])
})

/** Sends an append from node c to node a while `waitingBytes` are queued for c on the same connection. The limit is 1 MiB. */
async function appendBeside(waitingBytes: number) {
  const nodes = new StoreNodes()
  nodes.c.routes.learn({ store: 'a' })
  Object.assign(nodes.links.pipeOf('c', 'a', 'data').served.limits, { waitingBytesMax: MiB })
  const reader = nodes.c.open(TRACK)
  reader.isReading = false
  reader.send('from 0')
  await nodes.settle()
  const { call } = nodes.a.streams[0]!
  call.write(Buffer.from('1'))
  await nodes.settle()
  // The first MiB of a large event is sent, but all of it counts until the rest has been sent too.
  call.write(Buffer.alloc(waitingBytes))
  await nodes.settle()
  const append = nodes.c.append('x'.repeat(100_000))
  await nodes.settle()
  return { outcome: append.outcome, stored: nodes.stored.length }
}

t.test('an append is acknowledged even when events fill the connection to its node', async t => {
  t.same(await appendBeside(1.1 * MiB), { outcome: 'OK', stored: 1 })
})

t.test('an append whose acknowledgment cannot be sent has an unknown outcome', async t => {
  t.same(await appendBeside(2 * MiB), { outcome: 'AXONIQ-10003', stored: 1 })
})

t.test('sends an append to the next leader when the current one is unreachable', async t => {
  const nodes = new StoreNodes()
  nodes.links.stop('a')
  const caller = nodes.c.append('1')
  await nodes.advance(1000)
  t.equal(caller.outcome, undefined)
  nodes.elect(nodes.b)
  await nodes.settle()
  t.match(caller, { outcome: 'OK', received: ['stored by b'] })
})

t.test('a node does not forward a call that another node has forwarded to it', async t => {
  const nodes = new StoreNodes()
  // Node c still routes to an old leader, while node b knows the current one.
  nodes.c.routes.learn({ leader: 'b' })
  const caller = nodes.c.append('1')
  await nodes.advance(1000)
  t.equal(caller.outcome, undefined, 'b rejects the call and c retries')
  t.equal(nodes.b.forwarding.counts.sent, 0)
  t.ok(nodes.c.forwarding.counts.retried >= 5)
  nodes.c.routes.learn({ leader: 'a' })
  await nodes.settle()
  t.match(caller, { outcome: 'OK', received: ['stored by a'] })
})

t.test("the client's node rejects an invalid append immediately", async t => {
  const nodes = new StoreNodes()
  const caller = nodes.b.open(APPEND)
  for (let i = 0; i < 6; i++) caller.send('event')
  t.equal(caller.outcome, 'AXONIQ-2002')
  t.equal(nodes.b.forwarding.counts.sent, 0)
  t.equal(nodes.b.memory.used, 0)
})

t.test('charges the client for requests that are retained for a retry', async t => {
  const nodes = new StoreNodes()
  nodes.elect(undefined)
  const [first, second] = [nodes.b.append('x'.repeat(5 * MIB)), nodes.b.append('y'.repeat(5 * MIB))]
  t.equal(second.outcome, 'AXONIQ-1900')
  nodes.elect(nodes.a)
  await nodes.settle()
  t.equal(first.outcome, 'OK')
  t.equal(nodes.b.memory.used, 0)
})

t.test('an unfinished append of one client does not block the appends of others', async t => {
  const nodes = new StoreNodes()
  nodes.b.open(APPEND).send('x'.repeat(8 * MIB - 128))
  const other = nodes.b.open(APPEND, 'another client')
  other.send('y')
  other.halfClose()
  await nodes.settle()
  t.equal(other.outcome, 'OK')
})

t.test('limits the bytes of reads that are waiting for a node', async t => {
  const nodes = new StoreNodes()
  const held = nodes.c.memory.reserve(testOwner())
  held.charge(8 * MIB - 200)
  nodes.c.routes.learn({ store: undefined })
  const [first, second] = [nodes.c.read(), nodes.c.read()]
  t.equal(second.outcome, 'AXONIQ-1900')
  held.close()
  nodes.c.routes.learn({ store: 'b' })
  await nodes.settle()
  t.same(first.received, ['read from b'])
  t.equal(nodes.c.memory.used, 0)
})

t.test('a caller that cancels during its append receives nothing more', async t => {
  const nodes = new StoreNodes()
  const caller = nodes.b.append('1')
  caller.cancel()
  await nodes.settle()
  t.same(caller.received, [])
  t.equal(nodes.b.memory.used, 0)
  const refused = nodes.a.open(APPEND)
  nodes.a.onAppend = () => refused.cancel()
  nodes.a.isLeader = false
  refused.send('2')
  refused.halfClose()
  await nodes.advance(WAIT_MS)
  t.equal(nodes.a.memory.used, 0, 'even if its own node has rejected the append in the meantime')
})

t.test('serves a read locally if the node stores the context, and otherwise forwards it', async t => {
  const nodes = new StoreNodes()
  t.same(nodes.b.read().received, ['read from b'])
  const far = nodes.c.read()
  await nodes.settle()
  t.match(far, { outcome: 'OK', received: ['read from b'] })
  nodes.links.stop('b')
  const next = nodes.c.read()
  await nodes.settle()
  nodes.c.routes.learn({ store: 'a' })
  await nodes.settle()
  t.match(next, { outcome: 'OK', received: ['read from a'] })
  nodes.c.routes.learn({ store: undefined })
  const none = nodes.c.read()
  await nodes.advance(WAIT_MS)
  t.equal(none.outcome, 'AXONIQ-1400')
})

t.test('retries a list on another node if its node is lost before the first response', async t => {
  const nodes = new StoreNodes()
  const listed = (node: StoreNode) => node.streams.at(-1)!
  const caller = nodes.c.open(LIST)
  caller.send('all')
  caller.halfClose()
  await nodes.settle()
  t.same(listed(nodes.b).received, ['all', '(half-close)'])

  const begin = async () => {
    const begun = nodes.c.open(TRACK)
    begun.send('from 0')
    await nodes.settle()
    return begun
  }
  const tracking = await begin()
  listed(nodes.b).call.write(Buffer.from('1'))
  await nodes.settle()
  nodes.links.stop('b')
  t.match(tracking, { outcome: 'AXONIQ-1500', received: ['1'] })
  t.match(tracking.error, { message: /Node b, which was serving this stream, was lost/ })

  const list = nodes.c.open(LIST)
  list.send('all')
  await nodes.settle()
  t.equal(list.outcome, undefined)
  nodes.c.routes.learn({ store: 'a' })
  await nodes.settle()
  t.same(listed(nodes.a).received, ['all'])
  listed(nodes.a).call.write(Buffer.from('1'))
  listed(nodes.a).call.end()
  await nodes.settle()
  t.match(list, { outcome: 'OK', received: ['1'] })
})

t.test('retries a read on another node after a rejection', async t => {
  for (const refusing of ['a', 'b'] as const) {
    const nodes = new StoreNodes()
    let tick = 0
    nodes.c.routes.nodeFor = () => (tick++ % 2 === 0 ? 'a' : 'b')
    const refuse = (_request: Buffer, call: UnaryCall) =>
      call.fail(new ServerError('AXONIQ-1100', 'this node is being stopped'))
    Object.assign(nodes[refusing].served.find(({ path }) => path === READ)!, { handle: refuse })
    const caller = nodes.c.read()
    await nodes.settle()
    t.same(caller.received, [`read from ${refusing === 'a' ? 'b' : 'a'}`])
    t.ok(nodes.c.forwarding.counts.sent <= 2, 'no node is tried again after it rejected the read')
  }
})

t.test('balances forwarded reads across the nodes that store the context', async t => {
  const nodes = new StoreNodes()
  let tick = 0
  nodes.c.routes.nodeFor = () => (tick++ % 2 === 0 ? 'a' : 'b')
  const reads = [nodes.c.read(), nodes.c.read()]
  await nodes.settle()
  t.same(
    reads.map(({ received }) => received),
    [['read from a'], ['read from b']]
  )
})

t.test('a proxied stream propagates backpressure in both directions', async t => {
  const nodes = new StoreNodes()
  const caller = nodes.c.open(TRACK)
  caller.send('from 0')
  await nodes.settle()
  const served = nodes.b.streams[0]!
  const event = Buffer.alloc(10_000)
  caller.isReading = false
  let written = 0
  for (let tick = 0; tick < 100; tick++) {
    while (served.call.write(event) && written < 1000) written++
    await nodes.settle()
    if (!served.received.includes('(drain)')) break
    served.received.length = 0
  }
  t.ok(written < 100, `${written} events of 10 KB are in flight to a client that is not reading`)
  caller.drain()
  await nodes.settle()
  t.ok(served.received.includes('(drain)'))

  served.call.pause()
  let sent = 0
  while (!caller.isPaused && sent < 1000) {
    caller.send(event)
    sent++
  }
  t.ok(sent < 100, `${sent} requests of 10 KB are in flight to a node that is not reading`)
  served.call.resume()
  await nodes.settle()
  t.equal(caller.isPaused, false)
  caller.halfClose()
  await nodes.settle()
  t.equal(served.received.at(-1), '(half-close)')
  t.equal(caller.outcome, 'OK')
})

t.test('a proxied stream forwards its backlog only in its turn', async t => {
  const { scheduler, clock, iterate } = manualScheduler()
  const nodes = new StoreNodes({ scheduler })
  const caller = nodes.c.open(TRACK)
  caller.send('from 0')
  await nodes.settle()
  for (let sent = 0; !caller.isPaused && sent < 1000; sent++) caller.send(Buffer.alloc(10_000))
  scheduler.run('<others>', () => clock.advance(50))
  await nodes.settle()
  t.same([caller.isPaused, scheduler.waiting], [true, 1])
  await iterate()
  t.notOk(caller.isPaused)
})

t.test('a stream from the leader ends when another node becomes the leader', async t => {
  for (const name of ['a', 'c'] as const) {
    const nodes = new StoreNodes()
    const caller = nodes[name].open(TRACK)
    caller.send('from the leader')
    await nodes.settle()
    t.same(nodes.a.streams[0]!.received, ['from the leader'])
    nodes.c.routes.learn({ store: 'a' })
    await nodes.settle()
    t.equal(caller.outcome, undefined)
    nodes.elect(nodes.b)
    await nodes.settle()
    t.match(caller.outcome, /AXONIQ-1400/)
    const own = nodes[name].open(TRACK)
    own.send('from anybody')
    await nodes.settle()
    nodes.elect(nodes.a)
    await nodes.settle()
    t.equal(own.outcome, undefined)
    own.cancel()
  }
})

t.test('a call stops waiting for a leader when its node becomes cut off', async t => {
  const nodes = new StoreNodes()
  nodes.elect(undefined)
  const first = nodes.b.append('first')
  await nodes.settle()
  nodes.b.routes.learn({ cutOff: 'b' })
  await nodes.settle()
  t.match(first.outcome, /AXONIQ-2100/)
  nodes.b.append('second')
  await nodes.settle()
  nodes.elect(nodes.a)
  await nodes.settle()
  t.same(nodes.stored, ['second'], 'a later call waits as usual')
})

t.test('a stream fails instead of going silent when its replica is cut off', async t => {
  for (const name of ['b', 'c'] as const) {
    const nodes = new StoreNodes()
    const open = async () => {
      const caller = nodes[name].open(TRACK)
      caller.send('from anybody')
      await nodes.settle()
      return caller
    }
    const wait = async (ms: number) => {
      nodes.clock.advance(ms)
      await nodes.settle()
    }
    const first = await open()
    nodes[name].routes.learn({ cutOff: 'b' })
    await nodes.settle()
    t.match(first.outcome, /AXONIQ-1400/)
    const second = await open()
    await wait(50_000)
    t.equal(second.outcome, undefined, 'it can be reopened, to read the events that the replica has')
    await wait(10_000)
    t.match(second.outcome, /AXONIQ-1400/)
  }
})

t.test('a stream from the local replica ends when that replica falls behind', async t => {
  const nodes = new StoreNodes()
  nodes.b.routes.learn({ store: 'b' })
  const caller = nodes.b.open(TRACK)
  caller.send('from anybody')
  await nodes.settle()
  t.same(nodes.b.streams[0]!.received, ['from anybody'])
  nodes.b.routes.learn({ store: 'a' })
  await nodes.settle()
  t.match(caller.outcome, /AXONIQ-1400/)
})

t.test('a stopping node ends all proxied streams, including those opened during shutdown', async t => {
  const nodes = new StoreNodes()
  const before = nodes.c.open(TRACK)
  before.send('from 0')
  const list = nodes.c.open(LIST)
  list.send('all')
  list.halfClose()
  await nodes.settle()
  nodes.c.forwarding.drain()
  const meanwhile = nodes.c.open(TRACK)
  meanwhile.send('from the leader')
  await nodes.settle()
  t.match([before.outcome, meanwhile.outcome], [/AXONIQ-1400/, /AXONIQ-1400/])
  t.same(nodes.b.streams[0]!.received, ['from 0', '(cancel)'])
})

t.test('a stream buffers its requests while it waits for a node to serve it', async t => {
  const nodes = new StoreNodes()
  nodes.c.routes.learn({ store: undefined })
  const caller = nodes.c.open(TRACK)
  caller.send('from 0')
  caller.send('more')
  t.equal(caller.isPaused, true)
  await nodes.advance(500)
  nodes.c.routes.learn({ store: 'b' })
  await nodes.settle()
  t.equal(caller.isPaused, false)
  t.same(nodes.b.streams[0]!.received, ['from 0', 'more'])
  caller.cancel()
  await nodes.settle()
  t.equal(nodes.b.streams[0]!.received.at(-1), '(cancel)')
})
