import { type Logger, reasonOf } from '../../kernel/index.js'
import { REPLACE_ADVICE, StorageFullError } from '../../storage/index.js'
import {
  type Index,
  type Message,
  NONE,
  type NodeId,
  type RawNode,
  Role,
  type SoftState
} from '../core/index.js'
import type { GroupPosition, Membership, StateMachine } from '../ports.js'
import { AppliedState } from './applied-state.js'
import type { DriverContext } from './context.js'
import { CoreIo } from './core-io.js'
import { checkDeadlines } from './deadlines.js'
import { GroupFailedError, NotLeaderError, OutcomeUnknownError } from './errors.js'
import type { Foundation } from './foundation.js'
import { openView, startCore } from './group-core.js'
import { LeaderChanges } from './leader-changes.js'
import type { WritingGroup } from './log-writer.js'
import type { LoopTask } from './loop.js'
import { isSoleVoter, memberById } from './membership.js'
import { Peers } from './peers.js'
import { PendingProposals } from './pending-proposals.js'
import { ReadBarriers } from './read-barriers.js'
import { Snapshots } from './snapshots.js'
import type { StoredLog } from './stored-log.js'

/** One replication group on this node. */
export class Group implements LoopTask, WritingGroup {
  readonly logger: Logger
  readonly view: StoredLog
  readonly node: RawNode
  readonly state: AppliedState
  readonly pending: PendingProposals
  readonly reads: ReadBarriers
  readonly peers: Peers
  readonly snapshots: Snapshots
  readonly #io: CoreIo
  readonly #leaders = new LeaderChanges(this)
  failure: GroupFailedError | undefined
  /** Accepts proposals. */
  isRunning = false
  isRemoved = false
  /** Called when leader, term, members, log or applied index have changed. */
  readonly watchers = new Set<() => void>()
  #idleTicks: number
  /** A state is being installed: the core gets no input meanwhile. */
  #isHeld = false

  constructor(
    readonly id: number,
    readonly machine: StateMachine,
    foundation: Foundation,
    readonly context: DriverContext
  ) {
    const { position, membership, hardState, founding, confEntries } = foundation
    this.logger = context.logger
    this.state = new AppliedState(this, position, membership)
    this.pending = new PendingProposals(id, context.budget)
    this.reads = new ReadBarriers(id, context.limits.readsMax, context.random)
    this.snapshots = new Snapshots(this, position)
    this.view = openView(this, foundation)
    this.node = startCore(this, foundation)
    this.#io = new CoreIo(this, this.node, hardState, founding)
    this.peers = new Peers(this)
    this.peers.disks.appended(confEntries)
    this.#idleTicks = Math.ceil(context.timing.initialElectionMs / context.ticks.tickMs)
  }

  get membership(): Membership {
    return this.state.membership
  }

  get self(): NodeId {
    return this.state.membership.self
  }

  get isLeader(): boolean {
    return this.node.raft.role === Role.leader
  }

  get leaderNode(): string | undefined {
    const { leader } = this.node.raft
    return leader === NONE ? undefined : this.peers.nodeOf(leader)
  }

  get hasLeader(): boolean {
    return this.node.raft.leader !== NONE
  }

  /** This node is the only voter: it needs no other voter to commit. */
  get isSoleVoter(): boolean {
    return isSoleVoter(this.membership)
  }

  /** All confirmed entries are applied: this sole voter leads, and has applied an entry of its term, which follows all older ones. */
  get isCurrent(): boolean {
    const { raft } = this.node
    return this.isSoleVoter && this.isLeader && this.state.applied.term === raft.term
  }

  /** True for roles that store the log and never lead. */
  get isBackup(): boolean {
    const { role } = memberById(this.membership, this.self) ?? {}
    return role !== undefined && role !== 'PRIMARY'
  }

  /** True on a backup that has been without a leader for as long as a read waits for one. */
  get isLeftAlone(): boolean {
    if (this.hasLeader || !this.isBackup) return false
    const { ticks, timing } = this.context
    return this.node.raft.electionElapsed * ticks.tickMs >= timing.waitForLeaderMs
  }

  /** True while writes, responses or committed entries of this group are pending. */
  get isBusy(): boolean {
    return this.context.writer.hasPending(this) || !this.state.isIdle || this.#io.isBusy
  }

  /** Why proposals are refused here now. Undefined: they are accepted. */
  refusal(): Error | undefined {
    if (this.failure !== undefined) return this.failure
    // Without a leader, a proposal waits: this node may become the leader.
    if (!this.isLeader && this.hasLeader) return this.notLeader()
    const { refusal } = this.context.writer
    return refusal === undefined ? undefined : new StorageFullError(refusal.message)
  }

  notLeader(): NotLeaderError {
    return new NotLeaderError(this.id, this.leaderNode)
  }

