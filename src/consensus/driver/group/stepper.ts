import type { RaftCore, SoftState } from '../../core/index.js'
import type { Appender } from '../log/appender.js'
import type { CommitNotices } from '../messages/commit-notices.js'
import type { Inbox } from '../messages/inbox.js'
import type { RaftSender } from '../messages/raft-sender.js'
import type { Proposer } from '../requests/proposer.js'
import type { ReadCoordinator } from '../requests/read-coordinator.js'
import type { StepTask } from '../scheduling/group-scheduler.js'
import type { TickSettings, Timing } from '../timing.js'
import type { Replica } from './replica.js'

export interface StepperDeps {
  readonly replica: Pick<
    Replica,
    | 'core'
    | 'failure'
    | 'isLeader'
    | 'hasLeader'
    | 'extendHistory'
    | 'withCore'
    | 'guarded'
    | 'changed'
    | 'wake'
  >
  readonly inbox: Pick<Inbox, 'stepResponses' | 'stepMessages'>
  readonly proposer: Pick<Proposer, 'waiting' | 'offer' | 'awaitNextBatch'>
  readonly reader: Pick<ReadCoordinator, 'sendRequest' | 'confirm'>
  readonly sender: Pick<RaftSender, 'send'>
  readonly appender: Pick<Appender, 'commit' | 'store' | 'applyAfterWrite'>
  readonly timing: Timing
  readonly ticks: TickSettings
  readonly commitNotices: Pick<CommitNotices, 'note'>
  readonly roleChanged: (now: SoftState) => void
}

/** Drives the core of one group: feeds it ticks, messages, proposals and reads, and dispatches the resulting `Ready`. */
export class Stepper implements StepTask {
  /** While the group has no leader, this many more ticks are skipped to delay the first election (`initial-election-timeout`). */
  #idleTicks: number
  #isHeld = false

  constructor(private readonly deps: StepperDeps) {
    this.#idleTicks = Math.ceil(deps.timing.initialElectionMs / deps.ticks.tickMs)
  }

  /** Runs one step, stopping early at the deadline `untilMs`. Returns true if messages remain in the inbox. */
  step(untilMs: number): boolean {
    const { replica } = this.deps
    if (replica.failure !== undefined || this.#isHeld) return false
    const hasMore = replica.guarded(() => this.#run(untilMs)) ?? false
    replica.changed()
    return hasMore
  }

  tick(): void {
    const { replica } = this.deps
    if (this.#idleTicks > 0 && !replica.hasLeader) this.#idleTicks--
    else if (!this.#isHeld) replica.guarded(core => this.#tickCore(core))
  }

  /** Starts a campaign, unless input is being withheld. */
  campaign(): void {
    if (!this.#isHeld) this.deps.replica.withCore(core => core.campaign())
  }

  /** Withholds all input from the core until `release` is called. */
  hold(): void {
    this.#isHeld = true
  }

  release(): void {
    this.#isHeld = false
    this.deps.replica.wake()
  }

  #run(untilMs: number): boolean {
    const { replica, inbox, proposer, reader } = this.deps
    if (inbox.stepResponses()) replica.changed()
    const hasMore = inbox.stepMessages(untilMs)
    const waitingBefore = proposer.waiting
    proposer.offer()
    reader.sendRequest()
    this.#handleReady(replica.core)
    proposer.awaitNextBatch(waitingBefore)
    return hasMore
  }

  #handleReady(core: RaftCore): void {
    const { replica, inbox, reader, sender, appender, commitNotices, roleChanged } = this.deps
    const { commit } = appender
    while (core.hasReady()) {
      replica.extendHistory()
      const ready = core.ready()
      if (ready.soft !== undefined) roleChanged(ready.soft)
      for (const read of ready.reads) reader.confirm(read)
      for (const message of ready.messages) sender.send(message)
      if (ready.append !== undefined) appender.store(ready.append)
      if (ready.apply !== undefined) appender.applyAfterWrite(ready.apply)
      inbox.stepResponses()
    }
    commitNotices.note(replica, commit)
  }

  #tickCore(core: RaftCore): void {
    const { raft } = core
    core.tick()
    // A voter campaigns when its leader goes silent. A non-voter cannot campaign, so it forgets the leader instead of waiting forever.
    const isSilent = raft.electionElapsed >= this.deps.ticks.electionTicksMax
    if (isSilent && !raft.isPromotable && this.deps.replica.hasLeader) core.forgetLeader()
  }
}
