import t from 'tap'
import { combineStats } from '../../../../plugins/add-ons/dashboard/cluster-stats.js'
import { MessageRates } from '../../../../plugins/add-ons/dashboard/message-rates.js'
import { RateTracker } from '../../../../plugins/add-ons/dashboard/rate-tracker.js'
import {
  COLLECTION_INTERVAL_MS,
  StatsCollector
} from '../../../../plugins/add-ons/dashboard/stats-collector.js'
import { sumHandlers } from '../../../../plugins/add-ons/dashboard/sums.js'
import { buildUserState } from '../../../../plugins/add-ons/dashboard/user-state.js'
import { ManualClock } from '../../../../src/kernel/index.js'
import { ALL_RIGHTS } from '../../../../src/wire/index.js'
import { handler } from '../../../messaging/command-fixtures.js'
import { command } from '../../../messaging/fixtures.js'
import { TestCluster } from '../../../messaging/peers/cluster.js'
import { connect } from '../../../messaging/platform-fixtures.js'
import { Caller, Handler, queryRequest } from '../../../messaging/query/fixtures.js'
import { stagedCluster } from '../../../support/staged-cluster.js'
import { nodeStats } from './fixtures.js'

t.test('dashboards share one collection round, and nothing is collected while none is open', async t => {
  const clock = new ManualClock()
  const collector = new StatsCollector({ clock, processors: async () => [], stats: async () => new Map() })
  for (let page = 0; page < 10; page++) await collector.latest()
  clock.advance(100 * COLLECTION_INTERVAL_MS)
  t.equal(collector.rounds, 1)
  await collector.latest()
  t.equal(collector.rounds, 2)
})

t.test('a hung processor listing does not delay a round', async t => {
  const clock = new ManualClock()
  const round = new StatsCollector({
    clock,
    processors: () => new Promise(() => {}),
    stats: async () => new Map()
  }).latest()
  clock.advance(COLLECTION_INTERVAL_MS)
  t.same((await round).processors, [])
})

t.test('a rate follows its counter, and falls to 0 when the counter stops increasing', async t => {
  const clock = new ManualClock()
  const rates = new RateTracker(clock)
  const counter = {}
  const afterSecond = (count: number) => {
    clock.advance(1000)
    return rates.perSecond(counter, count)
  }
  t.same([500, 510, 520, 520].map(afterSecond), [0, 10, 10, 8])
  t.equal(Array(60).fill(520).map(afterSecond).at(-1), 0)
})

t.test('all dashboards resume when the round expires, regardless of when they joined it', async t => {
  const clock = new ManualClock()
  const collector = new StatsCollector({ clock, processors: async () => [], stats: async () => new Map() })
  await collector.latest()
  clock.advance(COLLECTION_INTERVAL_MS - 1)
  await collector.latest()
  const late = collector.roundExpired().then(() => collector.latest())
  await new Promise(setImmediate)
  clock.advance(1)
  await late
  t.equal(collector.rounds, 2)
})

t.test('counts waiting messages and errors per name, regardless of the node of the sender', async t => {
  const cluster = new TestCluster(['a', 'b'])
  const [a, b] = [cluster.get('a'), cluster.get('b')]
  handler(a.commands, { permits: 1, names: ['order', 'cancel'] })
  const responder = new Handler(a.queries, { permits: 1 })
  responder.subscribe('list', 'Item')
  connect(b, { clientId: 'caller' })
  cluster.network.settle()
  for (const name of ['order', 'order', 'order', 'cancel'])
    b.commands.context('default').dispatch(command({ name }), () => {})
  for (const query of ['find', 'list'])
    b.queries.query('default', queryRequest({ id: query, query }), new Caller())
  cluster.network.settle()
  responder.fail('find')
  responder.complete('find')
  cluster.network.settle()
  const rows = sumHandlers([a, b].flatMap(node => new MessageRates(node, cluster.clock).read().handlers))
  t.same(
    rows.map(({ name, instances, waiting, errors }) => [name, instances, waiting, errors]),
    [
      ['cancel', 1, 1, 0],
      ['find', 1, 0, 1],
      ['list', 1, 1, 0],
      ['order', 1, 2, 0]
    ]
  )
})

t.test(
  'a stream is matched with the clients of its own context, also by a leader of release 0.5',
  async t => {
    const administration = stagedCluster()
    administration.form('north', 'south')
    const segment = {
      segment: 0,
      position: 0,
      lag: 1,
      clientId: 'one',
      error: 'ada@example.org',
      suspect: undefined
    }
    const streams = ['north', 'south'].map(context => ({
      ...{
        context,
        id: 'mails',
        name: 'mails',
        policy: '',
        filter: '',
        clients: 1,
        segmentCount: 1,
        segments: [segment]
      },
      ...{ lag: 1, isPaused: false, isStalled: false, isInError: true, parkedCount: 2, parked: [] }
    }))
    const clients = ['north', 'south'].map(context => ({
      context,
      id: 'one',
      application: `${context}-app`,
      node: 'node-2',
      version: '',
      tags: {}
    }))
    const combined = combineStats(
      new Map([
        ['node-1', nodeStats({ streams })],
        ['node-2', nodeStats({ clients })]
      ]),
      []
    )
    const sources = { administration, wait: undefined, clock: new ManualClock() }
    const state = buildUserState(sources, combined, { rights: ALL_RIGHTS, wantsDetails: false })
    t.match(state.streams, [
      { applications: { length: 1, 0: 'north-app' }, failedEvents: 3, errorsPerSecond: 0 },
      { applications: { length: 1, 0: 'south-app' } }
    ])
    t.notMatch(JSON.stringify(state), segment.error)
  }
)

t.test('the progress of transformations is listed by node name', async t => {
  const administration = stagedCluster()
  administration.form('default')
  const progress = (eventsLeft: number) =>
    nodeStats({
      transformations: [
        { context: 'default', newest: [], eventsLeft, oldContent: 'kept', obstacle: undefined }
      ]
    })
  const byNode = new Map([
    ['node-2', progress(7)],
    ['node-1', progress(0)]
  ])
  const combined = combineStats(byNode, [])
  const sources = { administration, wait: undefined, clock: new ManualClock() }
  const { contexts } = buildUserState(sources, combined, { rights: ALL_RIGHTS, wantsDetails: false })
  t.match(contexts.find(({ name }) => name === 'default')?.transformations?.work, [
    { node: 'node-1', eventsLeft: 0 },
    { node: 'node-2', eventsLeft: 7 }
  ])
})