  /** A message of a peer. False: it was dropped. */
  receive(message: Message): boolean {
    if (this.failure !== undefined) return this.peers.hearRemoval(message)
    if (!this.#io.receive(message)) return false
    this.context.wake(this)
    return true
  }

  /** Calls the core between two turns. If an invariant does not hold, the group stops. */
  tell(action: (node: RawNode) => void): void {
    if (this.failure !== undefined) return
    this.#guarded(() => action(this.node))
    this.context.wake(this)
  }

  tick(nowMs: number): void {
    if (this.failure !== undefined) return
    if (this.#idleTicks > 0 && this.node.raft.leader === NONE) this.#idleTicks--
    else if (!this.#isHeld) this.#guarded(() => this.#tickCore())
    checkDeadlines(this, nowMs)
    if (this.pending.waiting.length > 0 || this.node.hasReady()) this.context.wake(this)
  }

  step(untilMs: number): boolean {
    if (this.failure !== undefined || this.#isHeld) return false
    const isMore = this.#guarded(() => this.#io.turn(untilMs)) ?? false
    if (this.watchers.size > 0) this.changed()
    return isMore
  }

  apply(untilMs: number): boolean {
    return this.failure === undefined && this.state.run(untilMs)
  }

  stored(responses: readonly Message[]): void {
    if (this.failure !== undefined) return
    this.#io.deliver(responses)
    this.#io.writeEnded()
    this.context.wake(this)
    this.changed()
  }

  /** The log has no space. Peers may still store the entries that were proposed, so their outcome is unknown. */
  noRoom(error: Error): void {
    this.#io.writeEnded()
    this.pending.refuseWaiting(() => new StorageFullError(error.message))
    this.pending.rejectInLog(() => new OutcomeUnknownError(this.id, error.message, error))
  }

  roundApplied(responses: readonly Message[]): void {
    this.#io.deliver(responses)
    this.peers.settleLog()
    this.context.wake(this)
    this.changed()
  }

  /** Once the promise resolves, the core gets no input and nothing is applied, until `release`. */
  hold(): Promise<void> {
    this.#isHeld = true
    return this.state.hold()
  }

  release(): void {
    this.#isHeld = false
    this.state.release()
    this.context.wake(this)
  }

  /** The state machine now contains the state of another node. */
  installed(position: GroupPosition): void {
    this.state.installed(position)
    this.snapshots.received(position)
    this.peers.membershipChanged()
    this.pending.passed(position.index)
    this.reads.applied(position.index)
    this.changed()
  }

  membershipChanged(before: Membership, index: Index): void {
    this.peers.membershipChanged()
    this.peers.tellRemoved(before, index)
    const { removed = [], self } = this.membership
    if (removed.includes(self)) this.removedFromGroup()
    this.changed()
  }

  roleChanged(now: SoftState): void {
    this.#leaders.note(now)
  }

  removedFromGroup(): void {
    if (this.isRemoved) return
    this.isRemoved = true
    this.logger.info({ group: this.id }, 'this node was removed from the replication group')
    this.context.events.removed(this.id)
    this.changed()
  }

  writeFounding(): void {
    this.#io.writeFounding()
    this.context.wake(this)
  }

  digestDiffers(index: Index): void {
    this.context.metrics.digestMismatches++
    this.fail(
      `the data of this node differs from the leader's at log index ${index}. ${REPLACE_ADVICE}`,
      undefined
    )
  }

  /** The group stops on this node only: it neither votes nor acknowledges any more, and its data stays as it is. */
  fail(reason: string, cause: unknown): void {
    if (this.failure !== undefined) return
    this.logger.error({ group: this.id, reason, error: cause }, 'replication group stops on this node')
    this.stop(new GroupFailedError(`Replication group ${this.id} has stopped: ${reason}`, cause))
  }

  stop(failure: GroupFailedError): void {
    if (this.failure !== undefined) return
    this.context.metrics.failedGroups++
    if (!this.isSoleVoter) this.pending.leaveToOthers(failure)
    this.close(failure)
    this.context.events.failed(this.id, failure)
  }

  /** Releases all resources. Waiting callers get the error. */
  close(error: GroupFailedError): void {
    this.failure ??= error
    this.#io.clear()
    this.state.stop()
    this.snapshots.stop()
    this.context.writer.forget(this)
    this.context.commitNotices.forget(this)
    this.view.close()
    this.pending.rejectAll(error)
    this.reads.rejectAll(error)
    this.changed()
  }

  changed(): void {
    for (const watcher of this.watchers) watcher()
  }

  #tickCore(): void {
    const { node } = this
    const { raft } = node
    node.tick()
    // A voter campaigns when its leader is silent. Other members forget the leader here; otherwise they would wait for it forever.
    const isSilent = raft.electionElapsed >= this.context.ticks.electionTicksMax
    if (isSilent && !raft.isPromotable && this.hasLeader) node.forgetLeader()
  }

  #guarded<T>(action: () => T): T | undefined {
    try {
      return action()
    } catch (error) {
      this.fail(
        `${reasonOf(error)}. Its data is kept as it is; restart the node, and report this error with the log`,
        error
      )
      return undefined
    }
  }
}
