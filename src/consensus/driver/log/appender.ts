import assert from 'node:assert'
import type { Entry, HardState, Index, Message } from '../../core/index.js'
import type { Applier } from '../group/applier.js'
import type { PendingProposals } from '../group/pending-proposals.js'
import type { Replica } from '../group/replica.js'
import type { InitialState } from '../lifecycle/initial-state.js'
import type { DiskIdentities } from '../members/disk-identities.js'
import type { Inbox } from '../messages/inbox.js'
import type { SnapshotSender } from '../snapshots/snapshot-sender.js'
import type { LogWriter, LogWriterClient } from './log-writer.js'
import type { StoredLog } from './stored-log.js'

export interface AppenderDeps {
  readonly replica: Pick<Replica, 'core' | 'isLeader' | 'failure' | 'fail' | 'wake' | 'changed'>
  readonly writer: Pick<LogWriter, 'write' | 'joinPending' | 'hasPending' | 'forget'>
  readonly view: Pick<StoredLog, 'put' | 'installed'>
  readonly inbox: Pick<Inbox, 'deliver'>
  readonly applier: Pick<Applier, 'add'>
  readonly pending: Pick<PendingProposals, 'diskFull'>
  readonly disks: Pick<DiskIdentities, 'appended'>
  readonly stateSender: Pick<SnapshotSender, 'logReplaced'>
}

/** Passes one group's entries and hard state to the log writer, and holds back the work that must wait for the write. */
export class Appender implements LogWriterClient {
  #hard: HardState
  /** The bootstrap entries, which are stored with the group's first write. */
  #bootstrapEntries: readonly Entry[]
  /** Committed entries that a follower applies after its current write completes. */
  #deferredBatches: Message[] = []
  /** The commit index that would survive a crash. */
  #durableCommit: Index
  #onWritten: (() => void) | undefined

  constructor(
    readonly id: number,
    { hardState, bootstrapEntries }: InitialState,
    private readonly deps: AppenderDeps
  ) {
    this.#hard = hardState
    this.#durableCommit = hardState.commit
    this.#bootstrapEntries = bootstrapEntries
  }

  /** The commit index as of the core's last storage append request. */
  get commit(): Index {
    return this.#hard.commit
  }

  get isWriting(): boolean {
    return this.deps.writer.hasPending(this)
  }

  get isIdle(): boolean {
    return !this.isWriting && this.#deferredBatches.length === 0
  }

  /**
   * Handles a storage append request. If only the commit index has changed, nothing is written, because the next write includes the full
   * hard state. The request's responses must still wait for any earlier write that they depend on.
   */
  store(append: Message): void {
    const { replica, writer, view, disks, stateSender, inbox } = this.deps
    const hard = replica.core.hardState
    if (append.snapshot !== undefined) {
      stateSender.logReplaced(append.snapshot)
      view.installed(append.snapshot.index)
    }
    view.put(append.entries)
    disks.appended(append.entries)
    const termOrVoteChanged = hard.term !== this.#hard.term || hard.vote !== this.#hard.vote
    this.#hard = hard
    if (termOrVoteChanged || append.entries.length > 0 || append.snapshot !== undefined) {
      this.writeBootstrapEntries()
      writer.write(this, hard, append)
    } else if (append.responses.length > 0 && !writer.joinPending(this, append.responses)) {
      inbox.deliver(append.responses)
    }
  }

  writeBootstrapEntries(): void {
    if (this.#bootstrapEntries.length === 0) return
    this.#hard = this.deps.replica.core.hardState
    this.deps.writer.write(this, this.#hard, { entries: this.#bootstrapEntries, responses: [] })
    this.#bootstrapEntries = []
  }

  /**
   * Persists the commit index. Returns undefined if the durable commit index is already at least `index`. Otherwise returns a promise, and
   * the caller must check again when it resolves. It resolves after the group's next successful write, or when the group stops. On a full
   * disk, it stays pending until space is freed.
   */
  persistCommit(index: Index): Promise<void> | undefined {
    if (index <= this.#durableCommit) return undefined
    assert(index <= this.#hard.commit, 'cannot persist a commit index beyond the last committed entry')
    this.writeBootstrapEntries()
    this.deps.writer.write(this, this.#hard, { entries: [], responses: [] })
    this.deps.replica.wake()
    return new Promise(resolve => {
      this.#onWritten = resolve
    })
  }

  /**
   * Queues entries to apply. A follower finishes its current write first, because the leader is waiting for that write. Applying is less
   * urgent, since few callers wait for it on a follower.
   */
  applyAfterWrite(batch: Message): void {
    const { replica, applier } = this.deps
    if ((!replica.isLeader && this.isWriting) || this.#deferredBatches.length > 0)
      this.#deferredBatches.push(batch)
    else applier.add(batch)
  }

  stored(responses: readonly Message[], { commit }: HardState): void {
    const { replica, inbox } = this.deps
    if (replica.failure !== undefined) return
    this.#durableCommit = commit
    this.#onWritten?.()
    inbox.deliver(responses)
    this.#writeEnded()
    replica.wake()
    replica.changed()
  }

  diskFull(error: Error): void {
    this.#writeEnded()
    this.deps.pending.diskFull(error)
  }

  fail(reason: string, cause: unknown): void {
    this.deps.replica.fail(reason, cause)
  }

  stop(): void {
    this.#deferredBatches = []
    this.#onWritten?.()
    this.deps.writer.forget(this)
  }

  #writeEnded(): void {
    if (this.#deferredBatches.length === 0) return
    const batches = this.#deferredBatches
    this.#deferredBatches = []
    for (const batch of batches) this.deps.applier.add(batch)
  }
}
