import t from 'tap'
import { HANDLER_LINK_PATH } from '../../../src/messaging/peers/outbound-link.js'
import { smallAdmission } from '../../support/admission.js'
import { handler } from '../command-fixtures.js'
import { CommandResponses, command } from '../fixtures.js'
import { Handler, Subscriber } from '../query/fixtures.js'
import { TestCluster } from './cluster.js'
import type { Network } from './network.js'

type Call = ReturnType<Network['openCalls']>[number]
const TRUNCATED = Buffer.of(1)

for (const [cause, disrupt, reason] of [
  ['is half-closed', (call: Call) => call.end(), /closed by a/],
  ['carries an invalid request', (call: Call) => call.write(TRUNCATED), /RangeError/],
  [
    'carries an invalid response',
    (call: Call) => call.listener.onMessage(TRUNCATED),
    /a sent an invalid record/
  ]
] as const) {
  t.test(`a link that ${cause} fails its commands in flight, and is reopened`, async t => {
    const cluster = new TestCluster(['a', 'b'])
    const { out } = handler(cluster.get('a').commands)
    cluster.network.settle()
    const responses = new CommandResponses()
    cluster
      .get('b')
      .commands.context('default')
      .dispatch(command({ id: 'c1' }), responses.reply)
    cluster.network.settle()
    disrupt(cluster.network.openCalls('b', HANDLER_LINK_PATH)[0]!)
    cluster.network.settle()
    t.match(responses.all, [{ errorCode: 'AXONIQ-4001', errorMessage: { message: reason } }])
    cluster
      .get('b')
      .commands.context('default')
      .dispatch(command({ id: 'c2' }), responses.reply)
    cluster.clock.advance(250)
    cluster.network.settle()
    t.same(out.commandIds(), ['c1', 'c2'])
  })
}

t.test('a link is closed when its node stops reading subscription queries', async t => {
  const cluster = new TestCluster(['a'])
  cluster.start('b', {}, smallAdmission())
  new Handler(cluster.get('a').queries)
  cluster.network.settle()
  cluster.network.windowMax = 1
  const subscriber = new Subscriber(cluster.get('b').queries)
  subscriber.permits(10)
  subscriber.subscribe('s1')
  subscriber.requestInitialResult('s1', { component: 'c'.repeat(600_000) })
  t.match(subscriber.error, { code: 'AXONIQ-4001', message: /a is not reading its messages/ })
})

t.test('a subscription query is rejected if a subscriber on another node uses its id', async t => {
  const cluster = new TestCluster(['a', 'b', 'c'])
  const queryHandler = new Handler(cluster.get('a').queries)
  cluster.network.settle()
  const [first, second] = ['b', 'c'].map(node => {
    const subscriber = new Subscriber(cluster.get(node).queries)
    subscriber.permits(10)
    subscriber.subscribe('s1')
    subscriber.requestInitialResult('s1')
    cluster.network.settle()
    return subscriber
  })
  t.match(second!.error, { code: 'AXONIQ-5007' })
  queryHandler.update('s1')
  cluster.network.settle()
  t.same([first!.results, second!.results], [['update'], []])
  t.same(
    queryHandler.calls,
    ['subscribe s1', 'getInitialResult s1'],
    'only the first subscriber reaches the handler'
  )
})
