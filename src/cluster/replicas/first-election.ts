import type { Member } from '../../consensus/index.js'
import type { ClusterDeps } from '../metadata/cluster-deps.js'
import { type ContextRecord, initialMembersOf } from '../metadata/records.js'

export interface FirstElectionOptions extends ClusterDeps {
  readonly isStopped: () => boolean
}

/** The other initial members drop vote requests until they have opened the context. That does not take long, so retry quickly. */
const RETRY_MS = 50
/** After this many attempts, the regular election timeout takes over. */
const ATTEMPTS_MAX = 20

/**
 * Starts the first election of a new context immediately, instead of waiting for an election timeout. The group number determines which
 * initial member is the candidate. A candidate that starts late cannot disrupt an existing leader, because elections use pre-vote.
 */
export function startFirstElection(record: ContextRecord, self: Member, options: FirstElectionOptions): void {
  const { group } = record
  const { consensus, clock, connected, isStopped } = options
  const candidates = initialMembersOf(record).filter(
    ({ id, node, role }) => role === 'PRIMARY' && (id === self.id || connected().includes(node))
  )
  if (candidates[group % candidates.length]?.id !== self.id) return
  const firstTerm = consensus.status(group)?.term
  const attempt = (remaining: number) => {
    const status = consensus.status(group)
    if (isStopped() || status === undefined || status.failure !== undefined) return
    if (status.leader !== undefined || status.term !== firstTerm) return
    consensus.campaign(group)
    if (remaining > 1) clock.after(RETRY_MS, () => attempt(remaining - 1))
  }
  attempt(ATTEMPTS_MAX)
}
