import { type Index, type MemberId, UNLIMITED } from './types.js'

/** Configures the commit gate. `members` lists learners, and at least `required` of them must store an entry before it is committed. */
export interface GateRule {
  readonly members: readonly MemberId[]
  readonly required: number
}

/**
 * An additional commit condition, enforced by the leader. An entry must be stored by a majority of the voters, and also by at least
 * `required` of the learners in `members`. The gate can only delay a commit, so Raft's safety proof still holds.
 */
export class LearnerGate implements GateRule {
  members: readonly MemberId[] = []
  required = 0

  set({ members, required }: GateRule): void {
    this.members = members
    this.required = required
  }

  /** Returns the highest index stored by at least `required` of the gate's learners, or `UNLIMITED` if none are required. */
  index(match: (id: MemberId) => Index): Index {
    const needed = Math.min(this.required, this.members.length)
    if (needed <= 0) return UNLIMITED
    const matches = this.members.map(match).sort((a, b) => b - a)
    return matches[needed - 1]!
  }
}
