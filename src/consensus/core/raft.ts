import { describeNewRaft, messageName } from './describe.js'
import { handleVoteRequest, hup } from './election.js'
import { LearnerGate } from './gate.js'
import { invariant } from './invariant.js'
import { RaftLog } from './log.js'
import { completeAutoLeave, switchToConfig } from './membership.js'
import { isVoteRequest, Message, MessageType, requiresDurableState } from './message.js'
import { checkOptions, type RaftOptions } from './options.js'
import { ReadQueue } from './read-queue.js'
import { restoreConfig, restoreState } from './restore.js'
import { stepCandidate } from './role/candidate.js'
import { stepFollower } from './role/follower.js'
import { stepLeader } from './role/leader.js'
import { handleStorageAppendResponse, handleStorageApplyResponse } from './storage-responses.js'
import { handleHigherTerm, handleLowerTerm } from './terms.js'
import { randomElectionTimeout, tickElection, tickLeader } from './ticks.js'
import { Trace } from './trace.js'
import type { ProgressTracker } from './tracker.js'
import {
  type Entry,
  EntryKind,
  type HardState,
  type Index,
  type MemberId,
  NONE,
  payloadSize,
  type ReadState,
  Role,
  type SoftState,
  type Term
} from './types.js'

/** The reason why a message or proposal was ignored. These are expected conditions, and leave the state unchanged. */
export type StepError = 'dropped' | 'unknownPeer' | 'localMessage'

/**
 * The Raft state machine of one group on one node (Raft figure 2), driven by `step` and `tick`. Outgoing messages are queued in `messages`,
 * or in `afterAppend` if they depend on durable state. It is deterministic and performs no I/O.
 */
export class Raft {
  readonly id: MemberId
  readonly log: RaftLog
  readonly trace: Trace
  readonly gate = new LearnerGate()
  term: Term = 0
  vote: MemberId = NONE
  leader: MemberId = NONE
  role: Role = Role.follower
  isLearner = false
  tracker: ProgressTracker
  reads = new ReadQueue()
  /** ReadIndex requests that are postponed until this leader has committed an entry in its own term. */
  postponedReads: Message[] = []
  readStates: ReadState[] = []
  messages: Message[] = []
  afterAppend: Message[] = []
  /** The target of the leadership transfer in progress, or `NONE`. Proposals are dropped during a transfer. */
  leadTransferee: MemberId = NONE
  /**
   * No configuration change is accepted until this index is applied. With two changes in progress, the old and new majorities might not
   * overlap (dissertation §4.1).
   */
  pendingConfIndex: Index = 0
  /** The log index at which the active configuration took effect. */
  confIndex: Index
  /** Payload bytes that were appended in this term and are not applied yet. The value may be too low, but is never too high. */
  uncommittedBytes = 0
  electionElapsed = 0
  heartbeatElapsed = 0
  quorumElapsed = 0
  randomizedElectionTimeout = 0

  constructor(readonly options: RaftOptions) {
    checkOptions(options)
    this.id = options.id
    this.trace = new Trace(options.trace)
    this.log = new RaftLog({
      view: options.log,
      trace: this.trace,
      applyBytesMax: options.applyBytesMax,
      confIndexes: options.confIndexes ?? []
    })
    this.confIndex = options.applied
    this.tracker = restoreConfig(options.conf, this.log.lastIndex, options)
    switchToConfig(this)
    restoreState(this, options)
    this.becomeFollower(this.term, NONE)
    this.trace.info(() => describeNewRaft(this))
  }

