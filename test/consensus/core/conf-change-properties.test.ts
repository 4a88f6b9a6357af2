import * as fc from 'fast-check'
import t from 'tap'
import { ConfChanger } from '../../../src/consensus/core/changer.js'
import {
  type ConfChangeStep,
  ConfChangeType,
  decodeConfChange,
  encodeConfChange,
  Transition
} from '../../../src/consensus/core/conf-change.js'
import { restoreConfig } from '../../../src/consensus/core/restore.js'
import type { ProgressTracker } from '../../../src/consensus/core/tracker.js'
import type { ConfState, MemberId } from '../../../src/consensus/core/types.js'
import { EMPTY_CONF_STATE } from '../../../src/consensus/core/types.js'
import { describeProgress } from '../../conformance/confchange/describe-progress.js'

const RUNS = 1000
const LAST_INDEX = 10
const LIMITS = { inflightMessagesMax: 10, inflightBytesMax: 1000 }
/** A voter that no change touches, so that the configuration always has one. */
const ANCHOR: MemberId = 100

const type = fc.constantFrom(...Object.values(ConfChangeType))
const step: fc.Arbitrary<ConfChangeStep> = fc.record({ type, memberId: fc.integer({ min: 0, max: 8 }) })
const steps = fc.array(step, { maxLength: 12 })
const changerOf = (tracker: ProgressTracker) => new ConfChanger(tracker, LAST_INDEX)
const describe = (tracker: ProgressTracker) => `${tracker.config}\n${describeProgress(tracker)}`

function oneByOne(start: ProgressTracker, changes: readonly ConfChangeStep[]): ProgressTracker {
  return changes.reduce((tracker, change) => changerOf(tracker).simple([change]), start)
}

function jointly(
  start: ProgressTracker,
  changes: readonly ConfChangeStep[],
  transition: number
): ProgressTracker {
  return changerOf(changerOf(start).enterJoint({ transition, changes })).leaveJoint()
}

const add = (memberId: MemberId) => ({ type: ConfChangeType.addVoter, memberId })
const learn = (memberId: MemberId) => ({ type: ConfChangeType.addLearner, memberId })
const remove = (memberId: MemberId) => ({ type: ConfChangeType.removeNode, memberId })

t.test('a sequence of simple changes and a single joint change produce the same configuration', async t => {
  const property = fc.property(steps, steps, (before, changes) => {
    const start = oneByOne(restoreConfig(EMPTY_CONF_STATE, 0, LIMITS), [add(ANCHOR), ...before])
    const expected = describe(oneByOne(start, changes))
    for (const transition of [Transition.jointImplicit, Transition.jointExplicit]) {
      if (describe(jointly(start, changes, transition)) !== expected) return false
    }
    return true
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: RUNS }))
})

t.test('a change does not modify the original configuration', async t => {
  const property = fc.property(steps, steps, (before, changes) => {
    const start = oneByOne(restoreConfig(EMPTY_CONF_STATE, 0, LIMITS), [add(ANCHOR), ...before])
    const text = describe(start)
    jointly(start, changes, Transition.jointImplicit)
    oneByOne(start, changes)
    return describe(start) === text
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: RUNS }))
})

/** The possible roles of a member. `next` is an outgoing voter that becomes a learner. */
const ROLES = ['none', 'voter', 'learner', 'outgoing', 'both', 'next'] as const

const confState: fc.Arbitrary<ConfState> = fc
  .record({
    roles: fc.array(fc.constantFrom(...ROLES), { minLength: 1, maxLength: 9 }),
    wantsAutoLeave: fc.boolean()
  })
  .map(({ roles, wantsAutoLeave }) => {
    const ids = (...selected: string[]) =>
      roles.flatMap((role, i) => (selected.includes(role) ? [i + 1] : []))
    const outgoing = ids('outgoing', 'both', 'next')
    return {
      voters: [...ids('voter', 'both'), ANCHOR],
      outgoing,
      learners: ids('learner'),
      learnersNext: ids('next'),
      autoLeave: wantsAutoLeave && outgoing.length > 0
    }
  })

/** Builds a configuration using only configuration changes. */
function byChanges({ voters, outgoing, learners, learnersNext, autoLeave }: ConfState): ProgressTracker {
  const empty = restoreConfig(EMPTY_CONF_STATE, 0, LIMITS)
  if (outgoing.length === 0) return oneByOne(empty, [...voters.map(add), ...learners.map(learn)])
  return changerOf(oneByOne(empty, outgoing.map(add))).enterJoint({
    transition: autoLeave ? Transition.jointImplicit : Transition.jointExplicit,
    changes: [...outgoing.map(remove), ...voters.map(add), ...learners.map(learn), ...learnersNext.map(learn)]
  })
}

t.test('restoring a stored configuration gives the same result as building it from changes', async t => {
  const property = fc.property(confState, conf => {
    const restored = restoreConfig(conf, LAST_INDEX, LIMITS)
    return (
      JSON.stringify(restored.config.toConfState()) === JSON.stringify(conf) &&
      describe(restored) === describe(byChanges(conf))
    )
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: RUNS }))
})

t.test('a change round-trips through its encoding', async t => {
  const change = fc.record({
    transition: fc.constantFrom(...Object.values(Transition)),
    changes: fc.array(fc.record({ type, memberId: fc.integer({ min: 0, max: 2 ** 32 - 1 }) })),
    context: fc.uint8Array().map(bytes => Buffer.from(bytes))
  })
  fc.assert(
    fc.property(change, sent => {
      t.same(decodeConfChange(encodeConfChange(sent)), sent)
    }),
    { numRuns: 200 }
  )
})
