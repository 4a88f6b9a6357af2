import t, { type Test } from 'tap'
import { CallForwarder } from '../../src/peers/index.js'
import { AppendEventsResponse } from '../../src/wire/generated/dcb.js'
import { decodeMessage } from '../../src/wire/index.js'
import { source } from '../eventstore/dcb/dcb-fixture.js'
import { appendRequest, sourceRequest, tagsRequest } from '../support/dcb-messages.js'
import { DcbPort, dcbServiceOf } from '../support/dcb-port.js'
import { becomes } from '../support/retry.js'
import { createNodes, join, until } from './memory/memory-nodes.js'
import { virtualTime } from './memory/virtual-time.js'

const ALL = { from: 0, criteria: [] }
const NOT_MET = {
  code: 'AXONIQ-0001',
  description: /ConsistencyConditionException: Consistency condition is not met\.$/
}
const reserve = (id: string) =>
  appendRequest([{ id, name: 'Reserved', tags: ['seat=1'] }], { from: 0, criteria: [{ tags: ['seat=1'] }] })

/** Forms a three-node cluster with a DCB context, and returns the DCB port of a follower along with the nodes. */
async function cluster(t: Test) {
  const nodes = createNodes(t)
  const all = [await nodes.start('a'), await nodes.start('b'), await nodes.start('c')]
  await all[0]!.administration.initialise(['default'], ['default'])
  for (const node of all.slice(1)) await join(node, all[0]!)
  await nodes.settled()
  for (const { name, eventStore, router } of all)
    nodes.links.methodsOf(name).serve(dcbServiceOf(eventStore).methods, router)
  const leader = nodes.node(all[0]!.router.nodeFor('default', 'leader')!)
  const follower = all.find(node => node !== leader)!
  const forwarding = new CallForwarder({
    routes: follower.router,
    calls: nodes.links.callsOf(follower.name),
    clock: virtualTime,
    waitForLeaderMs: 20_000
  })
  const methods = dcbServiceOf(follower.eventStore).methods.map(method => forwarding.route(method))
  return { nodes, leader, follower, port: new DcbPort({ methods }) }
}

for (const [when, isConditional] of [
  ['before', true],
  ['after', true],
  ['after', false]
] as const) {
  const claim = isConditional
    ? 'a conditional append is stored once'
    : 'an unconditional append is not retried'
  t.test(`${claim} when the leader crashes ${when} committing it`, async t => {
    const { nodes, leader, follower, port } = await cluster(t)
    const store = leader.eventStore.get('default')
    const propose = store.propose.bind(store)
    store.propose = async entry => {
      if (when === 'after') await propose(entry)
      virtualTime.defer(() => nodes.crash(leader.name))
      return new Promise(() => {})
    }
    if (isConditional) {
      const [response] = await port.call('/Append', reserve('mine'))
      t.same(decodeMessage(AppendEventsResponse, response!), {
        sequenceOfTheFirstEvent: 0,
        transactionSize: 1,
        consistencyMarker: 1
      })
    } else
      await t.rejects(port.call('/Append', appendRequest([{ id: 'mine', name: 'A', tags: [] }])), {
        code: 'AXONIQ-10003'
      })
    await becomes('the event is stored exactly once', () => source(follower.eventStore.get('default'), ALL), [
      'mine'
    ])
  })
}

t.test('a follower responds like the leader, even when its own replica falls behind', async t => {
  const { nodes, follower, port } = await cluster(t)
  const stream = port.open('/Stream', sourceRequest(ALL))
  await port.call('/Append', reserve('first'))
  await t.rejects(port.call('/Append', reserve('second')), NOT_MET)
  await until('the event is streamed', () => stream.messages.length === 1)
  follower.disk.fs.spaceBytes = 0
  await port.call('/RemoveTags', tagsRequest(0, ['seat=1']))
  await port.call('/Append', reserve('second'))
  await until('the stream fails, so that its client reopens it', () => stream.outcome === 'AXONIQ-1400')
  const again = port.open('/Stream', sourceRequest(ALL))
  await until('another node streams both events', () => again.messages.length === 2)
  again.cancel()
  t.equal((await port.call('/Source', sourceRequest(ALL))).length, 3)
  follower.disk.fs.spaceBytes = Number.MAX_SAFE_INTEGER
  t.same(nodes.fatals, [])
})
