import { EMPTY_CONF_STATE } from '../../../src/consensus/core/index.js'
import { Group } from '../../../src/consensus/driver/group/group.js'
import { loadInitialState } from '../../../src/consensus/driver/lifecycle/initial-state.js'
import { createSharedResources } from '../../../src/consensus/driver/shared.js'
import { ManualClock, silentLogger } from '../../../src/kernel/index.js'
import { HeldLog } from './held-log.js'
import { Recorder } from './recorder.js'

/** Creates member 1 of a new group of five, on the nodes `n1` to `n5`. It has applied the five bootstrap entries, and gets no ticks. */
export async function newGroup() {
  const shared = createSharedResources({
    node: 'n1',
    log: new HeldLog(),
    clock: new ManualClock(),
    runtime: { defer: task => setImmediate(task) },
    random: () => 0.5,
    logger: silentLogger,
    onFatal: error => {
      throw error
    }
  })
  await shared.log.open(new Map())
  const voters = [1, 2, 3, 4, 5]
  const members = voters.map(id => ({ id, node: `n${id}`, role: 'PRIMARY' as const, priority: 0 }))
  const membership = { self: 1, conf: { ...EMPTY_CONF_STATE, voters }, members }
  const initialState = await loadInitialState(1, { index: 0, term: 0, membership }, shared)
  const machine = new Recorder()
  return { group: new Group(1, machine, initialState, shared), machine, budget: shared.budget }
}
