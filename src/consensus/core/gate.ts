import { type Index, type MemberId, UNLIMITED } from './types.js'

/** The learners that must have an entry before it is committed, and how many of them are required. */
export interface GateRule {
  readonly members: readonly MemberId[]
  readonly required: number
}

/**
 * The commit gate: an entry is committed only when a majority of the voters and `required` of these learners have it on disk. The
 * gate can only lower the commit index that Raft allows, so the proofs of Raft stay valid. Only the leader uses it.
 */
export class Gate implements GateRule {
  members: readonly MemberId[] = []
  required = 0

  set({ members, required }: GateRule): void {
    this.members = members
    this.required = required
  }

  /** The highest index that enough learners have. Unlimited when no learner is required. */
  index(match: (id: MemberId) => Index): Index {
    const needed = Math.min(this.required, this.members.length)
    if (needed <= 0) return UNLIMITED
    const matches = this.members.map(match).sort((a, b) => b - a)
    return matches[needed - 1]!
  }
}
