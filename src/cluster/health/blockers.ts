import type { GroupStatus } from '../../consensus/index.js'
import type { Blocker } from '../rpc/protocol.js'

type Peer = GroupStatus['peers'][number]

/** Returns whether the leader's log no longer has the entries that a member lacks. */
export function needsTransfer({ state, next }: Peer, { first }: GroupStatus): boolean {
  return state === 'snapshot' || next < first
}

/**
 * Returns the members that keep a leader from committing and applying another entry: those that cannot acknowledge one, if the others are
 * too few, or else those that its oldest pending entry waits for. Empty if the leader is idle and could commit. A busy leader nearly always
 * waits for somebody, so the result matters only if it lasts while nothing is applied.
 */
export function findBlockers(status: GroupStatus, isStuck: (node: string) => boolean): Blocker[] {
  const { self, membership, peers, commit, applied, last, gateRequired, leader } = status
  const { conf, gate = [], members } = membership
  const inabilityOf = (peer: Peer | undefined, node: string): Blocker['cause'] | undefined => {
    // A member does not respond while it installs a state.
    if (peer !== undefined && !peer.isActive && peer.state !== 'snapshot') return 'silent'
    // A follower still acknowledges entries if it only cannot apply them, or if its disk is only nearly full.
    if (isStuck(node) && (peer === undefined || peer.isDiskStalled)) return 'stuck'
    return peer !== undefined && needsTransfer(peer, status) ? 'transfer' : undefined
  }
  const all = members.map(({ id, node: listed }) => {
    const peer = peers.find(other => other.id === id)
    const node = peer?.node ?? listed
    const isAwaited = peer !== undefined && peer.match <= commit && commit < last
    return { id, node, inability: inabilityOf(peer, node), isAwaited }
  })
  type Member = (typeof all)[number]
  // A joint configuration needs a quorum of both the old and the new voters (Raft §6).
  const quorums = [conf.voters, conf.outgoing].map(ids => ({ ids, required: Math.floor(ids.length / 2) + 1 }))
  const rules = [...quorums, { ids: gate, required: gateRequired }]
  const missing = (isMissing: (member: Member) => boolean): Blocker[] => {
    const found = all.filter(isMissing)
    const unmet = rules.filter(
      ({ ids, required }) => ids.length - found.filter(({ id }) => ids.includes(id)).length < required
    )
    return found
      .filter(({ id }) => unmet.some(({ ids }) => ids.includes(id)))
      .map(({ node, inability = 'slow' }) => ({ node, cause: inability }))
  }
  const unable = missing(({ inability }) => inability !== undefined)
  if (unable.length > 0 || applied >= last) return unable
  const awaited = applied < commit ? [] : missing(({ isAwaited }) => isAwaited)
  if (awaited.length > 0) return awaited
  const own = all.find(({ id }) => id === self)
  return [{ node: own?.node ?? leader!, cause: own?.inability ?? 'slow' }]
}
