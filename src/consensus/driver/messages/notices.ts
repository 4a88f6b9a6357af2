import type { Index, MemberId, Message } from '../../core/index.js'
import type { Membership } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import type { DiskIdentities } from '../members/disk-identities.js'
import type { GroupPeers } from '../members/group-peers.js'
import { memberById, storesLog } from '../members/membership.js'
import {
  decodeExclusion,
  type Envelope,
  type ExclusionNotice,
  encodeExclusion,
  encodeMembersNotice,
  encodeStateDigest,
  readDiskIdentity
} from './extensions.js'
import type { RaftSender } from './raft-sender.js'

/** Interval for resending the member list and an unchanged digest, in case a message was lost or a node started later. */
const REPEAT_MS = 10_000

/**
 * Sends the messages that the driver adds to Raft's. Most are for members that receive no log entries: removed members, members that lost
 * their disk, and those with no log.
 */
export class Notices {
  #repeatMembersAtMs = 0
  #repeatDigestAtMs = 0
  #sentDigestIndex: Index = 0

  constructor(
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly disks: DiskIdentities,
    private readonly sender: RaftSender
  ) {}

  /** Handles exclusion notices. Returns true if the core must not see the message: it is such a notice, or its sender is excluded. */
  intercept(message: Message): boolean {
    const { replica, disks } = this
    const { from } = message
    const disk = readDiskIdentity(message)
    const exclusion = decodeExclusion(message)
    if (!disks.accepts(from, disk)) this.#exclude(from, { kind: 'diskMismatch', disk })
    else if (exclusion?.kind === 'removal') this.handleRemoval(message)
    else if (exclusion?.kind === 'diskMismatch') {
      if (exclusion.disk === disks.own) disks.failOnMismatch()
    } else if (replica.membership.removed?.includes(from)) {
      this.#exclude(from, { kind: 'removal', index: replica.applied.index })
    } else return false
    return true
  }

  /** Handles a notice that this member was removed, even if the group has stopped. Returns false if the message is not such a notice. */
  handleRemoval(message: Message): boolean {
    const { replica } = this
    const { core, membership } = replica
    const exclusion = decodeExclusion(message)
    if (exclusion?.kind !== 'removal') return false
    // The notice is stale if this node has applied a configuration that is at least as new and still lists this member.
    if (exclusion.index <= core.raft.confIndex && memberById(membership, membership.self) !== undefined)
      return false
    replica.markRemoved()
    return true
  }

  /** On the leader, notifies the members removed at `index`. They receive no more entries, and would otherwise campaign forever. */
  notifyRemoved(before: Membership, index: Index): void {
    const { isLeader, membership } = this.replica
    if (!isLeader) return
    for (const { id, node } of before.members) {
      if (id === membership.self || memberById(membership, id) !== undefined) continue
      this.peers.learn(id, node)
      this.#exclude(id, { kind: 'removal', index })
    }
  }

  /** On the leader, sends the membership to members without a log. They do not respond, so the group never waits for them. */
  sendMembers(): void {
    const { replica, sender } = this
    if (!replica.isLeader) return
    const { members } = replica.membership
    const epoch = replica.core.raft.confIndex
    for (const member of members) {
      if (!storesLog(member))
        sender.send(encodeMembersNotice(this.#envelopeTo(member.id), { epoch, members }))
    }
  }

  repeatMembers(nowMs: number): void {
    if (nowMs < this.#repeatMembersAtMs) return
    this.#repeatMembersAtMs = nowMs + REPEAT_MS
    this.sendMembers()
    // Wake the loop so that it sends the notice. If the leader has no Raft peers, nothing else wakes the loop.
    this.replica.wake()
  }

  /** On the leader, sends the state digest if it is new or due to be resent. The other members compare it with their own. */
  sendStateDigest(nowMs: number): void {
    const { replica, sender } = this
    const { index } = replica.applied
    const { id: from, term, tracker } = replica.core.raft
    if (!replica.isLeader || replica.machine.stateDigest === undefined || tracker.ids.length === 1) return
    if (index === this.#sentDigestIndex && nowMs < this.#repeatDigestAtMs) return
    this.#sentDigestIndex = index
    this.#repeatDigestAtMs = nowMs + REPEAT_MS
    const digest = { index, ...replica.stateDigest.current }
    for (const to of tracker.ids) if (to !== from) sender.send(encodeStateDigest({ to, from, term }, digest))
    replica.wake()
  }

  #exclude(to: MemberId, exclusion: ExclusionNotice): void {
    this.sender.send(encodeExclusion(this.#envelopeTo(to), exclusion))
  }

  #envelopeTo(to: MemberId): Envelope {
    const { core, membership } = this.replica
    return { to, from: membership.self, term: core.raft.term }
  }
}
