import t from 'tap'
import { eventService } from '../../plugins/eventstore/event-service.js'
import { CallForwarder } from '../../src/peers/index.js'
import {
  EventWithToken,
  GetAggregateEventsRequest,
  GetEventsRequest,
  TrackingToken
} from '../../src/wire/generated/event.js'
import type { GrpcMethod } from '../../src/wire/grpc/index.js'
import { decodeMessage, encodeMessage } from '../../src/wire/index.js'
import { event } from '../eventstore/store-fixture.js'
import { Caller } from '../peers/caller.js'
import { NO_INTERCEPTION } from '../support/interception.js'
import type { MemoryNode } from './memory/memory-node.js'
import { createNodes, type MemoryNodes, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

const SERVICE = '/io.axoniq.axonserver.grpc.event.EventStore'
const WAIT_MS = 3000

/** A node's event store as its clients see it. */
class EventPort {
  readonly #methods: readonly GrpcMethod[]

  constructor(
    private readonly node: MemoryNode,
    nodes: MemoryNodes
  ) {
    const { router } = node
    const service = eventService(node.eventStore, {
      interception: NO_INTERCEPTION,
      clock: virtualTime,
      stallTimeoutMs: 30_000,
      limits: { eventsMax: 1000, transactionBytesMax: 1024 * 1024 },
      messageBytesMax: 1024 * 1024
    })
    const forwarding = new CallForwarder({
      routes: router,
      calls: nodes.links.callsOf(node.name),
      clock: virtualTime,
      waitForLeaderMs: WAIT_MS
    })
    nodes.links.methodsOf(node.name).serve(service.methods, router)
    this.#methods = service.methods.map(method => forwarding.route(method))
  }

  async append(aggregate: string, sequenceNumber: number): Promise<string> {
    const caller = this.#open('AppendEvent', event(aggregate, sequenceNumber))
    return this.#outcomeOf(caller)
  }

  async snapshot(aggregate: string, sequenceNumber: number): Promise<string> {
    return this.#outcomeOf(this.#open('AppendSnapshot', event(aggregate, sequenceNumber)))
  }

  async lastToken(): Promise<number | string> {
    const caller = this.#open('GetLastToken', Buffer.alloc(0))
    const outcome = await this.#outcomeOf(caller)
    return outcome === 'OK' ? decodeMessage(TrackingToken, caller.messages[0]!).token : outcome
  }

  /** Reads an aggregate, and returns the number of messages or the error code. */
  async aggregate(aggregateId: string): Promise<number | string> {
    const request = { aggregateId, initialSequence: 0, allowSnapshots: false, maxSequence: 0, minToken: 0 }
    const caller = this.#open('ListAggregateEvents', encodeMessage(GetAggregateEventsRequest, request))
    const outcome = await this.#outcomeOf(caller)
    return outcome === 'OK' ? caller.messages.length : outcome
  }

  track(): Caller {
    const request = {
      trackingToken: 0,
      numberOfPermits: 1000,
      clientId: '',
      componentName: '',
      processor: ''
    }
    const rest = { blacklist: [], forceReadFromLeader: false }
    return this.#begin('ListEvents', encodeMessage(GetEventsRequest, { ...request, ...rest }))
  }

  #open(name: string, request: Buffer): Caller {
    const caller = this.#begin(name, request)
    caller.halfClose()
    return caller
  }

  #begin(name: string, request: Buffer): Caller {
    const method = this.#methods.find(({ path }) => path === `${SERVICE}/${name}`)!
    const caller = method.kind === 'unary' ? new Caller(method.path) : new Caller(method.path, method.open)
    if (method.kind === 'unary') method.handle(request, caller)
    else caller.send(request)
    return caller
  }

  async #outcomeOf(caller: Caller): Promise<string> {
    await until(`${this.node.name} responds to ${caller.path}`, () => caller.outcome !== undefined)
    return caller.outcome!
  }
}

function tokensOf(caller: Caller): number[] {
  return caller.messages.map(message => decodeMessage(EventWithToken, message).token)
}

t.test('a messaging-only node serves the whole event store API, even across a leader failure', async t => {
  const nodes = createNodes(t)
  const all = await nodes.form('a', 'b', 'c', 'd')
  await all[0]!.administration.setMember('default', { node: 'd', role: 'MESSAGING_ONLY' })
  await nodes.settled()
  await until('d stores nothing', () => !all[3]!.eventStore.has('default'))
  const ports = all.map(node => new EventPort(node, nodes))
  const port = ports[3]!
  const tracking = port.track()
  let count = 0
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 3; i++) t.equal(await port.append('x', count++), 'OK')
    t.equal(await port.snapshot('x', count - 1), 'OK')
    t.equal(await port.aggregate('x'), count)
    t.equal(await port.lastToken(), count - 1)
    if (round > 0) break
    await until('the events are streamed', () => tracking.messages.length === count)
    t.same(tokensOf(tracking), [0, 1, 2])
    nodes.crash(all[0]!.administration.contexts().find(({ context }) => context === 'default')!.leader!)
  }
  t.same(nodes.fatals, [])
})

