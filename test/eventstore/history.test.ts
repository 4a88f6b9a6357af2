import t from 'tap'
import { checkHistory, currentHistory } from '../../src/eventstore/index.js'
import { newDisk, openEmpty } from '../storage/segments/stores.js'
import { Model } from '../storage/segments/transactions.js'

/** The history of a `Model` with two transactions. Applications store such texts, so it must never change. */
const HISTORY = '2.1700000000002.cluster-1-uid'

/** A replica that has the first transaction, and gets the second during its read barrier if it has a leader. */
async function laggingReplica(hasLeader: boolean) {
  const model = new Model()
  const state = { segments: await openEmpty(newDisk()) }
  model.append(state.segments, [1])
  const sequencer = { isLeaderlessBackup: () => !hasLeader }
  return {
    name: 'orders',
    options: { cluster: 'cluster', contextId: 1, uid: 'uid', group: 1, sequencer },
    state,
    read: <T>(read: (current: typeof state) => Promise<T>) => read(state),
    async caughtUp() {
      if (hasLeader) model.append(state.segments, [1])
    }
  }
}

t.test('a replica that lags does not take a history for replaced', async t => {
  const replica = await laggingReplica(true)
  await t.resolves(checkHistory(replica, HISTORY))
  t.equal(currentHistory(replica), HISTORY)
  await t.rejects(checkHistory(await laggingReplica(false), HISTORY), { code: 'AXONIQ-2100' })
})
