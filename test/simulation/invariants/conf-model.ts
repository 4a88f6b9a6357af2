import { type ConfChange, ConfChangeType, Transition } from '../../../src/consensus/core/conf-change.js'
import type { ConfState, MemberId } from '../../../src/consensus/core/types.js'
import { demand } from '../world/violation.js'

/** Returns the configuration that results from a change. This is a simple reference model of Raft's membership changes. */
export function nextConf(conf: ConfState, { transition, changes }: ConfChange): ConfState {
  if (changes.length === 0 && transition === Transition.auto) return leave(conf)
  const isJoint = transition !== Transition.auto || changes.length > 1
  demand(conf.outgoing.length === 0, 'configuration', () => 'a change was applied to a joint configuration')
  const outgoing = isJoint ? conf.voters : []
  let { voters, learners, learnersNext } = conf
  const without = (ids: readonly MemberId[], id: MemberId) => ids.filter(each => each !== id)
  for (const { type, memberId } of changes) {
    const isVoter = voters.includes(memberId)
    const isKnown =
      isVoter || learners.includes(memberId) || learnersNext.includes(memberId) || outgoing.includes(memberId)
    if (type === ConfChangeType.addVoter) {
      voters = [...without(voters, memberId), memberId]
      learners = without(learners, memberId)
      learnersNext = without(learnersNext, memberId)
    } else if (type === ConfChangeType.removeNode && isKnown) {
      voters = without(voters, memberId)
      learners = without(learners, memberId)
      learnersNext = without(learnersNext, memberId)
    } else if (type === ConfChangeType.addLearner && !learners.includes(memberId)) {
      voters = without(voters, memberId)
      if (outgoing.includes(memberId)) learnersNext = [...without(learnersNext, memberId), memberId]
      else learners = [...learners, memberId]
    }
  }
  const autoLeave = isJoint && transition !== Transition.jointExplicit
  const next = sorted({ voters, outgoing, learners, learnersNext, autoLeave })
  checkOverlap(conf, next, isJoint)
  return next
}

export function confKey({ voters, outgoing, learners, learnersNext, autoLeave }: ConfState): string {
  return `${voters}|${outgoing}|${learners}|${learnersNext}|${autoLeave}`
}

function leave(conf: ConfState): ConfState {
  demand(conf.outgoing.length > 0, 'configuration', () => 'tried to leave a configuration that is not joint')
  const learners = [...conf.learners, ...conf.learnersNext]
  return sorted({ voters: conf.voters, outgoing: [], learners, learnersNext: [], autoLeave: false })
}

/** Without joint consensus at most one voter may change, so that the old and new majorities overlap (Raft §6, dissertation §4.1). */
function checkOverlap(before: ConfState, after: ConfState, isJoint: boolean): void {
  if (isJoint) return
  const removed = before.voters.filter(id => !after.voters.includes(id)).length
  const added = after.voters.filter(id => !before.voters.includes(id)).length
  demand(
    removed + added <= 1,
    'configuration',
    () => `${removed + added} voters changed without a joint configuration`
  )
}

function sorted(conf: ConfState): ConfState {
  const up = (ids: readonly MemberId[]) => [...ids].sort((a, b) => a - b)
  return {
    voters: up(conf.voters),
    outgoing: up(conf.outgoing),
    learners: up(conf.learners),
    learnersNext: up(conf.learnersNext),
    autoLeave: conf.autoLeave
  }
}