t.test(
  'an isolated backup serves reads from its own replica, and rejects appends for lack of a leader',
  async t => {
    const nodes = createNodes(t)
    const all = await nodes.form('a', 'b')
    await all[0]!.administration.setMember('default', { node: 'b', role: 'PASSIVE_BACKUP' })
    await nodes.settled()
    const [a, b] = all.map(node => new EventPort(node, nodes)) as [EventPort, EventPort]
    for (let i = 0; i < 3; i++) t.equal(await b.append('x', i), 'OK')
    t.equal(await b.lastToken(), 2, 'after a read barrier')
    t.equal(await a.aggregate('x'), 3)
    nodes.crash('a')
    t.equal(await b.lastToken(), 2, 'after a while without a leader')
    t.equal(await b.aggregate('x'), 3)
    t.equal(await b.append('x', 3), 'AXONIQ-2100')
  }
)

t.test('clients of a node with a full disk read from an up-to-date replica on another node', async t => {
  const nodes = createNodes(t)
  const all = await nodes.form('a', 'b', 'c')
  const leader = all[0]!.administration.contexts().find(({ context }) => context === 'default')!.leader!
  const full = all.find(({ name }) => name !== leader)!
  const ports = new Map(all.map(node => [node.name, new EventPort(node, nodes)]))
  const [port, leaderPort] = [ports.get(full.name)!, ports.get(leader)!]
  t.equal(await port.append('x', 0), 'OK')
  const tracking = port.track()
  await until('the local events are streamed', () => tracking.messages.length === 1)

  full.disk.fs.spaceBytes = 0
  for (let i = 1; i < 4; i++) t.equal(await leaderPort.append('x', i), 'OK')
  await until('the stream ends, so that the client reopens it', () => tracking.outcome !== undefined)
  t.match(tracking.outcome, /AXONIQ-1400/)
  t.equal(await port.lastToken(), 3)
  t.equal(await port.aggregate('x'), 4)
  const again = port.track()
  await until('all events are streamed', () => again.messages.length === 4)

  full.disk.fs.spaceBytes = Number.MAX_SAFE_INTEGER
  const { router } = full
  await until(
    'the node reads from its own replica again',
    () => router.nodeFor('default', 'store') === full.name
  )
  t.equal(await port.aggregate('x'), 4)
  t.equal(again.outcome, undefined, 'a forwarded stream is not moved back')
  again.cancel()
  t.same(nodes.fatals, [])
})

t.test('a node whose replication group has stopped forwards reads and streams to other nodes', async t => {
  const nodes = createNodes(t)
  const all = await nodes.form('a', 'b', 'c', 'd')
  await all[0]!.administration.setMember('default', { node: 'd', role: 'MESSAGING_ONLY' })
  await nodes.settled()
  const { group } = all[0]!.cluster.admin.metadata.find('default')!
  const stopped = all.find(({ consensus }) => consensus.status(group)?.role === 'follower')!
  const ports = new Map(all.map(node => [node, new EventPort(node, nodes)]))
  const port = ports.get(stopped)!
  const forMessages = ports.get(all[3]!)!
  t.equal(await port.append('x', 0), 'OK')
  const tracking = port.track()
  await until('the event is streamed', () => tracking.messages.length === 1)
  stopped.consensus.raftOf(group)!.tick = () => {
    throw new Error('a rule does not hold')
  }
  await until(
    'the group has stopped on the follower',
    () => stopped.consensus.status(group)?.role === 'fatal'
  )
  await t.rejects(
    stopped.consensus.readBarrier(group),
    { code: 'AXONIQ-1100' },
    'the read can be retried on another node'
  )
  t.equal(await port.append('x', 1), 'OK')
  await until('the stream ends, because it would get no more events', () => tracking.outcome !== undefined)
  t.match(tracking.outcome, /AXONIQ-1400/)
  const again = port.track()
  await until('another node serves the stream', () => again.messages.length === 2)
  t.equal(await port.lastToken(), 1)
  t.equal(await port.aggregate('x'), 2)
  for (let i = 0; i < 4; i++) t.equal(await forMessages.aggregate('x'), 2)
})
