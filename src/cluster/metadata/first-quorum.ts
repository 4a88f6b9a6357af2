import type { Member } from '../../consensus/index.js'
import type { ClusterMetadata } from './cluster-metadata.js'
import type { ContextRecord } from './records.js'

/** What the connected nodes report of the replicas of a context. */
export interface FoundingFacts {
  /** Some replica has an entry from an elected leader. */
  readonly hasHadLeader: boolean
  /** The nodes that run a replica. */
  readonly running: readonly string[]
}

/**
 * Finds a context that a change from `before` to `after` would leave without a quorum for its first election, and the founders that it
 * would lack. A founder that is no longer desired keeps a replica that it has, and votes until its group has removed it. But it never
 * creates one, because it cannot know that it has not had and lost one under that id (Raft §5.2: one vote per term).
 */
export function findStrandedContext(
  before: ClusterMetadata,
  after: ClusterMetadata,
  factsOf: (context: ContextRecord) => FoundingFacts
): { readonly context: string; readonly needed: readonly string[] } | undefined {
  for (const context of after.contexts) {
    const voters = (context.founders ?? []).filter(({ role }) => role === 'PRIMARY')
    const desiredIn = (metadata: ClusterMetadata, { id }: Member) =>
      metadata.membersOf(context).find(member => member.id === id)
    const leavers = voters.flatMap(voter => (desiredIn(after, voter) ? [] : (desiredIn(before, voter) ?? [])))
    if (leavers.length === 0) continue
    const { hasHadLeader, running } = factsOf(context)
    const able = voters.filter(voter => desiredIn(after, voter) || running.includes(voter.node))
    const needed = leavers.map(({ node }) => node).filter(node => !running.includes(node))
    if (!hasHadLeader && needed.length > 0 && able.length * 2 <= voters.length)
      return { context: context.name, needed }
  }
  return undefined
}
