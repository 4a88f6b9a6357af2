import { REJOIN_ADVICE } from '../../../storage/index.js'
import { decodeConfChange, type Entry, type Index, type MemberId } from '../../core/index.js'
import type { Member } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import type { SharedResources } from '../shared.js'
import type { GroupPeers } from './group-peers.js'
import { decodeMemberTable, isConfChange, memberById, storesLog } from './membership.js'

interface AppendedDisks {
  readonly index: Index
  readonly disks: Readonly<Record<MemberId, number>>
}

/**
 * Tracks which disk holds each member's votes and acknowledged entries. A member that returns with an empty disk has lost both, and could
 * help elect a leader that is missing committed entries (cockroach #756, camunda #30290). To prevent this, members report their disk
 * identity in responses, and the leader records it in the log. If a member's identity changes, its messages are rejected.
 */
export class DiskIdentities {
  readonly #reported = new Map<MemberId, number>()
  /** The identities in entries that are not applied yet, in log order. */
  #appended: AppendedDisks[] = []

  constructor(
    private readonly replica: Replica,
    private readonly peers: GroupPeers,
    private readonly shared: SharedResources
  ) {}

  /** This node's disk identity, or 0 if its log has none. */
  get own(): number {
    return this.shared.log.identity ?? 0
  }

  /** All known disk identities: those recorded in the log, and those that members have only reported so far. */
  get known(): Readonly<Record<MemberId, number>> {
    const { members, self } = this.replica.membership
    const known: Record<MemberId, number> = {}
    for (const { id } of members) {
      const disk = this.#replicatedIdentity(id) ?? (id === self ? this.own : this.#reported.get(id)) ?? 0
      if (disk !== 0) known[id] = disk
    }
    return known
  }

  /**
   * Records the disk identities found in newly appended entries. They take effect without waiting for the commit. An identity is a fact
   * that needs no quorum, and a member that has just restarted does not know which entries are committed.
   */
  appended(entries: readonly Entry[]): void {
    const first = entries[0]
    if (first === undefined) return
    while (this.#appended.length > 0 && this.#appended.at(-1)!.index >= first.index) this.#appended.pop()
    for (const entry of entries) {
      if (!isConfChange(entry)) continue
      const disks = decodeMemberTable(decodeConfChange(entry.data).context)?.disks
      if (disks !== undefined) this.#appended.push({ index: entry.index, disks })
    }
  }

  /** Returns false if the sender's disk identity has changed, meaning that it has lost its votes and acknowledged entries. */
  accepts(from: MemberId, disk: number): boolean {
    if (disk === 0) return true
    const known = this.#replicatedIdentity(from) ?? this.#reported.get(from)
    if (known !== undefined) return known === disk
    if (memberById(this.replica.membership, from) !== undefined) this.#reported.set(from, disk)
    return true
  }

  membershipChanged(): void {
    const { membership, applied } = this.replica
    const { members, self } = membership
    this.#appended = this.#appended.filter(({ index }) => index > applied.index)
    for (const id of this.#reported.keys())
      if (!members.some(member => member.id === id)) this.#reported.delete(id)
    const replicated = this.#replicatedIdentity(self)
    if (members.length > 1 && replicated !== undefined && this.own !== 0 && replicated !== this.own)
      this.failOnMismatch()
  }

  failOnMismatch(): void {
    this.replica.fail(
      `this node no longer has its votes and acknowledged entries, because its journal was lost or replaced. ${REJOIN_ADVICE}`,
      undefined
    )
  }

  /**
   * Whether to propose the new disk identities now. The proposal waits until every active member has responded. A member that responds
   * without an identity has none, so the proposal does not keep waiting for it.
   */
  get shouldPropose(): boolean {
    const { self } = this.replica.membership
    const members = this.replica.membership.members.filter(storesLog)
    if (members.length <= 1 || members.every(({ id }) => this.#replicatedIdentity(id) !== undefined))
      return false
    const { known } = this
    const { peers } = this
    const isAwaited = ({ id }: Member) =>
      id !== self && known[id] === undefined && peers.isActive(id) && peers.reportOf(id) === undefined
    const isUnreplicated = ({ id }: Member) =>
      known[id] !== undefined && this.#replicatedIdentity(id) === undefined
    return members.some(isUnreplicated) && !members.some(isAwaited)
  }

  #replicatedIdentity(id: MemberId): number | undefined {
    const newest = this.#appended.findLast(({ disks }) => disks[id] !== undefined)
    return (newest ?? this.replica.membership).disks?.[id]
  }
}
