import { type ConfChange, encodeConfChange } from './conf-change.js'
import type { GateRule } from './gate.js'
import { invariant } from './invariant.js'
import { applyConfChange } from './membership.js'
import { isLocal, isResponse, Message, MessageType } from './message.js'
import type { RaftOptions } from './options.js'
import { Raft, type StepError } from './raft.js'
import { releasePostponedReads } from './reads.js'
import type { Ready } from './ready.js'
import {
  broadcastAppend,
  maybeCommit,
  resumeAfterLogRead,
  resumeSnapshots,
  sendCommitIndex
} from './replication.js'
import {
  APPEND_THREAD,
  APPLY_THREAD,
  type ConfState,
  type Entry,
  EntryKind,
  entrySize,
  type HardState,
  type Index,
  isEmptyHardState,
  type MemberId,
  NONE,
  Role,
  type SnapshotMeta,
  type SoftState,
  sameHardState,
  type Term
} from './types.js'
import { maybeCommitByVote } from './vote-commit.js'

/** The driver's interface to the Raft core of one group (`RawNode` in etcd). Input arrives through methods, and output through `ready`. */
export class RaftCore {
  readonly raft: Raft
  #soft: SoftState
  #hard: HardState
  /** With synchronous storage writes: the self-addressed messages to process in the next `advance` call. */
  #onAdvance: Message[] = []

  constructor(private readonly options: RaftOptions) {
    this.raft = new Raft(options)
    this.#soft = this.raft.softState
    this.#hard = this.raft.hardState
  }

  get hardState(): HardState {
    return this.raft.hardState
  }

  get confState(): ConfState {
    return this.raft.tracker.config.toConfState()
  }

  tick(): void {
    this.raft.tick()
  }

  /** Processes a peer message or a storage response. Returns 'unknownPeer' for a response from a node that is not a member. */
  step(message: Message): StepError | undefined {
    const { type, from } = message
    const isFromStorage = from === APPEND_THREAD || from === APPLY_THREAD
    if (isLocal(type) && !isFromStorage) return 'localMessage'
    if (isResponse(type) && !isFromStorage && !this.raft.tracker.progress.has(from)) return 'unknownPeer'
    return this.raft.step(message)
  }

  campaign(): void {
    this.raft.step(new Message(MessageType.hup))
  }

  /** Proposes one entry for each payload. Returns 'dropped' if the proposal was not accepted. */
  propose(data: readonly Buffer[]): StepError | undefined {
    return this.#propose(data.map(payload => ({ index: 0, term: 0, kind: EntryKind.normal, data: payload })))
  }

  proposeConfChange(change: ConfChange, kind: number = EntryKind.confChange): StepError | undefined {
    return this.#propose([{ index: 0, term: 0, kind, data: encodeConfChange(change) }])
  }

  /** Requests a linearizable read (dissertation §6.4). The result appears in `Ready.reads`, with the same `context`. */
  readIndex(context: number): StepError | undefined {
    const request = new Message(MessageType.readIndex)
    request.context = context
    return this.raft.step(request)
  }

  transferLeadership(to: MemberId): void {
    this.raft.step(new Message(MessageType.transferLeader, NONE, to))
  }

  /** Makes a follower forget its leader, so that it grants pre-votes without waiting for the lease to expire. */
  forgetLeader(): void {
    this.raft.step(new Message(MessageType.forgetLeader))
  }

  /** Commits up to an entry that another member has committed, provided that this log has it. A leader ignores the call. */
  learnCommit(index: Index, term: Term): void {
    maybeCommitByVote(this.raft, { voteCommit: index, voteCommitTerm: term })
  }

  reportUnreachable(peer: MemberId): void {
    this.raft.step(new Message(MessageType.unreachable, NONE, peer))
  }

  reportSnapshot(peer: MemberId, isInstalled: boolean): void {
    const status = new Message(MessageType.snapshotStatus, NONE, peer)
    status.reject = !isInstalled
    this.raft.step(status)
  }

