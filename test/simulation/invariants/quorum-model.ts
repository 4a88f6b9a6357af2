import type { GroupConfig } from '../../../src/consensus/core/group-config.js'
import type { ProgressTracker } from '../../../src/consensus/core/tracker.js'
import type { Index, MemberId } from '../../../src/consensus/core/types.js'

/**
 * Whether `has` holds for a majority of both halves of a configuration. It is implemented independently of the core, to catch bugs there.
 */
export function isMajorityOfBoth({ voters, outgoing }: GroupConfig, has: (id: MemberId) => boolean): boolean {
  return isMajority(voters, has) && (outgoing.size === 0 || isMajority(outgoing, has))
}

function isMajority(ids: ReadonlySet<MemberId>, has: (id: MemberId) => boolean): boolean {
  let count = 0
  for (const id of ids) if (has(id)) count++
  return count * 2 > ids.size
}

/** Returns the highest index that a majority of both halves has acknowledged. */
export function quorumIndex({ config, progress }: ProgressTracker): Index {
  let highest = 0
  for (const id of [...config.voters, ...config.outgoing]) {
    const match = progress.get(id)?.match ?? 0
    if (match <= highest) continue
    if (isMajorityOfBoth(config, each => (progress.get(each)?.match ?? 0) >= match)) highest = match
  }
  return highest
}

export interface CommitGate {
  readonly members: readonly MemberId[]
  readonly required: number
}

export function isGatePassed({ members, required }: CommitGate, has: (id: MemberId) => boolean): boolean {
  return members.filter(has).length >= Math.min(required, members.length)
}
