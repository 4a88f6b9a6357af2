import t, { type Test } from 'tap'
import { messagingInCluster } from '../fixtures.js'
import {
  connectProcessor,
  processorIdentity,
  processorInfo,
  processorSegment
} from '../processor-fixtures.js'

/**
 * Runs the balancer with one client that owns the given segments (out of two) and one that owns none. Resolves with the rounds in which a
 * segment was moved.
 */
async function roundsWithMoves(
  t: Test,
  { claimed = [0, 1], running = true, isPlanned = true, fails = false }
): Promise<number[]> {
  const { messaging, clock } = messagingInCluster({
    autoBalanced: {
      includes: () => true,
      assignedToThisNode: () => (isPlanned ? [processorIdentity] : []),
      set: async () => {}
    }
  })
  t.teardown(() => messaging.stop())
  const busy = connectProcessor(messaging, 'busy')
  if (fails) busy.respondWith('failure')
  const idle = connectProcessor(messaging, 'idle')
  const rounds: number[] = []
  for (let round = 1; round <= 10; round++) {
    busy.session.processorInfo(processorInfo({ segmentStatus: claimed.map(id => processorSegment(id, 2)) }))
    idle.session.processorInfo(processorInfo({ running }))
    clock.advance(5000)
    await new Promise(setImmediate)
    if (busy.instructions.splice(0).includes('releaseSegment 1')) rounds.push(round)
  }
  t.same(messaging.processorBalancer.stats, { attempts: rounds.length, failures: fails ? rounds.length : 0 })
  return rounds
}

t.test('a persistent imbalance is retried with exponential backoff', async t => {
  t.same(await roundsWithMoves(t, {}), [2, 4, 8])
  t.same(
    await roundsWithMoves(t, { fails: true }),
    [2, 4, 8],
    'even if the client fails to release the segment'
  )
})

t.test('nothing is moved to a paused client, while claims overlap, or by another node', async t => {
  t.same(await roundsWithMoves(t, { running: false }), [])
  t.same(await roundsWithMoves(t, { claimed: [0, 0, 1] }), [])
  t.same(await roundsWithMoves(t, { isPlanned: false }), [])
})
