import t from 'tap'
import { autocluster } from '../../src/cluster/index.js'
import { ManualClock, silentLogger } from '../../src/kernel/index.js'
import { until } from './memory/memory-nodes.js'

t.test('the first node bootstraps its cluster as soon as its disk has free space', async t => {
  const clock = new ManualClock()
  const own = { host: 'a', port: 8224 }
  const reasons: (string | undefined)[] = []
  let isFull = true
  const administration = {
    node: 'a',
    isInitialised: false,
    join: async () => {},
    initialise: async () => {
      if (isFull) throw new Error('the disk is full')
      administration.isInitialised = true
    }
  }
  const formed = autocluster({
    first: own,
    own,
    contexts: ['default'],
    administration,
    guard: {
      findCluster: async () => undefined,
      findMember: async () => undefined,
      bootstrapProvisionally: bootstrap => bootstrap()
    },
    policy: { peers: [], mayTakeOver: false },
    clock,
    log: silentLogger,
    onWaiting: reason => void reasons.push(reason)
  })
  const passing = setInterval(() => clock.advance(1000), 1)
  t.teardown(() => clearInterval(passing))
  await Promise.race([formed, until('the reason for waiting is reported', () => reasons.length > 0)])
  isFull = false
  await formed
  t.same([reasons[0], reasons.at(-1)], ['the disk is full', undefined])
})
