import t from 'tap'
import { clusterFigures } from '../../../plugins/dashboard/cluster-figures.js'
import { Gatherer, ROUND_MS } from '../../../plugins/dashboard/gatherer.js'
import { Rates } from '../../../plugins/dashboard/rates.js'
import { ManualClock } from '../../../src/kernel/index.js'
import type { ProcessorStatus } from '../../../src/messaging/index.js'
import { figuresOf } from './fixtures.js'

function processorAt(...tokens: number[]): ProcessorStatus {
  const context = 'default'
  const client = {
    clientId: 'c',
    componentName: 'shop',
    context,
    streamId: 's',
    tags: new Map(),
    version: ''
  }
  const segments = tokens.map((tokenPosition, segmentId) => ({
    segmentId,
    tokenPosition,
    onePartOf: tokens.length,
    caughtUp: false,
    replaying: false,
    errorState: ''
  }))
  const instances = [
    {
      client,
      segments,
      isRunning: true,
      isInError: false,
      activeThreads: 1,
      availableThreads: 0,
      capacity: 2
    }
  ]
  return {
    name: 'p',
    context,
    tokenStoreIdentifier: '',
    mode: '',
    isStreaming: true,
    loadBalancingStrategy: '',
    silentNodes: [],
    instances
  }
}

t.test('pages share one round, which is bounded, and without pages nothing is gathered', async t => {
  const clock = new ManualClock()
  const asked: number[] = []
  const gatherer = new Gatherer({
    clock,
    processors: async () => Array.from({ length: 300 }, (_, token) => processorAt(token)),
    figures: async positions => {
      asked.push(positions.length)
      return new Map()
    }
  })
  for (let page = 0; page < 10; page++) await gatherer.newest()
  clock.advance(100 * ROUND_MS)
  t.equal(gatherer.rounds, 1)
  await gatherer.newest()
  t.same(asked, [200, 200])
})

t.test('a list of processors that hangs does not hold up a round', async t => {
  const clock = new ManualClock()
  const round = new Gatherer({
    clock,
    processors: () => new Promise(() => {}),
    figures: async () => new Map()
  }).newest()
  clock.advance(ROUND_MS)
  t.same((await round).processors, [])
})

t.test(
  'the lag of a processor is that of its slowest segment, and is missing if it is not known',
  async t => {
    const store = { context: 'default', firstToken: 0, lastToken: 100, bytes: 1, eventsPerSecond: 0 }
    const nodes = new Map([
      [
        'leader',
        figuresOf({ stores: [store], timestamps: [{ context: 'default', token: 41, timestampMs: 2000 }] })
      ],
      ['late', figuresOf({ stores: [{ ...store, lastToken: 50 }] })]
    ])
    const lagOf = (status: ProcessorStatus, byNode = nodes) => {
      const { behindEvents, behindMs } = clusterFigures(byNode, [status], 9000).processors[0]!
      return [behindEvents, behindMs]
    }
    t.strictSame(lagOf(processorAt(90, 40)), [60, 7000])
    t.strictSame(lagOf(processorAt(100)), [0, 0])
    t.strictSame(lagOf(processorAt()), [undefined, undefined])
    t.strictSame(lagOf(processorAt(40), new Map()), [undefined, undefined])
  }
)

t.test('a rate follows its counter, and falls to 0 when the counter stands', async t => {
  const clock = new ManualClock()
  const rates = new Rates(clock)
  const counter = {}
  const afterSecond = (count: number) => {
    clock.advance(1000)
    return rates.perSecond(counter, count)
  }
  t.same([500, 510, 520, 520].map(afterSecond), [0, 10, 10, 8])
  t.equal(Array(60).fill(520).map(afterSecond).at(-1), 0)
})
