import assert from 'node:assert'
import { isDeepStrictEqual } from 'node:util'
import { StorageFullError } from '../../../storage/index.js'
import {
  decodeConfChange,
  type Entry,
  EntryKind,
  type HardState,
  type Index,
  type MemberId,
  type Message,
  NONE,
  type RaftCore,
  Role,
  type SoftState
} from '../../core/index.js'
import type { GroupPosition, StateMachine } from '../../ports.js'
import { GroupFailedError, stoppedGroupReadError } from '../errors.js'
import { ForkGuard } from '../history/fork-guard.js'
import { Leadership } from '../leadership/leadership.js'
import { PreferredLeader } from '../leadership/preferred-leader.js'
import { Succession } from '../leadership/succession.js'
import type { InitialState } from '../lifecycle/initial-state.js'
import { LogCompaction } from '../log/log-compaction.js'
import type { LogWriterClient } from '../log/log-writer.js'
import { CommitGate } from '../members/commit-gate.js'
import { DiskIdentities } from '../members/disk-identities.js'
import { GroupPeers } from '../members/group-peers.js'
import { membershipAfter } from '../members/membership.js'
import { MembershipChange } from '../members/membership-change.js'
import { decodeStateDigest, hasQuiesceFlag, readHeartbeatReport } from '../messages/extensions.js'
import { Notices } from '../messages/notices.js'
import { RaftSender } from '../messages/raft-sender.js'
import type { StepTask } from '../scheduling/group-scheduler.js'
import { Quiescence } from '../scheduling/quiescence.js'
import type { SharedResources } from '../shared.js'
import { SnapshotSender } from '../snapshots/snapshot-sender.js'
import { Applier, type ApplyTarget } from './applier.js'
import { PendingProposals } from './pending-proposals.js'
import { ReadBarriers } from './read-barriers.js'
import { Replica } from './replica.js'

/** Number of messages between deadline checks. */
const CHECK_EVERY = 8

/**
 * The Raft loop of one replication group on this node. It fixes the order of effects, and leaves the decisions to the core and to the
 * components that it creates. Its methods follow an entry from top to bottom:
 *
 * 1. `step` passes storage responses, peer messages, proposals and reads to the core, in that order.
 * 2. `#handleReady` queues the core's output: messages in the outbox, entries and hard state in the next log batch, and committed entries
 *    in the applier. Once the waiting groups have stepped, the scheduler sends the outbox, starts the write, and then runs the appliers.
 * 3. `stored` runs after the fsync. Only now are votes and acknowledgements delivered, to peers and to this node's own core.
 * 4. `applyEntry` passes a committed entry to the state machine, and then resolves the proposal and the reads that wait for it.
 * 5. `batchApplied` tells the core how far the state machine has come.
 */
export class Group implements StepTask, LogWriterClient, ApplyTarget {
  readonly replica: Replica
  readonly peers: GroupPeers
  readonly gate: CommitGate
  readonly disks: DiskIdentities
  readonly snapshots: SnapshotSender
  readonly compaction: LogCompaction
  readonly quiescence: Quiescence
  readonly notices: Notices
  readonly forkGuard: ForkGuard
  readonly succession: Succession
  readonly proposals: PendingProposals
  readonly reads: ReadBarriers
  readonly applier: Applier
  readonly leadership: Leadership
  readonly preferredLeader: PreferredLeader
  readonly membershipChange: MembershipChange
  readonly #sender: RaftSender

  /** The input of the next step: messages from peers, and responses from the log and the state machine. */
  #messages: Message[] = []
  #responses: Message[] = []
  /** While the group has no leader, this many more ticks are skipped to delay the first election (`initial-election-timeout`). */
  #idleTicks: number
  #leader: MemberId = NONE
  /** The hard state as of the core's last storage append request. */
  #hard: HardState
  /** The commit index that would survive a crash. */
  #durableCommit: Index
  /** The bootstrap entries, which are stored with the group's first write. */
  #bootstrapEntries: readonly Entry[]
  #onWritten: (() => void) | undefined
  /** Committed entries that a follower applies after its current write completes. */
  #deferredBatches: Message[] = []
  /** Whether the state machine has been asked to prepare the next entry. */
  #isPrepared = false

