import type { Index, MemberId, Message } from '../../core/index.js'
import type { Membership } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import type { Disks } from '../members/disks.js'
import { memberById, storesLog } from '../members/membership.js'
import type { Peers } from '../members/peers.js'
import {
  diskIn,
  type Envelope,
  type Exclusion,
  encodeExclusion,
  encodeMembers,
  exclusionIn
} from './extensions.js'
import type { Sender } from './sender.js'

export interface NoticesNeeds {
  readonly replica: Pick<
    Replica,
    'core' | 'membership' | 'applied' | 'isLeader' | 'removedFromGroup' | 'wake'
  >
  readonly sender: Pick<Sender, 'send'>
  readonly peers: Pick<Peers, 'learn'>
  readonly disks: Pick<Disks, 'own' | 'accepts' | 'refused'>
}

/** Members notices are repeated, because one may get lost and a node may start later. */
const REPEAT_MS = 10_000

/** Talks with those whom the log does not reach: removed members, members that have lost their disk, and members without a log. */
export class Notices {
  #nextMs = 0

  constructor(private readonly needs: NoticesNeeds) {}

  /** True: the core must not get this message, because its sender or this member is excluded, or because it is a notice. */
  intercept(message: Message): boolean {
    const { replica, disks } = this.needs
    const { from } = message
    const disk = diskIn(message)
    const exclusion = exclusionIn(message)
    if (!disks.accepts(from, disk)) this.#exclude(from, { kind: 'refusal', disk })
    else if (exclusion?.kind === 'removal') this.hearRemoval(message)
    else if (exclusion?.kind === 'refusal') {
      if (exclusion.disk === disks.own) disks.refused()
    } else if (replica.membership.removed?.includes(from)) {
      this.#exclude(from, { kind: 'removal', index: replica.applied.index })
    } else return false
    return true
  }

  /** Handles the notice that this member was removed, which is valid even for a stopped group. False: the message is no such notice. */
  hearRemoval(message: Message): boolean {
    const { replica } = this.needs
    const { core, membership } = replica
    const exclusion = exclusionIn(message)
    if (exclusion?.kind !== 'removal') return false
    // A notice about a removal before this member joined does not count.
    if (exclusion.index <= core.raft.confIndex && memberById(membership, membership.self) !== undefined)
      return false
    replica.removedFromGroup()
    return true
  }

  /** The leader tells members that the entry at `index` has removed them. They get no more entries, and would campaign forever. */
  tellRemoved(before: Membership, index: Index): void {
    const { isLeader, membership } = this.needs.replica
    if (!isLeader) return
    for (const { id, node } of before.members) {
      if (id === membership.self || memberById(membership, id) !== undefined) continue
      this.needs.peers.learn(id, node)
      this.#exclude(id, { kind: 'removal', index })
    }
  }

  /** The leader tells members without a log who leads and who the members are. They do not answer, so the group never waits for them. */
  tellMembers(): void {
    const { replica, sender } = this.needs
    if (!replica.isLeader) return
    const { members } = replica.membership
    const epoch = replica.core.raft.confIndex
    for (const member of members) {
      if (!storesLog(member)) sender.send(encodeMembers(this.#envelopeTo(member.id), { epoch, members }))
    }
  }

  repeat(nowMs: number): void {
    if (nowMs < this.#nextMs) return
    this.#nextMs = nowMs + REPEAT_MS
    this.tellMembers()
    // If the leader has no other members, nothing else wakes the loop, which sends the notice.
    this.needs.replica.wake()
  }

  #exclude(to: MemberId, exclusion: Exclusion): void {
    this.needs.sender.send(encodeExclusion(this.#envelopeTo(to), exclusion))
  }

  #envelopeTo(to: MemberId): Envelope {
    const { core, membership } = this.needs.replica
    return { to, from: membership.self, term: core.raft.term }
  }
}
