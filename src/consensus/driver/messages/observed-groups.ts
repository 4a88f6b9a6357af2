import type { Index, MemberId, Message, Term } from '../../core/index.js'
import type { Member } from '../../ports.js'
import { decodeExclusion, decodeMembersNotice } from './extensions.js'

/** A MESSAGING_ONLY member's view of its group. */
export interface ObservedGroup {
  readonly group: number
  /** This node's member id in the group. */
  readonly self: MemberId
  readonly term: Term
  /** The leader's node name. */
  readonly leader: string
  /** Index of the configuration entry that these members come from. */
  readonly epoch: Index
  readonly members: readonly Member[]
}

/**
 * The groups in which this node has the MESSAGING_ONLY role. The node stores no entries for these groups and does not vote. It is only
 * notified of their leader and members.
 */
export class ObservedGroups {
  readonly #groups = new Map<number, ObservedGroup>()

  constructor(
    /** This node's name. */
    private readonly node: string,
    private readonly changed: (group: ObservedGroup) => void
  ) {}

  get(group: number): ObservedGroup | undefined {
    return this.#groups.get(group)
  }

  forget(group: number): void {
    this.#groups.delete(group)
  }

  /** Handles a `MembersNotice` or an `ExclusionNotice`. Returns false for any other message, because those are meant for a replica. */
  handle(leader: string, group: number, message: Message): boolean {
    // A member without a log is also notified when it is removed.
    if (decodeExclusion(message) !== undefined)
      return this.get(group)?.self === message.to && this.#groups.delete(group)
    const notice = decodeMembersNotice(message)
    if (notice === undefined) return false
    const { to: self, term } = message
    const { epoch, members } = notice
    const isForThisNode = members.some(({ id, node }) => id === self && node === this.node)
    const known = this.#groups.get(group)
    const isOld = known !== undefined && (term < known.term || (term === known.term && epoch < known.epoch))
    if (!isForThisNode || isOld) return true
    const next = { group, self, term, leader, epoch, members }
    this.#groups.set(group, next)
    if (known?.term !== term || known.epoch !== epoch) this.changed(next)
    return true
  }
}
