import type { Member } from '../../consensus/index.js'
import type { ClusterMetadata } from './cluster-metadata.js'
import type { ContextRecord } from './records.js'

/** What the connected nodes report about a context's replicas, as far as its first election is concerned. */
export interface FirstElectionFacts {
  /** Whether any replica has an entry from an elected leader. */
  readonly hasHadLeader: boolean
  /** The nodes on which a replica is running. */
  readonly running: readonly string[]
}

/**
 * Returns a context that the change from `before` to `after` would leave without a quorum for its first election, together with the initial
 * members that it still needs. An initial member that is no longer desired keeps an existing replica and votes until the group removes it.
 * However, it never creates a replica, because it might already have had and lost one under the same id (Raft §5.2: one vote per term).
 */
export function findContextWithoutFirstQuorum(
  before: ClusterMetadata,
  after: ClusterMetadata,
  factsOf: (context: ContextRecord) => FirstElectionFacts
): { readonly context: string; readonly needed: readonly string[] } | undefined {
  for (const context of after.contexts) {
    const voters = (context.founders ?? []).filter(({ role }) => role === 'PRIMARY')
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
