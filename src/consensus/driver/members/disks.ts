import { type LogStorage, REJOIN_ADVICE } from '../../../storage/index.js'
import { decodeConfChange, type Entry, type Index, type MemberId } from '../../core/index.js'
import type { Member } from '../../ports.js'
import type { Replica } from '../group/replica.js'
import { decodeTable, isConfChange, memberById, storesLog } from './membership.js'
import type { Peers } from './peers.js'

export interface DisksNeeds {
  readonly replica: Pick<Replica, 'membership' | 'applied' | 'fail'>
  readonly peers: Pick<Peers, 'isActive' | 'reportOf'>
  readonly log: Pick<LogStorage, 'identity'>
}

interface AppendedDisks {
  readonly index: Index
  readonly disks: Readonly<Record<MemberId, number>>
}

/**
 * The disks on which members have stored their votes and confirmed entries. A member that comes back with an empty disk has
 * forgotten them, and could help to elect a leader that lacks committed entries (cockroach #756, camunda #30290). So answers
 * contain the identity of the sender's disk, the members agree on these identities in the log, and a member with another disk is
 * refused.
 */
export class Disks {
  readonly #told = new Map<MemberId, number>()
  /** Identities from entries that are not applied yet, in the order of the log. */
  #appended: AppendedDisks[] = []

  constructor(private readonly needs: DisksNeeds) {}

  /** 0: the log has no identity. */
  get own(): number {
    return this.needs.log.identity ?? 0
  }

  /** The identities that the members have agreed on, and those that members have reported since. */
  get known(): Readonly<Record<MemberId, number>> {
    const { members, self } = this.needs.replica.membership
    const known: Record<MemberId, number> = {}
    for (const { id } of members) {
      const disk = this.#agreedOf(id) ?? (id === self ? this.own : this.#told.get(id)) ?? 0
      if (disk !== 0) known[id] = disk
    }
    return known
  }

  /**
   * Entries are in the log. The disk identities in them are valid at once: they state a fact, which needs no majority, and a
   * restarted member does not know at first which entries are committed.
   */
  appended(entries: readonly Entry[]): void {
    const first = entries[0]
    if (first === undefined) return
    while (this.#appended.length > 0 && this.#appended.at(-1)!.index >= first.index) this.#appended.pop()
    for (const entry of entries) {
      if (!isConfChange(entry)) continue
      const disks = decodeTable(decodeConfChange(entry.data).context)?.disks
      if (disks !== undefined) this.#appended.push({ index: entry.index, disks })
    }
  }

  /** False: the sender has lost the disk with its votes and confirmed entries. */
  accepts(from: MemberId, disk: number): boolean {
    if (disk === 0) return true
    const known = this.#agreedOf(from) ?? this.#told.get(from)
    if (known !== undefined) return known === disk
    if (memberById(this.needs.replica.membership, from) !== undefined) this.#told.set(from, disk)
    return true
  }

  membershipChanged(): void {
    const { membership, applied } = this.needs.replica
    const { members, self } = membership
    this.#appended = this.#appended.filter(({ index }) => index > applied.index)
    for (const id of this.#told.keys()) if (!members.some(member => member.id === id)) this.#told.delete(id)
    const agreed = this.#agreedOf(self)
    if (members.length > 1 && agreed !== undefined && this.own !== 0 && agreed !== this.own) this.refused()
  }

  refused(): void {
    this.needs.replica.fail(
      `this node does not have its votes and confirmed entries any more: its journal was lost or exchanged. ${REJOIN_ADVICE}`,
      undefined
    )
  }

  /**
   * True if there are new identities to agree on, and no active member that still has to report. A member that has answered
   * without an identity has none, and is not waited for.
   */
  get hasNews(): boolean {
    const { self } = this.needs.replica.membership
    const members = this.needs.replica.membership.members.filter(storesLog)
    if (members.length <= 1 || members.every(({ id }) => this.#agreedOf(id) !== undefined)) return false
    const { known } = this
    const { peers } = this.needs
    const isAwaited = ({ id }: Member) =>
      id !== self && known[id] === undefined && peers.isActive(id) && peers.reportOf(id) === undefined
    const isUntold = ({ id }: Member) => known[id] !== undefined && this.#agreedOf(id) === undefined
    return members.some(isUntold) && !members.some(isAwaited)
  }

  #agreedOf(id: MemberId): number | undefined {
    const newest = this.#appended.findLast(({ disks }) => disks[id] !== undefined)
    return (newest ?? this.needs.replica.membership).disks?.[id]
  }
}