  get hex(): string {
    return this.id.toString(16)
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed }
  }

  get softState(): SoftState {
    return { leader: this.leader, role: this.role }
  }

  /** Whether this node may campaign: it is a voter in its own configuration and has no pending snapshot. */
  get isPromotable(): boolean {
    const own = this.tracker.progress.get(this.id)
    return own !== undefined && !own.isLearner && !this.log.hasPendingSnapshot
  }

  get hasCommittedInTerm(): boolean {
    return this.log.term(this.log.committed) === this.term
  }

  tick(): void {
    if (this.role === Role.leader) tickLeader(this)
    else tickElection(this)
  }

  step(message: Message): StepError | undefined {
    if (message.term > this.term) {
      if (!handleHigherTerm(this, message)) return undefined
    } else if (message.term !== 0 && message.term < this.term) {
      handleLowerTerm(this, message)
      return undefined
    }
    return this.#dispatch(message)
  }

  /** Queues an outgoing message. A message that depends on durable state is held back until the corresponding write has completed. */
  send(message: Message): void {
    if (message.from === NONE) message.from = this.id
    const { type } = message
    if (isVoteRequest(type) || type === MessageType.voteResponse || type === MessageType.preVoteResponse) {
      invariant(message.term !== 0, () => `term should be set when sending ${messageName(type)}`)
    } else {
      invariant(message.term === 0, () => `term should not be set when sending ${messageName(type)}`)
      // Forwarded requests keep term 0, so that a node in a different term does not drop them.
      if (type !== MessageType.propose && type !== MessageType.readIndex) message.term = this.term
    }
    if (requiresDurableState(type) || (type === MessageType.vote && this.options.votesAfterAppend)) {
      this.afterAppend.push(message)
      return
    }
    invariant(
      message.to !== this.id,
      () => `message should not be self-addressed when sending ${messageName(type)}`
    )
    this.messages.push(message)
  }

  becomeFollower(term: Term, leader: MemberId): void {
    this.#reset(term)
    this.leader = leader
    this.role = Role.follower
    this.trace.info(() => `${this.hex} became follower at term ${this.term}`)
  }

  becomeCandidate(): void {
    invariant(this.role !== Role.leader, 'invalid transition [leader -> candidate]')
    this.#reset(this.term + 1)
    this.vote = this.id
    this.role = Role.candidate
    this.trace.info(() => `${this.hex} became candidate at term ${this.term}`)
  }

  /** Becomes a pre-candidate without changing the term or the vote (dissertation §9.6). */
  becomePreCandidate(): void {
    invariant(this.role !== Role.leader, 'invalid transition [leader -> pre-candidate]')
    this.tracker.resetVotes()
    this.leader = NONE
    this.role = Role.preCandidate
    this.randomizedElectionTimeout = randomElectionTimeout(this.options)
    this.trace.info(() => `${this.hex} became pre-candidate at term ${this.term}`)
  }

  becomeLeader(): void {
    invariant(this.role !== Role.follower, 'invalid transition [follower -> leader]')
    invariant(this.isPromotable, 'only a voter can become leader')
    this.#reset(this.term)
    this.leader = this.id
    this.role = Role.leader
    const own = this.tracker.progress.get(this.id)!
    own.becomeReplicate()
    own.recentActive = true
    // Conservatively assume that any entry in the log may be an unapplied configuration change.
    this.pendingConfIndex = this.log.lastIndex
    const empty = { kind: EntryKind.normal, data: Buffer.alloc(0) }
    invariant(this.appendEntries([empty]), 'empty entry was dropped')
    this.trace.info(() => `${this.hex} became leader at term ${this.term}`)
  }

  /** Appends proposals to the leader's log. Returns false if other proposals are pending and the total exceeds `uncommittedBytesMax`. */
  appendEntries(proposed: readonly { kind: number; data: Buffer }[]): boolean {
    const last = this.log.lastIndex
    const entries: Entry[] = proposed.map(({ kind, data }, i) => ({
      index: last + 1 + i,
      term: this.term,
      kind,
      data
    }))
    if (!this.#increaseUncommitted(entries)) {
      this.trace.warn(
        () =>
          `${this.hex} appending new entries to log would exceed uncommitted entry size limit; dropping proposal`
      )
      return false
    }
    const index = this.log.append(entries)
    // Like a follower, the leader acknowledges its entries with a message, so they count toward the quorum only once they are durable.
    const own = new Message(MessageType.appendResponse, this.id)
    own.index = index
    this.send(own)
    return true
  }

  appliedTo(index: Index, bytes: number): void {
    const applied = Math.max(index, this.log.applied)
    this.log.appliedTo(applied, bytes)
    completeAutoLeave(this)
  }

  abortTransfer(): void {
    this.leadTransferee = NONE
  }

  #dispatch(message: Message): StepError | undefined {
    switch (message.type) {
      case MessageType.hup:
        hup(this, this.options.preVote ? 'preElection' : 'election')
        return undefined
      case MessageType.storageAppendResponse:
        handleStorageAppendResponse(this, message)
        return undefined
      case MessageType.storageApplyResponse:
        handleStorageApplyResponse(this, message.entries)
        return undefined
      case MessageType.vote:
      case MessageType.preVote:
        handleVoteRequest(this, message)
        return undefined
      default:
        return this.#stepRole(message)
    }
  }

  #stepRole(message: Message): StepError | undefined {
    switch (this.role) {
      case Role.leader:
        return stepLeader(this, message)
      case Role.follower:
        return stepFollower(this, message)
      default:
        return stepCandidate(this, message)
    }
  }

  #reset(term: Term): void {
    if (this.term !== term) {
      invariant(term > this.term, () => `term ${term} is lower than the current term ${this.term}`)
      this.term = term
      this.vote = NONE
    }
    this.leader = NONE
    this.electionElapsed = 0
    this.heartbeatElapsed = 0
    this.quorumElapsed = 0
    this.randomizedElectionTimeout = randomElectionTimeout(this.options)
    this.abortTransfer()
    this.tracker.resetVotes()
    this.tracker.resetProgress(this.log.lastIndex, this.id)
    this.pendingConfIndex = 0
    this.uncommittedBytes = 0
    this.reads = new ReadQueue()
    this.postponedReads = []
  }

  #increaseUncommitted(entries: readonly Entry[]): boolean {
    const bytes = payloadSize(entries)
    const isOver = this.uncommittedBytes + bytes > this.options.uncommittedBytesMax
    if (this.uncommittedBytes > 0 && bytes > 0 && isOver) return false
    this.uncommittedBytes += bytes
    return true
  }
}
