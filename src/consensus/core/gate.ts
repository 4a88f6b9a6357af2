import { type Index, type MemberId, UNLIMITED } from './types.js'

/** Configures the commit gate: `required` of the learners in `members` must have stored an entry before it is committed. */
export interface GateRule {
  readonly members: readonly MemberId[]
  readonly required: number
}

/**
 * The commit gate, which is used only on the leader. An entry is committed once a majority of the voters and `required` of the gate's
 * learners have stored it. The gate can only lower the commit index that Raft allows, so Raft's safety proof still holds.
 */
export class Gate implements GateRule {
  members: readonly MemberId[] = []
  required = 0

  set({ members, required }: GateRule): void {
    this.members = members
    this.required = required
  }

  /** Returns the highest index that `required` learners have stored, or `UNLIMITED` if none are required. */
  index(match: (id: MemberId) => Index): Index {
    const needed = Math.min(this.required, this.members.length)
    if (needed <= 0) return UNLIMITED
    const matches = this.members.map(match).sort((a, b) => b - a)
    return matches[needed - 1]!
  }
}
