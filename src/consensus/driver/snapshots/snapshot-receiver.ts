import { ForkedStateError, IncomparableStateError } from '../../../storage/index.js'
import { isMember, Message, MessageType, Role } from '../../core/index.js'
import type { GroupPosition, LogHead, PeerStream, StateSink } from '../../ports.js'
import type { TransferHeader } from '../../transfer/index.js'
import { MembershipError } from '../errors.js'
import type { Group } from '../group/group.js'
import type { SharedResources } from '../shared.js'

/** How long an installation waits for the group's earlier writes to complete. */
const STORED_WITHIN_MS = 60_000

/**
 * One attempt to replace this node's state with the leader's (Raft §7). The new state is validated when offered, and again before it is
 * installed.
 */
export class SnapshotReceiver {
  constructor(
    private readonly group: Group,
    private readonly header: TransferHeader,
    private readonly shared: SharedResources
  ) {}

  /** Receives and installs the state that a peer offers on this stream. */
  async receive(stream: PeerStream): Promise<void> {
    const { transfers, metrics } = this.shared
    const result = await transfers.receive({
      header: this.header,
      stream,
      obsoleteReason: () => this.#obsoleteReason(),
      isSmall: manifest => this.group.replica.machine.transfer?.isSmall?.(manifest) === true,
      accept: position => this.#accept(position),
      install: (commit, position) => this.#install(commit, position)
    })
    if (result.ok) metrics.snapshotsReceived++
    else metrics.snapshotsFailed++
  }

  #obsoleteReason(): string | undefined {
    const { from, term } = this.header
    const { replica, peers } = this.group
    if (replica.failure !== undefined) return 'the group has stopped on this node'
    if (replica.core.raft.term > term) return `its sender's term ${term} has ended`
    return peers.isUnreachable(from) ? `node ${peers.nodeOf(from)} is unreachable` : undefined
  }

  async #accept(position: GroupPosition): Promise<StateSink> {
    const { replica, forkGuard } = this.group
    this.#check(position)
    const { transfer } = replica.machine
    if (transfer === undefined) throw refusal(`group ${replica.group} does not support state transfer`)
    return transfer.openSink({ needsProof: !forkGuard.canCompareState(position) })
  }

  /** Installs the state. The applier and the core are paused before the final check, and resume once the core has been notified. */
  async #install(commit: () => Promise<void>, position: GroupPosition): Promise<void> {
    const { group, header } = this
    await this.#awaitTermStored()
    await group.pause()
    try {
      this.#check(position)
      await commit()
      group.installed(position)
      this.#notifyCore(position)
    } catch (error) {
      const isIncomparable = error instanceof IncomparableStateError
      if (error instanceof ForkedStateError)
        group.forkGuard.stop(header.from, headOf(position), { isIncomparable })
      throw error
    } finally {
      group.resume()
    }
  }

  /**
   * Waits until the leader's term is durable. If the stored term were lower than the new state's term, the node would conclude on its next
   * start that its log was lost, and would refuse to start.
   */
  async #awaitTermStored(): Promise<void> {
    const { replica } = this.group
    const isStored = () => replica.core.hardState.term >= this.header.term && !this.group.isWriting
    if (!(await replica.waitUntil(STORED_WITHIN_MS, isStored)))
      throw refusal('the term could not be stored in time')
  }

  /** Rejects a state that the core would ignore. Installing it would leave the state machine and the core at different positions. */
  #check(position: GroupPosition): void {
    const { header } = this
    const { replica, forkGuard } = this.group
    const { index, term, membership } = position
    const { raft } = replica.core
    if (replica.failure !== undefined) throw replica.failure
    if (header.to !== replica.membership.self) throw refusal(`member ${header.to} is not on this node`)
    if (header.term < raft.term)
      throw refusal(`term ${header.term} is stale; the current term is ${raft.term}`)
    if (raft.role !== Role.follower) throw refusal('this node is not a follower')
    if (membership === undefined || !isMember(membership.conf, replica.membership.self))
      throw refusal('the membership in that state does not include this node')
    const { featureVersionMax = 1 } = replica.machine
    if ((membership.rules ?? 1) > featureVersionMax)
      throw refusal(
        `it requires feature version ${membership.rules}, but this node only supports up to ${featureVersionMax}: upgrade this node`
      )
    if (forkGuard.contradictsState(position)) {
      forkGuard.stop(header.from, headOf(position))
      throw refusal("it comes from a different history than this node's state")
    }
    if (index <= raft.log.committed || raft.log.matches(index, term)) {
      // Let the core respond with this node's progress. Otherwise the leader would offer the same state forever.
      this.#notifyCore(position)
      throw refusal(`this node already has all entries up to ${raft.log.committed}`)
    }
  }

  #notifyCore({ index, term, membership }: GroupPosition): void {
    const { from, to } = this.header
    const message = new Message(MessageType.snapshot, to, from)
    message.term = this.header.term
    message.snapshot = { index, term, conf: membership!.conf }
    this.group.replica.withCore(core => core.step(message))
  }
}

function headOf({ index, term }: GroupPosition): LogHead {
  return { index, term }
}

function refusal(reason: string): MembershipError {
  return new MembershipError('AXONIQ-10001', `the leader's state was rejected: ${reason}`)
}
