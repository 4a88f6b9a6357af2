import type { MemberId, Message } from '../../core/index.js'
import type { Replica } from '../group/replica.js'
import type { ForkGuard } from '../history/fork-guard.js'
import type { Succession } from '../leadership/succession.js'
import type { GroupPeers } from '../members/group-peers.js'
import type { Limits } from '../options.js'
import type { Quiescence } from '../scheduling/quiescence.js'
import { decodeStateDigest, hasQuiesceFlag, readHeartbeatReport } from './extensions.js'
import type { MembershipNotices } from './notices.js'
import type { RaftSender } from './raft-sender.js'

export interface InboxDeps {
  readonly replica: Pick<
    Replica,
    'core' | 'membership' | 'stateDigest' | 'extendHistory' | 'failure' | 'wake'
  >
  readonly notices: Pick<MembershipNotices, 'intercept' | 'handleRemoval'>
  readonly forkGuard: Pick<ForkGuard, 'intercept'>
  readonly succession: Pick<Succession, 'intercept'>
  readonly sender: Pick<RaftSender, 'send'>
  readonly peers: Pick<GroupPeers, 'noteReport'>
  readonly quiescence: Pick<Quiescence, 'observe'>
  readonly limits: Limits
  readonly now: () => number
}

/** Number of messages between deadline checks. */
const CHECK_EVERY = 8

/** Queues the input for a group's next step: messages from peers, and responses from the log and the state machine. */
export class Inbox {
  #messages: Message[] = []
  #responses: Message[] = []

  constructor(private readonly deps: InboxDeps) {}

  get hasResponses(): boolean {
    return this.#responses.length > 0
  }

  /** Queues a message from a peer. Returns false if it was dropped because the inbox is full or the group has stopped. */
  receive(message: Message): boolean {
    const { replica, notices, limits } = this.deps
    if (replica.failure !== undefined) return notices.handleRemoval(message)
    if (this.#messages.length >= limits.inboxMessagesMax) return false
    this.#messages.push(message)
    replica.wake()
    return true
  }

  /** Queues self-addressed responses for the core, and sends the others to peers. */
  deliver(responses: readonly Message[]): void {
    const { replica, sender } = this.deps
    for (const response of responses) {
      if (response.to === replica.membership.self) this.#responses.push(response)
      else sender.send(response)
    }
  }

  /** Drops the queued messages of a member. */
  discardFrom(id: MemberId): void {
    this.#messages = this.#messages.filter(({ from }) => from !== id)
  }

  clear(): void {
    this.#messages = []
    this.#responses = []
  }

  /** Passes all queued responses to the core. Returns whether there were any. */
  stepResponses(): boolean {
    if (this.#responses.length === 0) return false
    while (this.#responses.length > 0) {
      const responses = this.#responses
      this.#responses = []
      for (const response of responses) this.deps.replica.core.step(response)
    }
    return true
  }

  /** Passes queued messages to the core, up to `sliceMessagesMax` or the deadline `untilMs`. Returns true if some remain. */
  stepMessages(untilMs: number): boolean {
    if (this.#messages.length === 0) return false
    const { limits, now } = this.deps
    let count = 0
    while (count < this.#messages.length && count < limits.sliceMessagesMax) {
      this.#step(this.#messages[count++]!)
      if (count % CHECK_EVERY === 0 && now() >= untilMs) break
    }
    this.#messages = count === this.#messages.length ? [] : this.#messages.slice(count)
    return this.#messages.length > 0
  }

  #step(message: Message): void {
    const { replica, notices, forkGuard, succession, peers, quiescence } = this.deps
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
  }
}