  /** Applies a configuration change and updates the gate atomically, so that the new quorum is never used with the old gate. */
  applyConfChange(index: Index, change: ConfChange, computeGate?: (conf: ConfState) => GateRule): ConfState {
    return applyConfChange(this.raft, index, { change, computeGate })
  }

  /** Sets whether the peer must receive a snapshot before any log entries. The flag is reset when the leader changes. */
  setNeedsSnapshot(peer: MemberId, isNeeded: boolean): void {
    const progress = this.raft.tracker.progress.get(peer)
    if (progress !== undefined) progress.needsSnapshot = isNeeded
  }

  /** Signals that a snapshot that was temporarily unavailable may be available now. */
  snapshotReady(): void {
    if (this.raft.role === Role.leader) resumeSnapshots(this.raft)
  }

  /** Signals that the log view has loaded the requested entries into memory. */
  entriesLoaded(): void {
    this.raft.log.entriesLoaded()
    if (this.raft.role === Role.leader) resumeAfterLogRead(this.raft)
  }

  /** Sends a deferred commit index to the peers that have not received it yet. Returns the number of peers notified. */
  sendCommitIndex(index: Index): number {
    return this.raft.role === Role.leader ? sendCommitIndex(this.raft, index) : 0
  }

  /** Sets the commit gate, which applies only while this node is the leader. Relaxing it may commit pending entries immediately. */
  setGate(rule: GateRule): void {
    this.raft.gate.set(rule)
    if (this.raft.role !== Role.leader || !maybeCommit(this.raft)) return
    releasePostponedReads(this.raft)
    broadcastAppend(this.raft)
  }

