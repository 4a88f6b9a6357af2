import t from 'tap'
import { statusRoute } from '../../../plugins/cluster/routes/status-route.js'
import { eventStoreMetrics } from '../../../plugins/eventstore/metrics.js'
import { event } from '../../eventstore/store-fixture.js'
import { CommandResponses, command, messagingWith } from '../../messaging/fixtures.js'
import { Handler, Subscriber } from '../../messaging/query/fixtures.js'
import { serveEvents } from '../eventstore/service-fixture.js'
import { eventually } from '../grpc/fixture.js'
import { inject, serve } from './fixtures.js'

const idle = { count: 0, oneMinuteRate: 0, fiveMinuteRate: 0, fifteenMinuteRate: 0 }

t.test('the status of a context shows its rates, counts and event trackers', async t => {
  const { node, client } = await serveEvents(t)
  const { messaging } = messagingWith()
  t.teardown(() => messaging.stop())
  const contexts = () => ['_admin', 'default']
  const app = await serve(t, [statusRoute({ messaging, eventStore: node.eventStore }, contexts)])
  const status = async (context = '') => (await inject(app, `/v1/public/status${context}`)).body

  t.same(await status(), {
    commandRate: idle,
    queryRate: idle,
    eventRate: idle,
    snapshotRate: idle,
    nrOfEvents: -1,
    nrOfSnapshots: 0,
    nrOfSubscriptionQueries: 0,
    nrOfActiveSubscriptionQueries: 0,
    nrOfSubscriptionQueriesUpdates: 0,
    eventTrackers: {}
  })

  await client.append(Array.from({ length: 120 }, (_, sequence) => event('a', sequence)))
  await t.rejects(client.append([event('a', 7)]))
  await client.aggregate({ aggregateId: 'a' })
  await client.highest('a')
  messaging.commands.context('default').dispatch(command(), new CommandResponses().reply)
  new Handler(messaging.queries)
  const subscriber = new Subscriber(messaging.queries)
  subscriber.permits(1)
  subscriber.subscribe('s1')
  const tracked = client.track()
  t.teardown(() => tracked.call.cancel())
  tracked.send({ trackingToken: 10, numberOfPermits: 5, clientId: 'reader' })
  await eventually(() => tracked.received.length === 5, 'five events have arrived')
  const appended = { count: 120, oneMinuteRate: 120, fiveMinuteRate: 120, fifteenMinuteRate: 120 }
  t.match(await status('?context=default'), {
    commandRate: { count: 1 },
    eventRate: appended,
    nrOfEvents: 119,
    nrOfActiveSubscriptionQueries: 1,
    eventTrackers: { 'reader.default': [14] }
  })
  t.match(await status('?context=_admin'), {
    eventRate: null,
    snapshotRate: null,
    eventTrackers: null,
    nrOfEvents: 0
  })
  t.match(await inject(app, '/v1/public/status?context=nowhere'), { status: 404, text: /AXONIQ-1302/ })

  const metrics = (withOldNames: boolean) =>
    new Map(
      [...eventStoreMetrics(node.eventStore, withOldNames).measurements()].map(
        ({ name, value }) => [name, value] as const
      )
    )
  const now = metrics(true)
  for (const [name, value] of Object.entries({
    'axon.event.count': 120,
    'axon.event.rate.oneMinuteRate': 120,
    'axon.snapshot.count': 0,
    'axon.events.append.throughput.count': 120,
    'axon.events.append.duration': 2,
    'axon.events.append.error.count': 1,
    'axon.events.append.saturation.active.count': 0,
    'axon.events.read.aggregate.throughput.count': 1,
    'local.lastsequence.readtime': 1
  }))
    t.equal(now.get(name), value, name)
  t.notOk(metrics(false).has('axon.event.count'), 'the old names can be disabled')
})
