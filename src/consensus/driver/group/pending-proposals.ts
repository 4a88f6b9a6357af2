import { Fifo } from '../../../kernel/index.js'
import { StorageFullError } from '../../../storage/index.js'
import type { Index, Term } from '../../core/index.js'
import { NotStoredError, OutcomeUnknownError } from '../errors.js'

/** A pending proposal. `index` and `term` are 0 until the core has accepted it. */
export interface Proposal {
  readonly data: Buffer
  readonly resolve: (result: unknown) => void
  readonly reject: (error: unknown) => void
  readonly proposedMs: number
  index: Index
  term: Term
}

/** The total size of the pending proposals, shared by all groups. */
export interface ProposalBudget {
  bytes: number
}

/** The pending proposals of one group: those waiting for the core to accept them, and those in the log, ordered by index. */
export class PendingProposals {
  waiting: Proposal[] = []
  readonly #inLog = new Fifo<Proposal>()
  /** Proposals whose entries this node overwrote after it became leader again. The entries may survive in another member's log. */
  #overwritten: Proposal[] = []

  constructor(
    private readonly group: number,
    private readonly budget: ProposalBudget
  ) {}

  get count(): number {
    return this.waiting.length + this.#inLog.length + this.#overwritten.length
  }

  add(proposal: Proposal): void {
    this.budget.bytes += proposal.data.length
    this.waiting.push(proposal)
  }

  /** Records that the core has accepted the first `count` waiting proposals, at consecutive indexes starting at `first`. */
  accepted(count: number, first: Index, term: Term): void {
    while (this.#inLog.length > 0 && this.#inLog.last!.index >= first) {
      this.#overwritten.push(this.#inLog.pop()!)
    }
    const proposals = count === this.waiting.length ? this.waiting : this.waiting.slice(0, count)
    this.waiting = count === this.waiting.length ? [] : this.waiting.slice(count)
    for (let i = 0; i < count; i++) {
      const proposal = proposals[i]!
      proposal.index = first + i
      proposal.term = term
      this.#inLog.push(proposal)
    }
  }

  /**
   * Settles the proposal at `index` after that entry has been applied. If the terms differ, another leader's entry has overwritten the
   * proposal, which is then rejected with `NotStoredError`.
   */
  applied(index: Index, term: Term, result: unknown): void {
    const settle = (proposal: Proposal) => {
      if (proposal.index === index && proposal.term === term) proposal.resolve(result)
      else
        proposal.reject(new NotStoredError(this.group, 'the leader changed, and the entry was overwritten'))
    }
    while (this.#inLog.length > 0 && this.#inLog.first!.index <= index) settle(this.#shiftInLog())
    if (this.#overwritten.length > 0)
      this.#takeOverwritten(proposal => proposal.index <= index).forEach(settle)
  }

  /** Rejects the proposals up to `index` after a state transfer has replaced the log. They may or may not be part of the new state. */
  rejectThrough(index: Index): void {
    this.#rejectWhile(
      proposal => proposal.index <= index,
      () => new OutcomeUnknownError(this.group, 'a state transfer replaced the log in the meantime')
    )
  }

  /** Rejects the proposals made at or before `beforeMs`. `reason` explains why they were not committed. */
  expire(beforeMs: number, reason: () => string): void {
    this.#rejectWhile(
      proposal => proposal.proposedMs <= beforeMs,
      () => new OutcomeUnknownError(this.group, reason())
    )
    this.expireWaiting(
      beforeMs,
      () => new NotStoredError(this.group, 'the leader did not accept the entry in time')
    )
  }

  /** Rejects the proposals made at or before `beforeMs` that the core has not accepted yet. */
  expireWaiting(beforeMs: number, error: () => unknown): void {
    if (!this.waiting.some(proposal => proposal.proposedMs <= beforeMs)) return
    const expired = this.waiting.filter(proposal => proposal.proposedMs <= beforeMs)
    this.waiting = this.waiting.filter(proposal => proposal.proposedMs > beforeMs)
    this.#rejectAll(expired, error)
  }

  /** Rejects all proposals that the core has not accepted yet. They were definitely not stored. */
  rejectWaiting(error: () => unknown): void {
    const refused = this.waiting
    this.waiting = []
    this.#rejectAll(refused, error)
  }

  rejectInLog(error: () => unknown): void {
    this.#rejectWhile(() => true, error)
  }

  /** Rejects all proposals because the disk is full. The outcome of those already in the log is unknown, because peers may store them. */
  diskFull(error: Error): void {
    this.rejectWaiting(() => new StorageFullError(error.message))
    this.rejectInLog(() => new OutcomeUnknownError(this.group, error.message, error))
  }

  /** Rejects the proposals in the log when the group stops on this node. Other members may still commit them. */
  rejectAsUnknown(failure: Error): void {
    this.rejectInLog(() => new OutcomeUnknownError(this.group, failure.message, failure))
  }

  rejectAll(error: unknown): void {
    this.rejectInLog(() => error)
    this.rejectWaiting(() => error)
  }

  #takeOverwritten(matches: (proposal: Proposal) => boolean): Proposal[] {
    const taken = this.#overwritten.filter(matches)
    this.#overwritten = this.#overwritten.filter(proposal => !matches(proposal))
    for (const { data } of taken) this.budget.bytes -= data.length
    return taken
  }

  #rejectWhile(matches: (proposal: Proposal) => boolean, error: () => unknown): void {
    for (const { reject } of this.#takeOverwritten(matches)) reject(error())
    while (this.#inLog.length > 0 && matches(this.#inLog.first!)) this.#shiftInLog().reject(error())
  }

  #rejectAll(proposals: readonly Proposal[], error: () => unknown): void {
    for (const { data, reject } of proposals) {
      this.budget.bytes -= data.length
      reject(error())
    }
  }

  #shiftInLog(): Proposal {
    const proposal = this.#inLog.shift()!
    this.budget.bytes -= proposal.data.length
    return proposal
  }
}