  hasReady(): boolean {
    const { raft } = this
    const { log } = raft
    const hard = raft.hardState
    return (
      raft.messages.length > 0 ||
      raft.afterAppend.length > 0 ||
      raft.readStates.length > 0 ||
      log.unstable.hasNextEntries ||
      log.unstable.nextSnapshot() !== undefined ||
      log.hasNextCommitted(!this.options.asyncStorageWrites) ||
      raft.leader !== this.#soft.leader ||
      raft.role !== this.#soft.role ||
      (!isEmptyHardState(hard) && !sameHardState(hard, this.#hard))
    )
  }

  /** Returns the outstanding work and marks it as accepted. The caller must handle all of it. */
  ready(): Ready {
    const { raft } = this
    invariant(this.#onAdvance.length === 0, 'two accepted Ready structs without call to Advance')
    const entries = raft.log.unstable.nextEntries()
    const snapshot = raft.log.unstable.nextSnapshot()
    const committed = raft.log.nextCommitted(!this.options.asyncStorageWrites)
    const soft = this.#changedSoft()
    const hard = this.#changedHard()
    const mustSync = entries.length > 0 || (hard !== undefined && this.#termOrVoteChanged(hard))
    const { asyncStorageWrites } = this.options
    // This runs for every batch. A single literal with all fields keeps it fast.
    const ready: Ready = {
      soft,
      hard,
      reads: raft.readStates,
      entries,
      snapshot,
      committed,
      messages: asyncStorageWrites ? raft.messages : this.#syncMessages(snapshot, committed),
      append: asyncStorageWrites ? this.#storageAppend(entries, hard, snapshot) : undefined,
      apply: asyncStorageWrites && committed.length > 0 ? this.#storageApply(committed) : undefined,
      mustSync
    }
    this.#accept(ready)
    return ready
  }

  /** Signals that the last `Ready` has been stored and applied. Only used with synchronous storage writes. */
  advance(): void {
    const steps = this.#onAdvance
    this.#onAdvance = []
    for (const message of steps) this.raft.step(message)
  }

  #propose(entries: readonly Entry[]): StepError | undefined {
    const proposal = new Message(MessageType.propose, NONE, this.raft.id)
    proposal.entries = entries
    return this.raft.step(proposal)
  }

  #changedSoft(): SoftState | undefined {
    const { leader, role } = this.raft
    return leader === this.#soft.leader && role === this.#soft.role ? undefined : { leader, role }
  }

  #changedHard(): HardState | undefined {
    const hard = this.raft.hardState
    return sameHardState(hard, this.#hard) ? undefined : hard
  }

  #termOrVoteChanged({ term, vote }: HardState): boolean {
    return term !== this.#hard.term || vote !== this.#hard.vote
  }

  /** Returns the outgoing messages for synchronous storage writes, and queues the self-addressed ones for `advance`. */
  #syncMessages(snapshot: SnapshotMeta | undefined, committed: readonly Entry[]): readonly Message[] {
    const { afterAppend, messages, id } = this.raft
    this.#onAdvance = afterAppend.filter(({ to }) => to === id)
    if (this.#needsStorageResponse(snapshot)) this.#onAdvance.push(this.#storageAppendResponse(snapshot))
    if (committed.length > 0) this.#onAdvance.push(this.#storageApplyResponse(committed))
    return [...messages, ...afterAppend.filter(({ to }) => to !== id)]
  }

  #storageAppend(
    entries: readonly Entry[],
    hard: HardState | undefined,
    snapshot: SnapshotMeta | undefined
  ): Message | undefined {
    const { afterAppend, id } = this.raft
    if (entries.length === 0 && hard === undefined && snapshot === undefined && afterAppend.length === 0) {
      return undefined
    }
    const append = new Message(MessageType.storageAppend, APPEND_THREAD, id)
    append.entries = entries
    append.snapshot = snapshot
    if (hard !== undefined) {
      append.term = hard.term
      append.vote = hard.vote
      append.commit = hard.commit
    }
    append.responses = this.#needsStorageResponse(snapshot)
      ? [...afterAppend, this.#storageAppendResponse(snapshot)]
      : afterAppend
    return append
  }

  #storageApply(committed: readonly Entry[]): Message {
    const apply = new Message(MessageType.storageApply, APPLY_THREAD, this.raft.id)
    apply.entries = committed
    apply.responses = [this.#storageApplyResponse(committed)]
    return apply
  }

  /** Any unstable entry requires a response, even one from an earlier write, because a response acknowledges the log up to its end. */
  #needsStorageResponse(snapshot: SnapshotMeta | undefined): boolean {
    return snapshot !== undefined || this.raft.log.unstable.entries.length > 0
  }

  /** Tags the response with the current term, to detect that a new leader may have overwritten the entries meanwhile (ABA problem). */
  #storageAppendResponse(snapshot: SnapshotMeta | undefined): Message {
    const { raft } = this
    const response = new Message(MessageType.storageAppendResponse, raft.id, APPEND_THREAD)
    response.term = raft.term
    if (raft.log.unstable.entries.length > 0) {
      response.index = raft.log.lastIndex
      response.logTerm = raft.log.lastTerm
    }
    response.snapshot = snapshot
    return response
  }

  #storageApplyResponse(committed: readonly Entry[]): Message {
    const response = new Message(MessageType.storageApplyResponse, this.raft.id, APPLY_THREAD)
    response.entries = committed
    return response
  }

  #accept({ soft, hard, committed }: Ready): void {
    const { raft } = this
    if (soft !== undefined) this.#soft = soft
    if (hard !== undefined) this.#hard = hard
    raft.readStates = []
    raft.messages = []
    raft.reads.markRoundSent()
    raft.afterAppend = []
    raft.log.unstable.acceptInProgress()
    const last = committed.at(-1)
    if (last === undefined) return
    let bytes = 0
    for (const entry of committed) bytes += entrySize(entry)
    raft.log.acceptApplying(last.index, bytes, !this.options.asyncStorageWrites)
  }
}
