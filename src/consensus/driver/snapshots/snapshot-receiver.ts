import { ForkedStateError } from '../../../storage/index.js'
import { isMember, Message, MessageType, Role } from '../../core/index.js'
import type { GroupPosition, LogHead, PeerStream, StateMachine, StateSink } from '../../ports.js'
import type { TransferHeader, TransferManager } from '../../transfer/index.js'
import { MembershipError } from '../errors.js'
import type { Applier } from '../group/applier.js'
import type { Replica } from '../group/replica.js'
import type { Stepper } from '../group/stepper.js'
import type { ForkGuard } from '../history/fork-guard.js'
import type { Appender } from '../log/appender.js'
import type { ConsensusMetrics } from '../metrics.js'

export interface SnapshotReceiverDeps {
  readonly replica: Pick<Replica, 'group' | 'core' | 'membership' | 'failure' | 'withCore' | 'waitUntil'>
  readonly machine: Pick<StateMachine, 'transfer' | 'featureVersionMax'>
  readonly forkGuard: Pick<ForkGuard, 'contradictsState' | 'stop'>
  readonly stepper: Pick<Stepper, 'hold' | 'release'>
  readonly applier: Pick<Applier, 'hold' | 'release'>
  readonly appender: Pick<Appender, 'isWriting'>
  readonly transfers: Pick<TransferManager, 'receive'>
  readonly metrics: ConsensusMetrics
  /** Called after the state at this position has been installed. */
  readonly installed: (position: GroupPosition) => void
}

/** How long an installation waits for the group's earlier writes to complete. */
const STORED_WITHIN_MS = 60_000

/** Replaces this node's state with the leader's (Raft §7). The new state is validated when offered, and again before it is installed. */
export class SnapshotReceiver {
  constructor(private readonly deps: SnapshotReceiverDeps) {}

  /** Receives and installs the state that a peer offers on this stream. */
  async receive(header: TransferHeader, stream: PeerStream): Promise<void> {
    const { transfers, machine, metrics } = this.deps
    const result = await transfers.receive({
      header,
      stream,
      isSmall: manifest => machine.transfer?.isSmall?.(manifest) === true,
      accept: position => this.#accept(header, position),
      install: (commit, position) => this.#install(header, commit, position)
    })
    if (result.ok) metrics.snapshotsReceived++
    else metrics.snapshotsFailed++
  }

  async #accept(header: TransferHeader, position: GroupPosition): Promise<StateSink> {
    const { replica, machine } = this.deps
    this.#check(header, position)
    const { transfer } = machine
    if (transfer === undefined) throw refusal(`group ${replica.group} does not support state transfer`)
    return transfer.openSink()
  }

  /** Installs the state. The applier and the core are paused before the final check, and resume once the core has been notified. */
  async #install(
    header: TransferHeader,
    commit: () => Promise<void>,
    position: GroupPosition
  ): Promise<void> {
    const { forkGuard, stepper, applier, installed } = this.deps
    await this.#awaitTermStored(header)
    stepper.hold()
    await applier.hold()
    try {
      this.#check(header, position)
      await commit()
      installed(position)
      this.#notifyCore(header, position)
    } catch (error) {
      if (error instanceof ForkedStateError) forkGuard.stop(header.from, headOf(position))
      throw error
    } finally {
      applier.release()
      stepper.release()
    }
  }

  /**
   * Waits until the leader's term is durable. If the stored term were lower than the new state's term, the node would conclude on its next
   * start that its log was lost, and would refuse to start.
   */
  async #awaitTermStored(header: TransferHeader): Promise<void> {
    const { replica, appender } = this.deps
    const isStored = () => replica.core.hardState.term >= header.term && !appender.isWriting
    if (!(await replica.waitUntil(STORED_WITHIN_MS, isStored)))
      throw refusal('the term could not be stored in time')
  }

  /** Rejects a state that the core would ignore. Installing it would leave the state machine and the core at different positions. */
  #check(header: TransferHeader, position: GroupPosition): void {
    const { replica, machine, forkGuard } = this.deps
    const { index, term, membership } = position
    const { raft } = replica.core
    if (replica.failure !== undefined) throw replica.failure
    if (header.to !== replica.membership.self) throw refusal(`member ${header.to} is not on this node`)
    if (header.term < raft.term)
      throw refusal(`term ${header.term} is stale; the current term is ${raft.term}`)
    if (raft.role !== Role.follower) throw refusal('this node is not a follower')
    if (membership === undefined || !isMember(membership.conf, replica.membership.self))
      throw refusal('the membership in that state does not include this node')
    const { featureVersionMax = 1 } = machine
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
      this.#notifyCore(header, position)
      throw refusal(`this node already has all entries up to ${raft.log.committed}`)
    }
  }

  #notifyCore(header: TransferHeader, { index, term, membership }: GroupPosition): void {
    const { replica } = this.deps
    const { from, to } = header
    const message = new Message(MessageType.snapshot, to, from)
    message.term = header.term
    message.snapshot = { index, term, conf: membership!.conf }
    replica.withCore(core => core.step(message))
  }
}

function headOf({ index, term }: GroupPosition): LogHead {
  return { index, term }
}

function refusal(reason: string): MembershipError {
  return new MembershipError('AXONIQ-10001', `the leader's state was rejected: ${reason}`)
}
