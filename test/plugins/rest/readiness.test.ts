import t from 'tap'
import { readinessHealth } from '../../../plugins/rest/readiness.js'
import { type KernelPhase, ManualClock } from '../../../src/kernel/index.js'
import { stagedCluster } from '../../support/staged-cluster.js'

function start(requiresCluster = false) {
  const administration = stagedCluster()
  const clock = new ManualClock()
  const info: { phase: KernelPhase } = { phase: 'starting' }
  const cutOff = { isIsolated: false }
  const { check } = readinessHealth(info, administration, clock, {
    timeoutMs: 30_000,
    requiresCluster,
    isIsolated: () => cutOff.isIsolated
  })
  return { cutOff, administration, clock, info, check }
}

const because = (reason: RegExp) => ({ status: 'OUT_OF_SERVICE', details: { reason } })

t.test('a node is ready from the end of startup until shutdown starts, unless it is isolated', async t => {
  const { info, check, cutOff } = start()
  t.match(check(), because(/starting/))
  info.phase = 'ready'
  t.same(check(), { status: 'UP' }, 'even if it is not in a cluster')
  cutOff.isIsolated = true
  t.match(check(), because(/cut off/))
  cutOff.isIsolated = false
  t.same(check(), { status: 'UP' })
  info.phase = 'stopping'
  t.match(check(), because(/stopping/))
})

t.test(
  'a node reports the context that it is waiting for, and stays ready once it has become ready',
  async t => {
    const { administration, info, check } = start()
    administration.form('default')
    administration.disturb('default', { leader: null })
    info.phase = 'ready'
    t.match(check(), because(/default has no leader/))
    administration.disturb('default', { leader: 'node-1' })
    t.same(check(), { status: 'UP' })
    administration.disturb('default', { leader: null })
    t.same(check(), { status: 'UP' })
  }
)

t.test('a node without a quorum is ready even if nobody has probed it before', async t => {
  const { administration, clock, info, check } = start()
  administration.form('default')
  clock.advance(1000)
  info.phase = 'ready'
  clock.advance(1000)
  administration.disturb('default', { leader: null })
  t.same(check(), { status: 'UP' })
})

t.test('a node becomes ready after a timeout, because other nodes may not start until it is', async t => {
  const { administration, clock, info, check } = start()
  administration.form('default')
  administration.disturb('default', { leader: null })
  info.phase = 'ready'
  t.match(check(), because(/default/))
  clock.advance(31_000)
  t.same(check(), { status: 'UP' })
})

t.test('a node that has lost its journal is not ready until it has regained its roles', async t => {
  const { administration, info, check } = start()
  administration.isRejoining = true
  info.phase = 'ready'
  t.match(check(), because(/lost its journal/))
  administration.isRejoining = false
  t.same(check(), { status: 'UP' })
})

t.test('a node that joins a cluster is not ready until its roles have taken effect', async t => {
  const { administration, info, check } = start()
  administration.isJoining = true
  info.phase = 'ready'
  t.match(check(), because(/not fully joined/))
  administration.isJoining = false
  t.same(check(), { status: 'UP' })
})

t.test('if readiness requires the cluster, the timeout applies only once the node is part of it', async t => {
  const { administration, clock, info, check } = start(true)
  info.phase = 'ready'
  t.match(check(), because(/not in a cluster/))
  administration.form('default')
  for (const context of ['_admin', 'default']) administration.disturb(context, { leader: null })
  clock.advance(31_000)
  t.match(check(), because(/no leader/), 'not while it is cut off')
  administration.disturb('_admin', { leader: 'node-1' })
  for (const state of ['isJoining', 'isRejoining'] as const) {
    administration[state] = true
    t.match(check(), because(/not fully/), `not while it ${state}`)
    administration[state] = false
  }
  t.same(check(), { status: 'UP' }, 'one context without a leader does not keep it from serving the others')
})

t.test('an unregistered node is not ready until it has been registered again and has joined', async t => {
  const { administration, clock, info, check } = start()
  info.phase = 'ready'
  t.same(check(), { status: 'UP' })
  administration.isUnregistered = true
  clock.advance(31_000)
  t.match(check(), because(/removed from its cluster/))
  Object.assign(administration, { isUnregistered: false, isJoining: true })
  t.match(check(), because(/not fully joined/))
  administration.isJoining = false
  t.same(check(), { status: 'UP' })
})
