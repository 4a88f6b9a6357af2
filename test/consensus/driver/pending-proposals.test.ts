import t from 'tap'
import { TIMING_DEFAULTS } from '../../../src/consensus/driver/timing.js'
import { NotStoredError, OutcomeUnknownError } from '../../../src/consensus/index.js'
import { StorageFullError } from '../../../src/storage/index.js'
import { liveBytes } from '../../support/live-memory.js'
import { newGroup } from './new-group.js'

/** Creates three proposals of one byte each. The first two are in the log, at indexes 5 and 6 of term 1. */
async function threeProposals() {
  const { group, budget } = await newGroup()
  const pending = group.proposals
  const outcomes: unknown[] = [undefined, undefined, undefined]
  for (const i of outcomes.keys()) {
    const resolve = (result: unknown) => (outcomes[i] = result)
    const reject = (error: unknown) => resolve((error as Error).constructor)
    pending.add({ data: Buffer.of(i), resolve, reject, proposedMs: 0, index: 0, term: 0 })
  }
  pending.accepted(2, 5, 1)
  return { pending, budget, outcomes }
}

t.test('only proposals that never reached the log are reported as not stored', async t => {
  const expired = await threeProposals()
  expired.pending.expire(TIMING_DEFAULTS.proposalTimeoutMs)
  t.strictSame(expired.outcomes, [OutcomeUnknownError, OutcomeUnknownError, NotStoredError])
  const full = await threeProposals()
  full.pending.diskFull(new StorageFullError('disk full'))
  t.strictSame(full.outcomes, [OutcomeUnknownError, OutcomeUnknownError, StorageFullError])
  t.same([expired.budget.bytes, full.budget.bytes], [0, 0])
})

t.test('an installed state leaves the outcome unknown only for the proposals that it covers', async t => {
  const { pending, budget, outcomes } = await threeProposals()
  pending.rejectThrough(5)
  t.strictSame(outcomes, [OutcomeUnknownError, undefined, undefined])
  t.equal(budget.bytes, 2)
})

t.test(
  'a proposal whose index was reused stays pending, and succeeds if its own entry is applied',
  async t => {
    const { pending, budget, outcomes } = await threeProposals()
    pending.accepted(1, 6, 2)
    t.equal(pending.count, 3)
    pending.applied(5, 1, 'first')
    pending.applied(6, 1, 'second')
    t.strictSame(outcomes, ['first', 'second', NotStoredError])
    t.equal(budget.bytes, 0)
  }
)

t.test('an applied proposal is released while later ones are still pending', async t => {
  const pending = (await newGroup()).group.proposals
  const ignore = () => {}
  const before = await liveBytes()
  for (let index = 1; index <= 64; index++) {
    const data = Buffer.alloc(1024 * 1024)
    pending.add({ data, resolve: ignore, reject: ignore, proposedMs: 0, index: 0, term: 0 })
    pending.accepted(1, index, 1)
    pending.applied(index - 1, 1, undefined)
  }
  t.ok((await liveBytes()) - before < 8 * 1024 * 1024)
  t.equal(pending.count, 1)
})
