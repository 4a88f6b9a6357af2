import type { ConfState, MemberId } from './types.js'

/** The voters and learners of a group (`tracker.Config` in etcd). The configuration is joint while `outgoing` is not empty (Raft §6). */
export class GroupConfig {
  voters = new Set<MemberId>()
  outgoing = new Set<MemberId>()
  learners = new Set<MemberId>()
  /** Demoted voters. They keep voting until the group leaves the joint configuration, and then become learners. */
  learnersNext = new Set<MemberId>()
  autoLeave = false

  get isJoint(): boolean {
    return this.outgoing.size > 0
  }

  /** Creates a configuration from its stored form, or copies an existing configuration. */
  static from(source: ConfState | GroupConfig): GroupConfig {
    const config = new GroupConfig()
    config.voters = new Set(source.voters)
    config.outgoing = new Set(source.outgoing)
    config.learners = new Set(source.learners)
    config.learnersNext = new Set(source.learnersNext)
    config.autoLeave = source.autoLeave
    return config
  }

  toConfState(): ConfState {
    return {
      voters: sortedIds(this.voters),
      outgoing: sortedIds(this.outgoing),
      learners: sortedIds(this.learners),
      learnersNext: sortedIds(this.learnersNext),
      autoLeave: this.autoLeave
    }
  }

  toString(): string {
    let text = `voters=${describe(this.voters)}`
    if (this.isJoint) text += `&&${describe(this.outgoing)}`
    if (this.learners.size > 0) text += ` learners=${describe(this.learners)}`
    if (this.learnersNext.size > 0) text += ` learners_next=${describe(this.learnersNext)}`
    return this.autoLeave ? `${text} autoleave` : text
  }
}

export function sortedIds(ids: Iterable<MemberId>): MemberId[] {
  return [...ids].sort((a, b) => a - b)
}

function describe(ids: ReadonlySet<MemberId>): string {
  return `(${sortedIds(ids)
    .map(id => id.toString(16))
    .join(' ')})`
}