  constructor(
    readonly id: number,
    machine: StateMachine,
    initialState: InitialState,
    private readonly shared: SharedResources
  ) {
    const replica = new Replica(id, machine, initialState, shared, {
      wake: () => shared.loop.wake(this),
      snapshotFor: peer => this.snapshots.offerFor(peer),
      failed: failure => this.#failed(failure)
    })
    const peers = new GroupPeers(replica, shared)
    this.replica = replica
    this.peers = peers
    this.gate = new CommitGate(replica, peers, shared)
    this.disks = new DiskIdentities(replica, peers, shared)
    this.disks.appended(initialState.confEntries)
    this.snapshots = new SnapshotSender(initialState.position, replica, peers, shared)
    this.compaction = new LogCompaction(replica, peers, () => this.snapshots.pinnedIndex, shared)
    this.quiescence = new Quiescence(replica, peers, shared)
    this.#sender = new RaftSender(
      replica,
      peers,
      this.gate,
      this.quiescence,
      this.disks,
      this.snapshots,
      this.compaction,
      shared
    )
    this.notices = new Notices(replica, peers, this.disks, this.#sender)
    this.forkGuard = new ForkGuard(replica, peers, this.#sender, shared)
    this.succession = new Succession(replica, shared)
    this.proposals = new PendingProposals(replica, peers, this.gate, shared)
    this.reads = new ReadBarriers(replica, peers, shared)
    this.applier = new Applier(this, replica, shared)
    this.leadership = new Leadership(replica, peers, shared)
    this.preferredLeader = new PreferredLeader(replica, peers, shared)
    this.membershipChange = new MembershipChange(
      replica,
      peers,
      this.leadership,
      this.gate,
      this.disks,
      this.snapshots,
      shared
    )
    this.#idleTicks = Math.ceil(shared.timing.initialElectionMs / shared.ticks.tickMs)
    this.#hard = initialState.hardState
    this.#durableCommit = initialState.hardState.commit
    this.#bootstrapEntries = initialState.bootstrapEntries
  }

  get isWriting(): boolean {
    return this.shared.writer.hasPending(this)
  }

  /** Whether the group has pending writes, storage responses or committed entries. */
  get isBusy(): boolean {
    return (
      this.isWriting || this.#deferredBatches.length > 0 || !this.applier.isIdle || this.#responses.length > 0
    )
  }

  // Input

  /** Queues a message from a peer. Returns false if it was dropped because the queue is full or the group has stopped. */
  receive(message: Message): boolean {
    if (this.replica.failure !== undefined) return this.notices.handleRemoval(message)
    if (this.#messages.length >= this.shared.limits.inboxMessagesMax) return false
    this.#messages.push(message)
    this.replica.wake()
    return true
  }

  /** Drops the queued messages of a member. */
  discardFrom(id: MemberId): void {
    this.#messages = this.#messages.filter(({ from }) => from !== id)
  }

  tick(nowMs: number): void {
    const { replica, proposals, reads, succession } = this
    if (replica.failure !== undefined) return
    // On a busy node, election timeouts would start the queued campaigns all at once, and restart elections that are merely slow.
    if (!succession.isRunning) {
      if (this.#idleTicks > 0 && !replica.hasLeader) this.#idleTicks--
      else if (!replica.isPaused) replica.guarded(core => this.#tickCore(core))
    }
    replica.checkProgress(nowMs)
    proposals.expire(nowMs)
    reads.expire(nowMs)
    if (proposals.waiting > 0 || replica.core.hasReady()) replica.wake()
  }

  #tickCore(core: RaftCore): void {
    const { raft } = core
    core.tick()
    // A voter campaigns when its leader goes silent. A non-voter cannot campaign, so it forgets the leader instead of waiting forever.
    const isSilent = raft.electionElapsed >= this.shared.ticks.electionTicksMax
    if (isSilent && !raft.isPromotable && this.replica.hasLeader) core.forgetLeader()
  }

  // 1. Step the core

  /** Runs one step, stopping early at the deadline `untilMs`. Returns true if messages remain. */
  step(untilMs: number): boolean {
    const { replica, proposals, reads } = this
    if (replica.failure !== undefined || replica.isPaused) return false
    const hasMore = replica.guarded(core => {
      if (this.#stepResponses()) replica.changed()
      const messagesRemain = this.#stepMessages(untilMs)
      const waitingBefore = proposals.waiting
      proposals.offer()
      reads.sendRequest()
      this.#handleReady(core)
      proposals.awaitNextBatch(waitingBefore)
      return messagesRemain
    })
    replica.changed()
    return hasMore ?? false
  }

  /** Passes all queued responses to the core. Returns whether there were any. */
  #stepResponses(): boolean {
    if (this.#responses.length === 0) return false
    while (this.#responses.length > 0) {
      const responses = this.#responses
      this.#responses = []
      for (const response of responses) this.replica.core.step(response)
    }
    return true
  }

  /** Passes queued messages to the core, up to `sliceMessagesMax` or the deadline `untilMs`. Returns true if some remain. */
  #stepMessages(untilMs: number): boolean {
    if (this.#messages.length === 0) return false
    const { limits, now } = this.shared
    let count = 0
    while (count < this.#messages.length && count < limits.sliceMessagesMax) {
      this.#stepMessage(this.#messages[count++]!)
      if (count % CHECK_EVERY === 0 && now() >= untilMs) break
    }
    this.#messages = count === this.#messages.length ? [] : this.#messages.slice(count)
    return this.#messages.length > 0
  }

  #stepMessage(message: Message): void {
    const { replica, notices, forkGuard, succession, peers, quiescence } = this
    if (notices.intercept(message) || replica.failure !== undefined) return
    replica.extendHistory()
    if (forkGuard.intercept(message) || succession.intercept(message)) return
    const stateDigest = decodeStateDigest(message)
    if (stateDigest !== undefined) {
      if (message.from === replica.core.raft.leader) replica.stateDigest.expect(stateDigest)
      return
    }
    const report = readHeartbeatReport(message)
    if (report !== undefined) peers.noteReport(message.from, report, hasQuiesceFlag(message))
    replica.core.step(message)
    quiescence.observe(message)
    this.compaction.observe(message)
  }

  // 2. Send and persist

  /** `ready.messages` can be sent before the write. The messages that must wait for it are the `responses` of `ready.append`. */
  #handleReady(core: RaftCore): void {
    const { commit } = this.#hard
    while (core.hasReady()) {
      this.replica.extendHistory()
      const ready = core.ready()
      if (ready.soft !== undefined) this.#roleChanged(ready.soft)
      for (const read of ready.reads) this.reads.confirm(read)
      for (const message of ready.messages) this.#sender.send(message)
      if (ready.append !== undefined) this.#store(ready.append)
      if (ready.apply !== undefined) this.#applyAfterWrite(ready.apply)
      this.#stepResponses()
    }
    this.shared.commitNotices.note(this.replica, commit)
  }

  /**
   * Handles a storage append request. If only the commit index has changed, nothing is written, because the next write includes the full
   * hard state. The request's responses must still wait for any earlier write that they depend on.
   */
  #store(append: Message): void {
    const { core, view } = this.replica
    const { writer } = this.shared
    const hard = core.hardState
    if (append.snapshot !== undefined) {
      this.snapshots.logReplaced(append.snapshot)
      view.installed(append.snapshot.index)
    }
    view.put(append.entries)
    this.disks.appended(append.entries)
    const termOrVoteChanged = hard.term !== this.#hard.term || hard.vote !== this.#hard.vote
    this.#hard = hard
    if (termOrVoteChanged || append.entries.length > 0 || append.snapshot !== undefined) {
      this.writeBootstrapEntries()
      writer.write(this, hard, append)
    } else if (append.responses.length > 0 && !writer.joinPending(this, append.responses)) {
      this.#deliver(append.responses)
    }
  }

  writeBootstrapEntries(): void {
    if (this.#bootstrapEntries.length === 0) return
    this.#hard = this.replica.core.hardState
    this.shared.writer.write(this, this.#hard, { entries: this.#bootstrapEntries, responses: [] })
    this.#bootstrapEntries = []
  }

  /**
   * Queues entries to apply. A follower finishes its current write first, because the leader is waiting for that write. Applying is less
   * urgent, since few callers wait for it on a follower.
   */
  #applyAfterWrite(batch: Message): void {
    if ((!this.replica.isLeader && this.isWriting) || this.#deferredBatches.length > 0)
      this.#deferredBatches.push(batch)
    else this.applier.add(batch)
  }

  // 3. Acknowledge what is durable

  stored(responses: readonly Message[], { commit }: HardState): void {
    const { replica } = this
    if (replica.failure !== undefined) return
    this.#durableCommit = commit
    this.#onWritten?.()
    this.#deliver(responses)
    this.#applyDeferred()
    replica.wake()
    replica.changed()
  }

  diskFull(error: Error): void {
    this.#applyDeferred()
    this.proposals.rejectAll(new StorageFullError(error.message))
  }

  fail(reason: string, cause: unknown): void {
    this.replica.fail(reason, cause)
  }

  /** Queues self-addressed responses for the core, and sends the others to peers. */
  #deliver(responses: readonly Message[]): void {
    for (const response of responses) {
      if (response.to === this.replica.membership.self) this.#responses.push(response)
      else this.#sender.send(response)
    }
  }

  #applyDeferred(): void {
    if (this.#deferredBatches.length === 0) return
    const batches = this.#deferredBatches
    this.#deferredBatches = []
    for (const batch of batches) this.applier.add(batch)
  }

  // 4. Apply

  /** Applies the next committed entry, exactly once. Returns a promise, without applying it, if an fsync or `prepare` must come first. */
  applyEntry(entry: Entry): Promise<void> | undefined {
    const { replica } = this
    const { machine, applied } = replica
    const { index, term, kind, data } = entry
    if (index <= applied.index) {
      // An installed state already includes the entry, but the core may not have its configuration change.
      if (kind !== EntryKind.normal) replica.core.applyConfChange(index, decodeConfChange(data))
      this.#isPrepared = false
      return undefined
    }
    if (index !== applied.index + 1) throw new Error(`entry ${index} does not follow ${applied.index}`)
    let result: unknown
    if (kind !== EntryKind.normal) this.#applyConfChange(entry)
    else if (data.length > 0) {
      if (machine.needsDurableCommit && index > this.#durableCommit) return this.#persistCommit(index)
      const preparing = this.#isPrepared ? undefined : machine.prepare(data)
      this.#isPrepared = preparing !== undefined
      if (preparing !== undefined) return preparing
      result = machine.apply(entry)
    }
    replica.advance(entry)
    this.proposals.applied(index, term, result)
    this.reads.applied(index)
    return undefined
  }

  /**
   * Persists the commit index. Resolves after the group's next successful write, which may be an earlier one, or when the group stops. On a
   * full disk, it stays pending until space is freed.
   */
  #persistCommit(index: Index): Promise<void> {
    this.#writeCommit(index)
    return new Promise(resolve => {
      this.#onWritten = resolve
    })
  }

  /** Queues a write of the hard state without any entries, and does not wait for it. `index` must already be committed. */
  #writeCommit(index: Index): void {
    assert(index <= this.#hard.commit, 'cannot persist a commit index beyond the last committed entry')
    this.writeBootstrapEntries()
    this.shared.writer.write(this, this.#hard, { entries: [], responses: [] })
    this.replica.wake()
  }

  #applyConfChange({ index, data }: Entry): void {
    const { replica, gate, snapshots, notices } = this
    const change = decodeConfChange(data)
    const before = replica.membership
    replica.core.applyConfChange(index, change, conf => {
      replica.membership = membershipAfter(before, conf, change)
      return gate.rule
    })
    // A restarted node applies only the changes up to its stored commit index. If that excluded this one, the node would campaign with the
    // old voters, of which a quorum may no longer exist. Do not wait for the write, because a full disk would then block the change.
    if (index > this.#durableCommit && !isDeepStrictEqual(replica.membership.conf, before.conf))
      this.#writeCommit(index)
    if (replica.membership.rules !== before.rules) replica.applyFeatureVersion()
    snapshots.requireForNewMembers(before)
    this.#membersOrLeaderChanged()
    notices.notifyRemoved(before, index)
    const { removed = [], self } = replica.membership
    if (removed.includes(self)) replica.markRemoved()
    replica.changed()
  }

  // 5. Report the progress to the core

  batchApplied(responses: readonly Message[]): void {
    const { replica, peers } = this
    const { index } = replica.applied
    this.#deliver(responses)
    // Entries that are applied locally and stored on every active member are unlikely to be read again soon.
    replica.view.settle(index, peers.storedByActive(index))
    replica.wake()
    replica.changed()
  }

  /** Compacts the log up to a checkpoint that has become durable. */
  checkpointed(position: GroupPosition): void {
    this.snapshots.checkpointed(position)
    this.compaction.checkpointed(position)
  }

  // Changes of the leader, and installed states

  #roleChanged({ leader, role }: SoftState): void {
    const { id, replica, peers, reads, quiescence, forkGuard, preferredLeader } = this
    const { listeners, logger, metrics } = this.shared
    quiescence.roleChanged()
    forkGuard.leaderChanged()
    const { term } = replica.core.hardState
    reads.leadershipChanged(term, leader === this.#leader)
    if (leader === this.#leader) return
    this.#leader = leader
    preferredLeader.leaderChanged()
    this.compaction.leaderChanged()
    metrics.leaderChanges++
    const name = peers.leaderNode
    if (role === Role.leader) logger.debug({ group: id, term }, 'became leader')
    else logger.debug({ group: id, term, leader: name }, 'leader changed')
    this.#membersOrLeaderChanged()
    replica.machine.leaderChanged?.(leader === replica.membership.self)
    for (const listener of listeners) listener.leaderChanged?.(id, name, term)
    replica.changed()
  }

  #membersOrLeaderChanged(): void {
    this.peers.membershipChanged()
    this.disks.membershipChanged()
    this.gate.membershipChanged()
    this.notices.sendMembers()
  }

  /** Withholds all input from the core. Once the promise resolves, nothing is prepared or applied either, until `resume` is called. */
  pause(): Promise<void> {
    this.replica.isPaused = true
    return this.applier.pause()
  }

  /** Continues from a state that was received from another node. Called while the group is paused, before the core is notified. */
  installed(position: GroupPosition): void {
    this.replica.jumpTo(position)
    this.snapshots.received(position)
    this.#membersOrLeaderChanged()
    this.proposals.rejectThrough(position.index)
    this.reads.applied(position.index)
    this.replica.changed()
  }

  resume(): void {
    this.applier.resume()
    this.replica.isPaused = false
    this.replica.wake()
  }

  // Stopping

  /** Releases all resources, and rejects pending proposals and reads. */
  close(error: GroupFailedError): void {
    const { replica } = this
    replica.failure ??= error
    this.#messages = []
    this.#responses = []
    this.applier.stop()
    this.snapshots.stop()
    this.compaction.release()
    this.#deferredBatches = []
    this.#onWritten?.()
    this.shared.writer.forget(this)
    this.shared.commitNotices.cancel(replica)
    replica.view.close()
    this.proposals.rejectAll(error)
    this.reads.rejectAll(stoppedGroupReadError(this.id, error, replica.isSoleVoter))
    replica.changed()
  }

  remove(): void {
    this.close(new GroupFailedError(`replication group ${this.id} was removed`))
    this.shared.loop.forget(this, this.applier)
  }

  #failed(failure: GroupFailedError): void {
    this.shared.metrics.failedGroups++
    this.close(failure)
    for (const listener of this.shared.listeners) listener.failed?.(this.id, failure)
  }
}
