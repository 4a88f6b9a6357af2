import type { Member } from '../../consensus/index.js'
import type { ClusterMetadata } from './cluster-metadata.js'
import { type ContextRecord, initialMembersOf } from './records.js'

/** What the connected nodes report about a context's progress towards its first election. */
export interface FirstElectionState {
  /** Whether any replica has an entry from an elected leader. */
  readonly hasHadLeader: boolean
  /** The nodes on which a replica is running. */
  readonly running: readonly string[]
}

/**
 * Finds a context that could no longer elect its first leader after the change from `before` to `after`. Also returns the initial members
 * that the election needs.
 *
 * An initial member that is being removed keeps voting if it already has a replica, but it never creates one. It may have voted before with
 * another replica under the same id, and Raft allows only one vote per term (§5.2).
 */
export function findContextUnableToElectFirstLeader(
  before: ClusterMetadata,
  after: ClusterMetadata,
  factsOf: (context: ContextRecord) => FirstElectionState
): { readonly context: string; readonly needed: readonly string[] } | undefined {
  for (const context of after.contexts) {
    const voters = initialMembersOf(context).filter(({ role }) => role === 'PRIMARY')
    const desiredIn = (metadata: ClusterMetadata, { id }: Member) =>
      metadata.membersOf(context).find(member => member.id === id)
    const departing = voters.flatMap(voter =>
      desiredIn(after, voter) ? [] : (desiredIn(before, voter) ?? [])
    )
    if (departing.length === 0) continue
    const { hasHadLeader, running } = factsOf(context)
    const available = voters.filter(voter => desiredIn(after, voter) || running.includes(voter.node))
    const needed = departing.map(({ node }) => node).filter(node => !running.includes(node))
    if (!hasHadLeader && needed.length > 0 && available.length * 2 <= voters.length)
      return { context: context.name, needed }
  }
  return undefined
}
