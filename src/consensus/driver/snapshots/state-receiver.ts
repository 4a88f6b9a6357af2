import { ForkedStateError } from '../../../storage/index.js'
import { isMember, Message, MessageType, Role } from '../../core/index.js'
import type { GroupPosition, LogHead, PeerStream, StateMachine, StateSink } from '../../ports.js'
import type { StateTransfers, TransferHeader } from '../../transfer/index.js'
import type { Applier } from '../apply/applier.js'
import { MembershipError } from '../errors.js'
import type { Replica } from '../group/replica.js'
import type { Turn } from '../group/turn.js'
import type { ForkGuard } from '../history/fork-guard.js'
import type { Appender } from '../log/appender.js'
import type { ConsensusMetrics } from '../metrics.js'

export interface StateReceiverNeeds {
  readonly replica: Pick<Replica, 'group' | 'core' | 'membership' | 'failure' | 'tell' | 'until'>
  readonly machine: Pick<StateMachine, 'transfer' | 'rulesMax'>
  readonly forkGuard: Pick<ForkGuard, 'contradictsState' | 'stop'>
  readonly turn: Pick<Turn, 'hold' | 'release'>
  readonly applier: Pick<Applier, 'hold' | 'release'>
  readonly appender: Pick<Appender, 'isWriting'>
  readonly transfers: Pick<StateTransfers, 'receive'>
  readonly metrics: ConsensusMetrics
  /** The state machine now contains the state at this position. */
  readonly installed: (position: GroupPosition) => void
}

/** How long an install waits for earlier writes of the group. */
const STORED_WITHIN_MS = 60_000

/** Replaces this node's state with the leader's. The new state is checked when it is offered, and again right before it is installed. */
export class StateReceiver {
  constructor(private readonly needs: StateReceiverNeeds) {}

  /** A peer offers a state on this stream. */
  async receive(header: TransferHeader, stream: PeerStream): Promise<void> {
    const { transfers, machine, metrics } = this.needs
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
    const { replica, machine } = this.needs
    this.#check(header, position)
    const { transfer } = machine
    if (transfer === undefined) throw refusal(`group ${replica.group} cannot receive a state`)
    return transfer.openSink()
  }

  /** From the last check until the core knows the new state, nothing is applied and the core gets no other input. */
  async #install(
    header: TransferHeader,
    commit: () => Promise<void>,
    position: GroupPosition
  ): Promise<void> {
    const { forkGuard, turn, applier, installed } = this.needs
    await this.#termIsStored(header)
    turn.hold()
    await applier.hold()
    try {
      this.#check(header, position)
      await commit()
      installed(position)
      this.#tellCore(header, position)
    } catch (error) {
      if (error instanceof ForkedStateError) forkGuard.stop(header.from, headOf(position))
      throw error
    } finally {
      applier.release()
      turn.release()
    }
  }

  /**
   * Waits until the leader's term is in the log. If the log had a lower term than the state, the next start would take the log
   * for lost, and refuse.
   */
  async #termIsStored(header: TransferHeader): Promise<void> {
    const { replica, appender } = this.needs
    const isStored = () => replica.core.hardState.term >= header.term && !appender.isWriting
    if (!(await replica.until(STORED_WITHIN_MS, isStored)))
      throw refusal('the term could not be stored in time')
  }

  /** Refuses a state that the core would ignore: otherwise state machine and core would be at different positions. */
  #check(header: TransferHeader, position: GroupPosition): void {
    const { replica, machine, forkGuard } = this.needs
    const { index, term, membership } = position
    const { raft } = replica.core
    if (replica.failure !== undefined) throw replica.failure
    if (header.to !== replica.membership.self) throw refusal(`member ${header.to} is not on this node`)
    if (header.term < raft.term) throw refusal(`term ${header.term} is over, this is term ${raft.term}`)
    if (raft.role !== Role.follower) throw refusal('this node is no follower')
    if (membership === undefined || !isMember(membership.conf, replica.membership.self))
      throw refusal('this node is no member in that state')
    const { rulesMax = 1 } = machine
    if ((membership.rules ?? 1) > rulesMax)
      throw refusal(`it uses rules ${membership.rules}, and this version knows ${rulesMax}: update this node`)
    if (forkGuard.contradictsState(position)) {
      forkGuard.stop(header.from, headOf(position))
      throw refusal('it comes from another history than the state of this node')
    }
    if (index <= raft.log.committed || raft.log.matches(index, term)) {
      // The core's answer tells the leader how far this node is. Otherwise the leader would offer the same state forever.
      this.#tellCore(header, position)
      throw refusal(`this node already has all entries up to ${raft.log.committed}`)
    }
  }

  #tellCore(header: TransferHeader, { index, term, membership }: GroupPosition): void {
    const { replica } = this.needs
    const { from, to } = header
    const message = new Message(MessageType.snapshot, to, from)
    message.term = header.term
    message.snapshot = { index, term, conf: membership!.conf }
    replica.tell(core => core.step(message))
  }
}

function headOf({ index, term }: GroupPosition): LogHead {
  return { index, term }
}

function refusal(reason: string): MembershipError {
  return new MembershipError('AXONIQ-10001', `the state of the leader was refused: ${reason}`)
}
